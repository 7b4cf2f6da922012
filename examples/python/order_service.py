"""The core of the order service in Python: it reads orders and writes invoices."""

import json

from confluent_kafka import Consumer, KafkaException, Producer


def run(bootstrap, stopping, settings):
    """Bills orders until the event `stopping` is set. Tests use `settings` to shorten the client's timers."""
    client = {**settings, "bootstrap.servers": bootstrap}
    producer = Producer({**client, "enable.idempotence": True})
    consumer = Consumer({**client, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
    # With its topic's metadata, the producer gets its producer id at once instead of after 500 ms.
    producer.list_topics("invoices")
    consumer.subscribe(["orders"])
    try:
        while not stopping.is_set():
            message = consumer.poll(0.05)
            if message is None:
                continue
            raise_if_failed(message.error())
            order = json.loads(message.value())
            invoice = json.dumps({"total": order["quantity"] * 10})
            producer.produce("invoices", invoice, order["id"], on_delivery=lambda error, _: raise_if_failed(error))
            # Commit only after the broker has stored the invoice.
            producer.flush()
            consumer.commit(message, asynchronous=False)
    finally:
        consumer.close()


def raise_if_failed(error):
    if error:
        raise KafkaException(error)
