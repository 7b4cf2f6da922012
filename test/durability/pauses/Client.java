import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Like client.ts, for the Java client. */
public class Client {
  public static void main(String[] args) throws InterruptedException {
    Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", args[2]));
    for (int i = 4; i < args.length; i++) settings.put(args[i].split("=")[0], args[i].split("=")[1]);
    if (args[1].equals("produce")) produce(settings, args[3]);
    else consume(settings, args[3], args[0]);
  }

  static void produce(Map<String, Object> settings, String topic) throws InterruptedException {
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    while (true) {
      for (int partition = 0; partition < 3; partition++) {
        producer.send(new ProducerRecord<>(topic, partition, null, "0"), (stored, error) -> {
          if (error == null) ok(stored.partition(), stored.offset());
          else System.out.println("error " + error);
        });
      }
      Thread.sleep(200);
    }
  }

  static void consume(Map<String, Object> settings, String topic, String group) {
    settings.putAll(Map.of("group.id", group, "auto.offset.reset", "earliest"));
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
    while (true) for (var record : consumer.poll(Duration.ofSeconds(1))) ok(record.partition(), record.offset());
  }

  static void ok(int partition, long offset) {
    System.out.println("ok " + partition + " " + offset);
  }
}
