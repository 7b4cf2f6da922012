import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java producers of the failover rows. Failover.ts describes the arguments and the output. */
public class Producers {
  public static void main(String[] args) {
    var threads = Executors.newCachedThreadPool();
    for (int i = 0; i < Integer.parseInt(args[2]); i++) {
      Map<String, Object> settings = Map.of("bootstrap.servers", args[0]);
      var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
      var record = new ProducerRecord<String, String>(args[1], i, null, "x");
      threads.submit(() -> {
        while (true) {
          try {
            producer.send(record).get();
            System.out.println("ack " + record.partition() + " " + System.currentTimeMillis());
          } catch (ExecutionException | RuntimeException error) {
            System.out.println("error " + error);
          }
          Thread.sleep(Long.parseLong(args[3]));
        }
      });
    }
  }
}
