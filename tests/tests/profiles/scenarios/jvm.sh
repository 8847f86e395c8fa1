#!/usr/bin/env bash
# Three JVMs, with the old JMX exporter, the new one and Micrometer. Each gets one fault.
. "$(dirname "$0")/lib.sh"

jars=$(jvm-exporters)
micrometer=$(find "$jars" -name '*.jar' -not -name 'jmx_*' -printf '%p:')
export JAVA_TOOL_OPTIONS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xms128m -Xmx128m'
javac -cp "$micrometer" -d . "$scenarios/Service.java"
# The JVM's own metrics need no MBeans or rules.
echo 'whitelistObjectNames: ["none:*"]' >exporter.yaml
ulimit -n 512

java -cp "$micrometer." "-javaagent:$(jmx-exporter-0)=9401:exporter.yaml" Service 8001 &
java -cp "$micrometer." "-javaagent:$jars/jmx_prometheus_javaagent-1.0.1.jar=9402:exporter.yaml" Service 8002 &
java -cp "$micrometer." Service 8003 &
services=(http://127.0.0.1:{8001,8002,8003})
for service in "${services[@]}"; do retry request "$service/metrics"; done
monitor http://127.0.0.1:{9401,9402,8003}/metrics
stays_healthy

for service in "${services[@]}"; do request "$service/load"; done
stays_healthy

# Arguments: the service, the fault, a part of its reason.
inject() {
    request "$1/$2"
    pages_once "$3"
    request "$1/repair"
    recovers
}
inject "${services[0]}" deadlock "2 threads are deadlocked"
inject "${services[1]}" leak-memory "full after garbage collection"
inject "${services[2]}" leak-files "file descriptors"
