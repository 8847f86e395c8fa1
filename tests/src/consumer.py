"""Appends every message of a topic to a file, one CloudEvent per line, in order of arrival. Duplicates are not
dropped, so that tests can detect redelivery."""

import json
import sys

import pulsar

url, topic, path, run_number = sys.argv[1:5]
client = pulsar.Client(url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
consumer = client.subscribe(
    topic,
    "outside",
    consumer_type=pulsar.ConsumerType.Exclusive,
    initial_position=pulsar.InitialPosition.Earliest,
)
with open(path, "a", encoding="utf-8") as file:
    print("ready", flush=True)
    while True:
        message = consumer.receive()
        event = dict(message.properties(), data=json.loads(message.data()))
        # Prefix the id with the run number, because after a restart the broker may reuse message ids.
        event["message"] = f"{run_number}/{message.message_id()}"
        file.write(json.dumps(event) + "\n")
        file.flush()
        consumer.acknowledge(message)
