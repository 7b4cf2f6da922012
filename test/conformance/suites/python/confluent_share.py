"""The cases for confluent-kafka's ShareConsumer."""
import sys

from confluent_kafka import AcknowledgeType, Producer, ShareConsumer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType

from cases import expect, topic_name, wait_for

CLIENT = {"bootstrap.servers": sys.argv[1]}


def new_queue(partitions, values):
    """Creates a topic with these records, configures a group with the same name, and returns the name."""
    name = topic_name("share")
    admin = AdminClient(CLIENT)
    configs = {
        "share.auto.offset.reset": "earliest",
        "share.delivery.count.limit": "3",
        "share.record.lock.duration.ms": "60000",  # longer than any wait, so that no case passes through an expiration
    }
    entries = [ConfigEntry(key, value, incremental_operation=AlterConfigOpType.SET) for key, value in configs.items()]
    group = ConfigResource(ResourceType.GROUP, name, incremental_configs=entries)
    admin.incremental_alter_configs([group])[group].result(30)
    admin.create_topics([NewTopic(name, partitions)])[name].result(30)
    send(name, values, partitions)
    return name


def send(name, values, partitions=1):
    producer = Producer({**CLIENT, "enable.idempotence": True})
    for index, value in enumerate(values):
        producer.produce(name, value, partition=index % partitions)
    expect(producer.flush(30), 0, "unsent records")


def member(name, mode="explicit"):
    consumer = ShareConsumer({**CLIENT, "group.id": name, "share.acknowledgement.mode": mode})
    consumer.subscribe([name])
    return consumer


def work(consumers, count, outcome=None):
    """Acknowledges `count` deliveries, and returns their values and delivery counts, sorted."""
    received = []

    def poll():
        for consumer in consumers:
            for message in consumer.poll(0.1):
                expect(message.error(), None, "error")
                value = message.value().decode()
                received.append((value, message.delivery_count()))
                if outcome:
                    consumer.acknowledge(message, outcome(value))
            expect([error for error in consumer.commit_sync().values() if error], [], "commit errors")
        return len(received) >= count

    wait_for(poll, "%d deliveries" % count)
    return sorted(received)


def implicit():
    values = ["%04d" % index for index in range(9000)]
    name = new_queue(3, values)
    with member(name, "implicit") as first, member(name, "implicit") as second:
        expect(work([first, second], len(values)), [(value, 1) for value in values])


def explicit():
    name = new_queue(1, ["ACCEPT", "RELEASE", "REJECT"])
    with member(name) as consumer:
        received = work([consumer], 5, lambda value: AcknowledgeType[value])
        expect(received, [("ACCEPT", 1), ("REJECT", 1), ("RELEASE", 1), ("RELEASE", 2), ("RELEASE", 3)])
        send(name, ["next"])
        expect(work([consumer], 1, lambda _: AcknowledgeType.ACCEPT), [("next", 1)])


def close():
    name = new_queue(1, ["held"])
    with member(name) as first:
        wait_for(lambda: len(first.poll(0.1)), "the first delivery")
    with member(name, "implicit") as second:
        expect(work([second], 1), [("held", 2)])


SHARE_CASES = [
    ("share group delivers each record once", implicit),
    ("share group accepts, releases and rejects, up to the delivery limit", explicit),
    ("share group redelivers the records of a closed consumer", close),
]
