#!/usr/bin/env bash
# Two Kafka nodes, each a broker and a controller, with the JMX exporter.
. "$(dirname "$0")/lib.sh"

export JAVA_TOOL_OPTIONS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
agent=$(jvm-exporters)/jmx_prometheus_javaagent-1.0.1.jar
for id in 1 2; do
    for disk in "$id"/{data,second}; do
        mkdir -p "$disk"
        printf '%s\n' version=1 "node.id=$id" cluster.id=YmVsbHdldGhlci10ZXN0cw >"$disk/meta.properties"
    done
    # Replication has its own port, so that it can fail alone.
    JDK_JAVA_OPTIONS="-javaagent:$agent=940$id:$scenarios/kafka-exporter.yaml" kafka "$id" "909$id" "919$id" \
        "node.id=$id" "log.dirs=$PWD/$id/data,$PWD/$id/second" \
        "listeners=PLAINTEXT://127.0.0.1:909$id,CONTROLLER://127.0.0.1:919$id,REPLICATION://127.0.0.1:929$id" \
        listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,REPLICATION:PLAINTEXT \
        inter.broker.listener.name=REPLICATION controller.quorum.voters=1@127.0.0.1:9191,2@127.0.0.1:9192 \
        replica.lag.time.max.ms=6000 broker.session.timeout.ms=18000 >"$id.log" 2>&1 &
done
for id in 1 2; do retry grep -q "Kafka Server started" "$id.log"; done
exec 4> >(java -cp "$(dirname "$(command -v kafka)")/lib/*" "$scenarios/Producer.java" >producer.log 2>&1)
retry grep -q orders-1 2.log

# Resets connections to the ports, until `nft flush ruleset`.
block() {
    nft "table ip faults { chain input { type filter hook input priority 0; tcp dport { $1 } reject with tcp reset; }; }"
}

limits='{"metadata_age_seconds": 10}'
monitor http://127.0.0.1:{9401,9402}/metrics
stays_healthy
echo load >&4
stays_healthy

block 9291
pages_once "under-replicated"
nft flush ruleset
recovers

block 9191,9192
pages_once "controller quorum"
nft flush ruleset
recovers

# Only a restart brings a log directory back, so this fault is the last.
mount -t tmpfs -o ro tmpfs 2/second
pages_once "log directory"
