"""The aiokafka adapter for transactions.py. Each call runs to completion on one event loop."""
import asyncio
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, NewTopic
from aiokafka.errors import ProducerFenced

from cases import topic_name

BOOTSTRAP = sys.argv[1]
loop = asyncio.new_event_loop()
done = loop.run_until_complete


async def started(kind, *args, **options):
    client = kind(*args, bootstrap_servers=BOOTSTRAP, **options)
    await client.start()
    return client


class Reader:
    def __init__(self, topic, group, **options):
        options.update(auto_offset_reset="earliest", enable_auto_commit=False, group_id=group)
        self.group = group
        self.client = done(started(AIOKafkaConsumer, topic, **options))

    def read(self, count, seconds):
        async def body():
            values = []
            deadline = loop.time() + seconds
            while len(values) < count and loop.time() < deadline:
                for batch in (await self.client.getmany(timeout_ms=200, max_records=count - len(values))).values():
                    values.extend(record.value for record in batch)
            return values

        return done(body())

    def close(self):
        done(self.client.stop())


class TransactionalProducer:
    def __init__(self, transactional_id):
        self.client = done(started(AIOKafkaProducer, transactional_id=transactional_id))

    def begin(self):
        done(self.client.begin_transaction())

    def send(self, topic, value):
        done(self.client.send_and_wait(topic, value, partition=0))

    def offset(self, member, topic, offset):
        done(self.client.send_offsets_to_transaction({TopicPartition(topic, 0): offset}, member.group))

    def commit(self):
        done(self.client.commit_transaction())

    def abort(self):
        done(self.client.abort_transaction())

    def close(self):
        done(self.client.stop())


class AioKafka:
    FENCED = ProducerFenced
    transactional_producer = TransactionalProducer

    def topic(self):
        async def body():
            name = topic_name("aio-transactions")
            client = await started(AIOKafkaAdminClient)
            await client.create_topics([NewTopic(name, 1, 1)])
            await client.close()
            return name

        return done(body())

    def produce(self, topic, values):
        async def body():
            client = await started(AIOKafkaProducer)
            for value in values:
                await client.send_and_wait(topic, value, partition=0)
            await client.stop()

        done(body())

    def member(self, topic, group):
        return Reader(topic, group, session_timeout_ms=6000, heartbeat_interval_ms=500)

    def reader(self, topic, committed):
        return Reader(topic, None, isolation_level="read_committed" if committed else "read_uncommitted")
