"""The librdkafka clients of busy.ts: one idempotent producer, and one consumer in each group.

The arguments are the bootstrap servers, the topic, the number of groups and the records per second. For each record
that a group has not received before, the program prints `ack GROUP UNIX_TIME_MS`.
"""
import itertools
import os
import sys
import threading
import time

from confluent_kafka import Consumer, Producer

bootstrap, topic, groups, rate = sys.argv[1:]


def read(group: int) -> None:
    consumer = Consumer({
        "bootstrap.servers": bootstrap,
        "group.id": f"group-{group}",
        "group.protocol": "consumer" if group % 2 else "classic",
        "auto.offset.reset": "earliest",
    })
    consumer.subscribe([topic])
    seen = set()
    while True:
        for message in consumer.consume(1000, 0.2):
            if message.error():
                os.write(1, f"error {message.error()}\n".encode())
            elif message.key() not in seen:
                seen.add(message.key())
                os.write(1, f"ack {group} {time.time_ns() // 1_000_000}\n".encode())


for each in range(int(groups)):
    threading.Thread(target=read, args=(each,), daemon=True).start()

producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
start = time.monotonic()
for count in itertools.count():
    producer.produce(topic, b"x" * 100, key=str(count))
    producer.poll(0)
    time.sleep(max(0, start + count / int(rate) - time.monotonic()))
