import json


def test_stores_one_invoice_when_the_producer_retries_after_a_lost_response(broker, service):
    # The broker stores the invoice, and then closes the connection instead of responding.
    broker.call("AddFault", api="Produce", topic="invoices", times=1, after=True, disconnect=True)

    broker.call("Produce", topic="orders", records=[{"value": json.dumps({"id": "a", "quantity": 2})}])
    broker.call("WaitUntilCaughtUp", group="billing")

    # The producer sent the invoice twice. It is idempotent, so the broker recognized the retry.
    attempts = broker.call("Requests", api="Produce", topic="invoices")
    assert [attempt["outcome"] for attempt in attempts] == ["disconnected", "answered"]
    invoices = broker.call("TopicRecords", topic="invoices")
    assert [(invoice["key"], json.loads(invoice["value"])) for invoice in invoices] == [("a", {"total": 20})]
