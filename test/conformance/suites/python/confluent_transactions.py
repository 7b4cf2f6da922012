"""The confluent-kafka adapter for transactions.py."""
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from cases import topic_name

BOOTSTRAP = sys.argv[1]
LIMIT = 30


def deliver(client, topic, values):
    failures = []
    for value in values:
        client.produce(topic, value, partition=0, on_delivery=lambda error, _: failures.append(error) if error else None)
    try:
        client.flush(LIMIT)
    except SystemError as error:
        # The client calls on_delivery while a fatal error is pending, also with Apache Kafka. Python then wraps that error.
        raise error.__cause__ or error
    if failures:
        raise KafkaException(failures[0])


class Reader:
    def __init__(self, topic, group, **options):
        self.client = Consumer(
            {
                "bootstrap.servers": BOOTSTRAP,
                "group.id": group,
                "auto.offset.reset": "earliest",
                "enable.auto.commit": False,
                **options,
            }
        )
        self.client.subscribe([topic])

    def read(self, count, seconds):
        values = []
        deadline = time.monotonic() + seconds
        while len(values) < count and time.monotonic() < deadline:
            message = self.client.poll(0.2)
            if message is None:
                continue
            if message.error():
                raise KafkaException(message.error())
            values.append(message.value())
        return values

    def close(self):
        self.client.close()


class TransactionalProducer:
    def __init__(self, transactional_id):
        self.client = Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": transactional_id})
        self.client.init_transactions(LIMIT)
        self.begin = self.client.begin_transaction

    def send(self, topic, value):
        deliver(self.client, topic, [value])

    def offset(self, member, topic, offset):
        metadata = member.client.consumer_group_metadata()
        self.client.send_offsets_to_transaction([TopicPartition(topic, 0, offset)], metadata, LIMIT)

    def commit(self):
        self.client.commit_transaction(LIMIT)

    def abort(self):
        self.client.abort_transaction(LIMIT)

    def close(self):
        self.client.purge()


class Confluent:
    FENCED = KafkaException
    transactional_producer = TransactionalProducer

    def __init__(self):
        self.admin = AdminClient({"bootstrap.servers": BOOTSTRAP})

    def topic(self):
        name = topic_name("ck-transactions")
        for future in self.admin.create_topics([NewTopic(name, 1, 1)]).values():
            future.result(LIMIT)
        return name

    def produce(self, topic, values):
        deliver(Producer({"bootstrap.servers": BOOTSTRAP}), topic, values)

    def member(self, topic, group):
        return Reader(topic, group, **{"session.timeout.ms": 6000})

    def reader(self, topic, committed):
        return Reader(topic, topic_name("g"), **{"isolation.level": "read_committed" if committed else "read_uncommitted"})
