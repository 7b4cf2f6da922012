"""Transaction cases that all Python clients share. Each client provides an adapter class.

`client` has `topic()`, `produce(topic, values)`, `transactional_producer(transactional_id)`, `member(topic, group)`,
`reader(topic, committed)` and `FENCED`, the exception that it raises when a newer producer has the same transactional id.

A transactional producer has `begin()`, `send(topic, value)`, which waits for the acknowledgment, `offset(member, topic, offset)`,
`commit()`, `abort()` and `close()`. Members and readers start at the committed offset, or else at the first record. They have
`read(count, seconds)`, which returns the values that arrived in time, and `close()`.
"""
from cases import expect


def read(client, topic, count, committed):
    reader = client.reader(topic, committed)
    values = reader.read(count, 30)
    reader.close()
    return values


def together(client):
    source, target = client.topic(), client.topic()
    client.produce(source, [b"a", b"b", b"c"])
    member = client.member(source, "g-" + source)
    expect(member.read(3, 30), [b"a", b"b", b"c"], "values of the source")
    producer = client.transactional_producer("t-" + target)
    for value, offset, end in ((b"a", 1, producer.commit), (b"c", 3, producer.abort), (b"b", 2, producer.commit)):
        producer.begin()
        producer.send(target, value)
        producer.offset(member, source, offset)
        end()
    producer.close()
    member.close()
    expect(read(client, target, 2, True), [b"a", b"b"], "committed values")
    expect(read(client, target, 3, False), [b"a", b"c", b"b"], "values")
    again = client.member(source, "g-" + source)
    expect(again.read(1, 30), [b"c"], "the value at the committed offset")
    again.close()


def still_open(client):
    topic = client.topic()
    producer = client.transactional_producer("t-" + topic)
    producer.begin()
    producer.send(topic, b"open")
    client.produce(topic, [b"behind it"])
    expect(read(client, topic, 2, False), [b"open", b"behind it"], "values")
    careful = client.reader(topic, True)
    expect(careful.read(1, 1), [], "committed values while the transaction is open")
    producer.commit()
    expect(careful.read(2, 30), [b"open", b"behind it"], "committed values")
    careful.close()
    producer.close()


def younger(client):
    topic = client.topic()
    old = client.transactional_producer("t-" + topic)
    old.begin()
    old.send(topic, b"old")
    young = client.transactional_producer("t-" + topic)
    try:
        old.send(topic, b"older")
        old.commit()
        raise AssertionError("the older producer was not fenced")
    except client.FENCED:
        pass
    young.begin()
    young.send(topic, b"young")
    young.commit()
    expect(read(client, topic, 1, True), [b"young"], "committed values")
    old.close()
    young.close()


def transaction_cases(client):
    return [
        ("commits records and offsets together, and aborts them together", lambda: together(client)),
        ("shows an open transaction only to read_uncommitted consumers", lambda: still_open(client)),
        ("is fenced by a newer producer with the same transactional id", lambda: younger(client)),
    ]
