"""A Pulsar client of the topic `orders`. The argument is `produce`, `consume` or `never-acknowledge`."""

import sys
import time

import pulsar

role = sys.argv[1]
client = pulsar.Client("pulsar://127.0.0.1:6650")

if role == "produce":
    producer = client.create_producer("orders")
    while True:
        for _ in range(20):
            producer.send_async(b"order" * 20, lambda _result, _id: None)
        time.sleep(0.1)

consumer = client.subscribe("orders", "billing", consumer_type=pulsar.ConsumerType.Shared)
while True:
    message = consumer.receive()
    if role == "consume":
        consumer.acknowledge(message)
