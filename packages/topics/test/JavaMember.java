// A member of a consumer group with Kafka's own client: JavaMember BROKERS TOPIC GROUP. It prints "PARTITION VALUE" for
// each record, and sends "KEY VALUE" lines of its input. At the end of its input it commits and leaves.
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

void main(String[] args) {
  Map<String, Object> config = Map.of(
      "bootstrap.servers", args[0], "group.id", args[2], "group.protocol", "consumer",
      "auto.offset.reset", "earliest", "enable.auto.commit", false);
  var sender = Thread.ofPlatform().start(() -> {
    try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", args[0]), new StringSerializer(), new StringSerializer())) {
      for (String line; (line = IO.readln()) != null; ) {
        var parts = line.split(" ", 2);
        producer.send(new ProducerRecord<>(args[1], parts[0], parts[1]));
      }
    }
  });
  try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
    consumer.subscribe(List.of(args[1]));
    while (sender.isAlive()) {
      var records = consumer.poll(Duration.ofMillis(50));
      for (var record : records) IO.println(record.partition() + " " + record.value());
      if (!records.isEmpty()) consumer.commitSync();
    }
  }
}
