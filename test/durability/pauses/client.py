"""Like client.ts, for librdkafka."""
import sys
import time

from confluent_kafka import Consumer, Producer

library, role, bootstrap, topic, *pairs = sys.argv[1:]
settings = {"bootstrap.servers": bootstrap, **dict(pair.split("=") for pair in pairs)}


def report(error, record):
    print(f"error {error.str()}" if error else f"ok {record.partition()} {record.offset()}", flush=True)


def produce():
    producer = Producer(settings)
    while True:
        for partition in range(3):
            producer.produce(topic, "0", partition=partition, on_delivery=report)
        end = time.monotonic() + 0.2
        while (left := end - time.monotonic()) > 0:
            producer.poll(left)


def consume():
    consumer = Consumer({**settings, "group.id": library, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    while True:
        if (record := consumer.poll(1)) is not None:
            report(record.error(), record)


{"produce": produce, "consume": consume}[role]()
