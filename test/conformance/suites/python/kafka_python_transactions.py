"""The kafka-python adapter for transactions.py."""
import sys
import time

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import NewTopic
from kafka.errors import InvalidProducerEpochError, ProducerFencedError
from kafka.structs import OffsetAndMetadata

from cases import topic_name

BOOTSTRAP = sys.argv[1]


class Reader:
    def __init__(self, topic, **options):
        self.client = KafkaConsumer(
            topic, bootstrap_servers=BOOTSTRAP, auto_offset_reset="earliest", enable_auto_commit=False, **options
        )
        # The client can hang if it joins before it knows the partitions (docs/reference/kafka-migration.md).
        self.client.partitions_for_topic(topic)

    def read(self, count, seconds):
        values = []
        deadline = time.monotonic() + seconds
        while len(values) < count and time.monotonic() < deadline:
            for batch in self.client.poll(timeout_ms=200, max_records=count - len(values)).values():
                values.extend(record.value for record in batch)
        return values

    def close(self):
        self.client.close()


class TransactionalProducer:
    def __init__(self, transactional_id):
        self.client = KafkaProducer(bootstrap_servers=BOOTSTRAP, transactional_id=transactional_id)
        self.client.init_transactions()
        self.begin = self.client.begin_transaction
        self.commit = self.client.commit_transaction
        self.abort = self.client.abort_transaction

    def send(self, topic, value):
        self.client.send(topic, value, partition=0).get(30)

    def offset(self, member, topic, offset):
        offsets = {TopicPartition(topic, 0): OffsetAndMetadata(offset, "", -1)}
        self.client.send_offsets_to_transaction(offsets, member.client.group_metadata())

    def close(self):
        self.client.close(timeout=1)


class KafkaPython:
    FENCED = (ProducerFencedError, InvalidProducerEpochError)
    transactional_producer = TransactionalProducer

    def topic(self):
        name = topic_name("py-transactions")
        client = KafkaAdminClient(bootstrap_servers=BOOTSTRAP)
        client.create_topics([NewTopic(name, 1, 1)])
        client.close()
        return name

    def produce(self, topic, values):
        client = KafkaProducer(bootstrap_servers=BOOTSTRAP)
        for value in values:
            client.send(topic, value, partition=0)
        client.flush(30)
        client.close()

    def member(self, topic, group):
        return Reader(topic, group_id=group, session_timeout_ms=6000, heartbeat_interval_ms=500)

    def reader(self, topic, committed):
        return Reader(topic, group_id=None, isolation_level="read_committed" if committed else "read_uncommitted")
