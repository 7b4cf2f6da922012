import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.kafka.clients.producer.ProducerRecord;

/**
 * Counts words in a local Flink cluster. For each value "WORD ID", it writes a record with the key WORD and the value
 * "ID COUNT". A value "fail N" makes the job fail once, so that it recovers from its last checkpoint.
 *
 * Usage: FlinkCounts BOOTSTRAP GROUP INPUT OUTPUT. Runs until it is stopped.
 */
public class FlinkCounts {
  public record Count(String word, String id, long count) {
    static Count parse(String value) {
      var parts = value.split(" ");
      return new Count(parts[0], parts[1], 1);
    }

    ProducerRecord<byte[], byte[]> toRecord(String topic) {
      return new ProducerRecord<>(topic, word.getBytes(UTF_8), (id + " " + count).getBytes(UTF_8));
    }
  }

  /** The values at which the job has failed. The set outlives a recovery, because the tasks run in this process. */
  static final Set<String> FAILURES = ConcurrentHashMap.newKeySet();

  public static void main(String[] args) throws Exception {
    var bootstrap = args[0];
    var group = args[1];
    var output = args[3];
    var source = KafkaSource.<String>builder()
        .setBootstrapServers(bootstrap)
        .setGroupId(group)
        .setTopics(args[2])
        .setStartingOffsets(OffsetsInitializer.earliest())
        .setValueOnlyDeserializer(new SimpleStringSchema())
        .build();
    var sink = KafkaSink.<Count>builder()
        .setBootstrapServers(bootstrap)
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setTransactionalIdPrefix(group)
        // Flink's default of one hour exceeds the broker's transaction.max.timeout.ms, as it does with Apache Kafka.
        .setProperty("transaction.timeout.ms", "600000")
        .setRecordSerializer((count, context, timestamp) -> count.toRecord(output))
        .build();

    var environment = StreamExecutionEnvironment.getExecutionEnvironment(Configuration.fromMap(Map.of(
        "parallelism.default", "2",
        "execution.checkpointing.interval", "1 s",
        "jobmanager.bind-host", "127.0.0.1",
        "rest.bind-address", "127.0.0.1",
        "rest.bind-port", "0")));
    environment.fromSource(source, WatermarkStrategy.noWatermarks(), "words")
        .filter(FlinkCounts::isWord)
        .map(Count::parse)
        .keyBy(Count::word)
        .reduce((before, next) -> new Count(next.word(), next.id(), before.count() + 1))
        .sinkTo(sink);
    environment.execute();
  }

  static boolean isWord(String value) {
    if (!value.startsWith("fail ")) return true;
    if (!FAILURES.add(value)) return false;
    System.out.println("Failing at: " + value);
    throw new IllegalStateException("The test asked for a failure.");
  }
}
