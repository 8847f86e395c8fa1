#!/usr/bin/env bash
# A Pulsar broker, a bookie and ZooKeeper, each in its own process.
. "$(dirname "$0")/lib.sh"

export JAVA_TOOL_OPTIONS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
jars="$(dirname "$(command -v pulsar)")/lib/*"
mkdir zookeeper disk
mount -t tmpfs -o size=200m tmpfs disk
cat >bookie.conf <<CONF
metadataServiceUri=zk+hierarchical://127.0.0.1:2181/ledgers
advertisedAddress=127.0.0.1
allowLoopback=true
journalDirectories=journal
journalSyncData=false
ledgerDirectories=disk
diskCheckInterval=1000
statsProviderClass=org.apache.bookkeeper.stats.prometheus.PrometheusMetricsProvider
CONF

client() { exec pulsar-client "$scenarios/pulsar_traffic.py" "$1" >>clients.log; }

# Arguments: the path, the body. A conflict means that an attempt which timed out has succeeded.
create() {
    local status
    status=$(request -X PUT "http://127.0.0.1:8080/admin/v2/$1" -H 'Content-Type: application/json' -d "${2:-}" \
        --write-out '%{http_code}') || [ "$status" = 409 ]
}

pulsar zookeeper "$PWD/zookeeper" 2181 &
retry java -cp "$jars" org.apache.pulsar.PulsarClusterMetadataSetup --cluster standalone \
    --metadata-store zk:127.0.0.1:2181 --configuration-metadata-store zk:127.0.0.1:2181 \
    --web-service-url http://127.0.0.1:8080 --broker-service-url pulsar://127.0.0.1:6650
java -Xmx256m --add-opens java.base/java.io=ALL-UNNAMED -cp "$jars" org.apache.bookkeeper.server.Main -c bookie.conf &
pulsar broker 6650 8080 --only-broker metadataStoreUrl=zk:127.0.0.1:2181 statsUpdateFrequencyInSecs=2 \
    statsUpdateInitialDelayInSecs=2 backlogQuotaCheckIntervalInSeconds=2 managedLedgerStatsPeriodSeconds=2 \
    maxUnackedMessagesPerSubscription=500 numHttpServerThreads=8 allowAutoTopicCreation=true &
retry request http://127.0.0.1:8000/metrics
retry request http://127.0.0.1:8080/admin/v2/brokers/ready
retry create persistent/public/default/orders/partitions 2
retry create persistent/public/default/orders/subscription/billing
client consume &
consumer=$!
monitor http://127.0.0.1:8080/metrics/ http://127.0.0.1:8000/metrics
stays_healthy
client produce &
stays_healthy

stop "$consumer"
pages_once "has no consumer"
client consume &
consumer=$!
recovers

client never-acknowledge &
faulty=$!
pages_once "unacknowledged"
stop "$faulty"
recovers

fallocate --length $(($(df --output=avail disk | tail -n 1) - 8000))K disk/filler
pages_once "read-only"
rm disk/filler
recovers
