"""Prints each event of a Bellwether cluster once and in order, from its topic in Apache Pulsar.

Shows how to deduplicate redelivered events, by storing the processed offsets of each shard.

    pip install pulsar-client==3.13.0
    python consumer.py [URL] [TOPIC]
"""

import json
import os
import sys

import pulsar

URL = sys.argv[1] if len(sys.argv) > 1 else "pulsar://127.0.0.1:6650"
TOPIC = sys.argv[2] if len(sys.argv) > 2 else "persistent://public/default/infrastructure-status"
# The processed offsets of each shard. In a real consumer, store them together with the results of processing.
PROGRESS = os.environ.get("PROGRESS", "events-progress.json")


def load():
    try:
        with open(PROGRESS) as file:
            return json.load(file)
    except FileNotFoundError:
        return {}


def save(handled):
    with open(PROGRESS + ".new", "w") as file:
        json.dump(handled, file)
        file.flush()
        os.fsync(file.fileno())
    os.replace(PROGRESS + ".new", PROGRESS)


def is_new(handled, shard, first, last):
    """Records the offsets as a range, and returns whether any of them is new."""
    ranges = handled.get(shard, [])
    if any(low <= first and last <= high for low, high in ranges):
        return False
    merged = []
    for low, high in sorted(ranges + [[first, last]]):
        if merged and low <= merged[-1][1] + 1:
            merged[-1][1] = max(merged[-1][1], high)
        else:
            merged.append([low, high])
    handled[shard] = merged
    return True


def handle(event, data):
    kind = event["type"].split(".")[-2]
    if kind == "gap":
        print(f"{event['time']} events {data['from']} to {data['to']} of {event['source']} are lost", flush=True)
        return
    status = data["infrastructure_status"]
    health = status["health_status"]
    if kind == "updated":
        health = f"{status['previous_status']} -> {health}"
    print(f"{event['time']} {event['subject']:30} {kind:8} {health}  {status['reason']}", flush=True)


def main():
    client = pulsar.Client(URL, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Warn))
    consumer = client.subscribe(
        TOPIC,
        "status-printer",
        consumer_type=pulsar.ConsumerType.Exclusive,
        initial_position=pulsar.InitialPosition.Earliest,
    )
    handled = load()
    while True:
        message = consumer.receive()
        event = message.properties()
        # Skip messages from other producers on this topic.
        if not event.get("type", "").startswith("io.bellwether.infrastructure."):
            consumer.acknowledge(message)
            continue
        shard = f"{event['clusterid']}/{event['clusterincarnation']}/{event['shard']}"
        if is_new(handled, shard, int(event.get("from", event["offset"])), int(event["offset"])):
            handle(event, json.loads(message.data()))
            save(handled)
        consumer.acknowledge(message)


if __name__ == "__main__":
    main()
