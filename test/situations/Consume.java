import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.SerializationException;
import org.apache.kafka.common.serialization.*;

/** Runs one Java consumer per argument: BOOTSTRAP SITUATION... */
public class Consume {
  public static void main(String[] args) {
    for (String situation : Arrays.copyOfRange(args, 1, args.length)) new Thread(() -> supervise(args[0], situation)).start();
  }

  static void supervise(String bootstrap, String situation) {
    try {
      while (!consume(bootstrap, situation)) Thread.sleep(3000);
    } catch (InterruptedException error) {
      throw new IllegalStateException(error);
    }
  }

  /** Returns false if a bad record has ended the consumer. */
  static boolean consume(String bootstrap, String situation) throws InterruptedException {
    String name = "java-" + situation;
    Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "group.id", name);
    Deserializer<String> values = (topic, bytes) -> {
      if (situation.equals("poison") && new String(bytes).equals("bad")) throw new SerializationException("bad");
      return new String(bytes);
    };
    try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), values)) {
      if (situation.equals("assigns")) consumer.assign(List.of(new TopicPartition(name, 0), new TopicPartition(name, 1)));
      else consumer.subscribe(List.of(name));
      while (true) {
        for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofSeconds(1))) {
          if (situation.equals("stopped") && record.offset() == 2) return true;
          Thread.sleep(situation.equals("slow") && record.value().equals("bad") ? 310_000 : situation.equals("hot") ? 10 : 4);
        }
      }
    } catch (SerializationException error) {
      return false;
    }
  }
}
