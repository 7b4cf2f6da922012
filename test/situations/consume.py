"""One life of a librdkafka consumer: consume.py BOOTSTRAP SITUATION."""
import os
import sys
import time

from confluent_kafka import Consumer, TopicPartition

bootstrap, situation = sys.argv[1:]
name = f"librdkafka-{situation}"
consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": name})
if situation == "assigns":
    consumer.assign([TopicPartition(name, 0), TopicPartition(name, 1)])
else:
    consumer.subscribe([name])
while True:
    record = consumer.poll(1)
    if record is None or record.error():
        continue
    is_bad = record.value() == b"bad"
    if situation == "poison" and is_bad:
        os._exit(1)
    if situation == "stopped" and record.offset() == 2:
        break
    time.sleep(310 if situation == "slow" and is_bad else 0.01 if situation == "hot" else 0.004)
consumer.close()
