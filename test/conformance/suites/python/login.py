"""Authenticates with a Python client over TLS, produces a record and consumes it.

Usage: login.py kafka|confluent HOST:PORT CA-FILE MECHANISM USER PASSWORD-OR-TOKEN TOPIC
"""
import logging
import os
import sys
import time

library, address, ca, mechanism, user, password, topic = sys.argv[1:]


def exit_if_rejected(complaint):
    """Exits on the first authentication error, because both clients would retry until they time out."""
    if "authentication" in str(complaint).lower():
        print("rejected:", complaint, flush=True)
        os._exit(3)


class Complaints(logging.Handler):
    def emit(self, record):
        exit_if_rejected(record.getMessage())


def kafka_python():
    from kafka import KafkaConsumer, KafkaProducer
    from kafka.net.sasl.oauth import AbstractTokenProvider
    from kafka.net.transport import KafkaSSLTransport

    receive = KafkaSSLTransport._sock_recv

    def data_first(transport):
        """The client drops a response that arrives with the end of the stream, as a rejection can on a busy host."""
        data, error = receive(transport)
        return data, None if data else error

    KafkaSSLTransport._sock_recv = data_first

    class Token(AbstractTokenProvider):
        def token(self):
            return password

    logging.getLogger("kafka").addHandler(Complaints(logging.ERROR))
    how = dict(
        bootstrap_servers=address,
        security_protocol="SASL_SSL",
        ssl_cafile=ca,
        sasl_mechanism=mechanism,
        sasl_plain_username=user,
        sasl_plain_password=password,
        sasl_oauth_token_provider=Token(),
    )
    producer = KafkaProducer(**how)
    producer.send(topic, mechanism.encode()).get(20)
    producer.close()
    consumer = KafkaConsumer(topic, auto_offset_reset="earliest", consumer_timeout_ms=20000, **how)
    value = next(consumer).value.decode()
    consumer.close()
    return value


def confluent():
    from confluent_kafka import Consumer, Producer

    how = {
        "bootstrap.servers": address,
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": ca,
        "sasl.mechanisms": mechanism,
        "error_cb": exit_if_rejected,
    }
    if mechanism == "OAUTHBEARER":
        how["oauth_cb"] = lambda _: (password, time.time() + 600)
    else:
        how.update({"sasl.username": user, "sasl.password": password})
    producer = Producer({**how, "message.timeout.ms": 20000})
    producer.produce(topic, mechanism.encode())
    if producer.flush(20) > 0:
        raise SystemExit("the record was not acknowledged")
    consumer = Consumer({**how, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    message = None
    for _ in range(20):
        message = consumer.poll(1)
        if message is not None and message.error() is None:
            break
    consumer.close()
    return message.value().decode()


print("read", kafka_python() if library == "kafka" else confluent())
