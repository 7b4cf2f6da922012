from confluent_kafka import Producer


def test_retries_and_expires(broker):
    fault = broker.call("AddFault", api="Produce", topic="orders", times=2, error="NOT_ENOUGH_REPLICAS")
    producer = Producer({"bootstrap.servers": broker.bootstrap, "retry.backoff.ms": 10})
    producer.produce("orders", "book")

    records = broker.call("WaitForRecords", topic="orders", count=1, timeout="30 seconds")
    assert [record["value"] for record in records] == ["book"]
    assert broker.call("WaitForHits", id=fault["id"])["hits"] == 2
    producer.flush()

    broker.call("AdvanceClock", by="8 days")
    assert broker.call("TopicRecords", topic="orders") == []
