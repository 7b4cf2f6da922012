import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The fixed-rate load with Kafka's Java client. Load.ts describes the arguments, the input and the output. */
public class SteadyLoad {
  static final int RECORD_BYTES = 1024;
  static final int DRAIN_MS_MAX = 60_000;
  static final Duration POLL = Duration.ofMillis(100);
  static final AtomicInteger errors = new AtomicInteger();
  static final Random random = new Random(1);
  static String bootstrap, topic;
  static int partitions;

  // The current stage. Its records have the numbers from `first` to `first + total - 1`.
  static volatile long first;
  static volatile int total;
  static volatile double rate, beganMs, replayRate;
  static volatile Latencies acknowledged, received = new Latencies();
  static volatile boolean sending;

  static class Latencies {
    final float[] ms = new float[total];
    final AtomicInteger count = new AtomicInteger();

    void record(long number) {
      long index = number - first;
      if (index < 0 || index >= ms.length || ms[(int) index] != 0) {
        countError("A record arrived twice, or the topic was not empty.");
        return;
      }
      ms[(int) index] = (float) overdueMs(index);
      count.incrementAndGet();
    }

    String percentiles(String name) {
      Arrays.sort(ms);
      return "%1$s_p50=%2$.2f %1$s_p99=%3$.2f %1$s_p999=%4$.2f %1$s_max=%5$.2f"
          .formatted(name, ms[total / 2], ms[(int) (total * 99L / 100)], ms[(int) (total * 999L / 1000)], ms[total - 1]);
    }
  }

  static double nowMs() {
    return System.nanoTime() / 1e6;
  }

  static double overdueMs(long index) {
    return nowMs() - beganMs - index * 1e3 / rate;
  }

  static void countError(Object reason) {
    if (errors.getAndIncrement() == 0) System.err.println(reason);
  }

  static KafkaConsumer<byte[], byte[]> openConsumer(Map<String, Object> settings) {
    var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    var all = IntStream.range(0, partitions).mapToObj(i -> new TopicPartition(topic, i)).toList();
    consumer.assign(all);
    for (var partition : all) consumer.seek(partition, 0);
    return consumer;
  }

  static void consume() {
    var consumer = openConsumer(Map.of("bootstrap.servers", bootstrap, "group.id", topic));
    while (true) {
      for (var record : consumer.poll(POLL)) received.record(ByteBuffer.wrap(record.value()).getLong());
    }
  }

  static void replay() {
    try (var consumer = openConsumer(Map.of("bootstrap.servers", bootstrap))) {
      double fromMs = nowMs();
      long count = 0;
      while (sending && count < first + received.count.get()) count += consumer.poll(POLL).count();
      replayRate = count * 1e3 / (nowMs() - fromMs);
      if (count == 0) countError("The second consumer read nothing.");
    }
  }

  static int missing() {
    return total - Math.min(acknowledged.count.get(), received.count.get());
  }

  /** A method of its own, so that the code that the JVM compiles in the warm-up serves all stages. */
  static void send(KafkaProducer<byte[], byte[]> producer, byte[] value, int index) {
    while (overdueMs(index) < 0) LockSupport.parkNanos(500_000);
    long number = first + index;
    // The producer copies the value before `send` returns.
    ByteBuffer.wrap(value).putLong(number);
    producer.send(new ProducerRecord<>(topic, random.nextInt(partitions), null, value), (metadata, error) -> {
      if (error == null) acknowledged.record(number);
      else countError(error);
    });
  }

  static void runStage(KafkaProducer<byte[], byte[]> producer, boolean replays) throws InterruptedException {
    var value = new byte[RECORD_BYTES];
    var replayer = new Thread(SteadyLoad::replay);
    random.nextBytes(value);
    acknowledged = new Latencies();
    received = new Latencies();
    replayRate = 0;
    beganMs = nowMs();
    sending = true;
    for (int index = 0; index < total && errors.get() == 0; index++) {
      if (index == total / 2 && replays) replayer.start();
      send(producer, value, index);
    }
    sending = false;
    for (double endMs = nowMs() + DRAIN_MS_MAX; missing() > 0 && errors.get() == 0 && nowMs() < endMs; ) Thread.sleep(1);
    int lost = missing();
    System.out.println("done");
    replayer.join();
    System.out.printf("%s %s replay=%.0f missing=%d errors=%d%n",
        acknowledged.percentiles("ack"), received.percentiles("e2e"), replayRate, lost, errors.get());
    if (lost > 0 || errors.get() > 0) System.exit(1);
  }

  public static void main(String[] args) throws InterruptedException {
    Locale.setDefault(Locale.ROOT);
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      System.exit(2);
    });
    bootstrap = args[0];
    topic = args[1];
    partitions = Integer.parseInt(args[2]);
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "enable.idempotence", true, "linger.ms", 5);
    var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    new Thread(SteadyLoad::consume).start();
    for (var input = new Scanner(System.in); input.hasNext(); first += total) {
      rate = input.nextDouble();
      total = (int) Math.max(1, rate * input.nextDouble());
      runStage(producer, input.nextInt() == 1);
    }
    System.exit(0);
  }
}
