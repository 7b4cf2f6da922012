"""The librdkafka producers of the failover rows. Failover.ts describes the arguments and the output."""
import os
import sys
import threading
import time

from confluent_kafka import Producer

bootstrap, topic, partitions, pause_ms = sys.argv[1:]


def write(partition: int) -> None:
    def delivered(error: object, _message: object) -> None:
        line = f"error {error}" if error else f"ack {partition} {time.time_ns() // 1_000_000}"
        os.write(1, f"{line}\n".encode())

    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
    while True:
        producer.produce(topic, b"x", partition=partition, on_delivery=delivered)
        producer.flush()
        time.sleep(int(pause_ms) / 1000)


for each in range(int(partitions)):
    threading.Thread(target=write, args=(each,)).start()
