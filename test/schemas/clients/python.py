"""The serializers, producer and consumer of confluent-kafka. schemaClients.ts describes the input and the output."""
import base64
import json
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory

action, bootstrap, url = sys.argv[1:]
registry = SchemaRegistryClient({"url": url})
jobs = json.load(sys.stdin)


def message_class(job, step):
    files = descriptor_pb2.FileDescriptorSet.FromString(base64.b64decode(step["descriptors"])).file
    pool = next(iter(message_factory.GetMessages(files).values())).DESCRIPTOR.file.pool
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(job["message"]))


def write(producer, job, step):
    conf = {"schema.id.serializer": header_schema_id_serializer} if job.get("header") else None
    value = step["value"]
    if job["type"] == "PROTOBUF":
        message = message_class(job, step)
        serializer = ProtobufSerializer(message, registry, conf)
        value = json_format.ParseDict(value, message())
    else:
        references = []
        if reference := job.get("reference"):
            registry.register_schema(reference["name"], Schema(reference["schema"], job["type"]))
            references.append(SchemaReference(reference["name"], reference["name"], 1))
        schema = Schema(step["schema"], job["type"], references)
        if job["type"] == "AVRO":
            serializer = AvroSerializer(registry, schema, conf=conf)
        else:
            serializer = JSONSerializer(schema, registry, conf=conf)
    context = SerializationContext(job["topic"], MessageField.VALUE, [])
    producer.produce(job["topic"], serializer(value, context), headers=context.headers)
    return "written" if producer.flush(30) == 0 else "the broker did not acknowledge the record"


def read(job, record):
    context = SerializationContext(job["topic"], MessageField.VALUE, record.headers())
    if job["type"] == "AVRO":
        return AvroDeserializer(registry)(record.value(), context)
    if job["type"] == "JSON":
        return JSONDeserializer(None, schema_registry_client=registry)(record.value(), context)
    deserializer = ProtobufDeserializer(message_class(job, job["steps"][1]), schema_registry_client=registry)
    return json_format.MessageToDict(deserializer(record.value(), context))


def attempt(function, *args):
    try:
        return function(*args)
    except Exception as error:
        return f"{getattr(error, 'http_status_code', '')} {error!r}"


if action == "write":
    producer = Producer({"bootstrap.servers": bootstrap})
    for job in jobs:
        print(json.dumps([attempt(write, producer, job, step) for step in job["steps"]]))
else:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "python"})
    consumer.assign([TopicPartition(job["topic"], 0, OFFSET_BEGINNING) for job in jobs])
    records = consumer.consume(2 * len(jobs), 60)
    consumer.close()
    for job in jobs:
        print(json.dumps([attempt(read, job, record) for record in records if record.topic() == job["topic"]]))
