"""Sends foreign messages to each partition: batches of non-JSON bytes, some larger than a reader's receive queue;
an event from another cluster with the highest offset; an event with invalid attributes; and an empty message."""

import sys

import pulsar

url, *partitions = sys.argv[1:]
client = pulsar.Client(url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
event = {
    "specversion": "1.0",
    "id": "00000000-0000-5000-8000-000000000000",
    "source": "//elsewhere",
    "type": "io.bellwether.infrastructure.status.updated.v1",
    "subject": "svc:elsewhere",
    "incarnation": "1",
    "sequence": "1",
    "clusterid": "00000000-0000-4000-8000-000000000001",
    "clusterincarnation": "1",
    "offset": str(2**64 - 1),
    "sinkepoch": "99",
}
for number, partition in enumerate(partitions):
    batches = client.create_producer(
        partition,
        batching_enabled=True,
        batching_max_messages=10_000,
        batching_max_publish_delay_ms=60_000,
        max_pending_messages=10_000,
    )
    for size in (3, 400, 1000, 400, 1000, 400, 2500):
        for _ in range(size):
            batches.send_async(b"\xff\xfe no JSON", lambda *_: None)
        batches.flush()
    batches.close()
    producer = client.create_producer(partition)
    producer.send(b"{}", properties=dict(event, shard=str(number)))
    producer.send(b"{}", properties=dict(event, shard="none", offset="-1", sinkepoch=""))
    producer.send(b"")
    producer.close()
client.close()
print("sent", flush=True)
