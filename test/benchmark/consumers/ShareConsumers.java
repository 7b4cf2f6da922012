import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

/**
 * The clients of share.ts. Arguments: TOPIC PARTITIONS MAX_POLL_RECORDS BATCH_BYTES.
 *
 * Each input line is `BOOTSTRAP join|fill|drain COUNT`, and is answered with one line of JSON. One JVM serves all
 * brokers, so they all face the same compiled client code.
 */
public class ShareConsumers {
  static final String GROUP = "workers";
  static final byte[] VALUE = new byte[100];
  static final long STEP_SECONDS_MAX = 300;
  static String topic;
  static int partitions, maxPollRecords, batchBytes;

  final String bootstrap;
  final Admin admin;
  final KafkaProducer<byte[], byte[]> producer;
  final List<KafkaShareConsumer<byte[], byte[]>> consumers = new ArrayList<>();
  final AtomicLong delivered = new AtomicLong(), confirmed = new AtomicLong(), errors = new AtomicLong();
  volatile boolean polling;

  ShareConsumers(String bootstrap) throws Exception {
    this.bootstrap = bootstrap;
    admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
    // The long linger time fills every batch, so all brokers store the same batches.
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "batch.size", batchBytes, "linger.ms", 1000);
    producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
    var group = new ConfigResource(ConfigResource.Type.GROUP, GROUP);
    admin.incrementalAlterConfigs(Map.of(group, List.of(earliest))).all().get();
  }

  /** Grows the group, and waits until every member has its final assignment. */
  String join(int count) throws Exception {
    while (consumers.size() < count) {
      Map<String, Object> settings =
          Map.of("bootstrap.servers", bootstrap, "group.id", GROUP, "max.poll.records", maxPollRecords);
      var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
      consumer.setAcknowledgementCommitCallback((offsets, error) -> {
        if (error != null) failed(error);
        else for (var some : offsets.values()) confirmed.addAndGet(some.size());
      });
      consumer.subscribe(List.of(topic));
      consumers.add(consumer);
    }
    return whilePolling(() -> {
      waitUntil("the assignment", 250, this::isAssigned);
      return "{}";
    });
  }

  boolean isAssigned() throws Exception {
    if (admin.listGroups().valid().get().isEmpty()) return false;
    var group = admin.describeShareGroups(List.of(GROUP)).all().get().get(GROUP);
    return consumers.size() == group.members().stream()
        .filter(member -> member.memberEpoch() == group.groupEpoch() && !member.assignment().topicPartitions().isEmpty())
        .count();
  }

  String fill(int count) {
    for (int i = 0; i < count; i++) {
      producer.send(new ProducerRecord<>(topic, i % partitions, null, VALUE), (metadata, error) -> {
        if (error != null) failed(error);
      });
    }
    producer.flush();
    return "{}";
  }

  /**
   * Consumes the backlog. The rate is taken over the first 80%, because the last acknowledgements travel in fetches
   * that wait for more records. A record that is delivered twice counts as an error.
   */
  String drain(int count) throws Exception {
    delivered.set(0);
    confirmed.set(0);
    long began = System.nanoTime();
    double rate = whilePolling(() -> {
      waitUntil("the acknowledgements", 5, () -> confirmed.get() >= 0.8 * count);
      double perSecond = confirmed.get() * 1e9 / (System.nanoTime() - began);
      waitUntil("the last acknowledgements", 5, () -> confirmed.get() >= count);
      return perSecond;
    });
    return "{\"rate\":" + rate + ",\"errors\":" + (errors.getAndSet(0) + Math.abs(delivered.get() - count)) + "}";
  }

  <A> A whilePolling(Callable<A> body) throws Exception {
    polling = true;
    var threads = consumers.stream().map(consumer -> new Thread(() -> {
      while (polling) delivered.addAndGet(consumer.poll(Duration.ofMillis(100)).count());
    })).toList();
    threads.forEach(Thread::start);
    A result = body.call();
    polling = false;
    for (var thread : threads) thread.join();
    return result;
  }

  void failed(Exception error) {
    if (errors.getAndIncrement() == 0) System.err.println(bootstrap + ": " + error);
  }

  void waitUntil(String what, long intervalMs, Callable<Boolean> condition) throws Exception {
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(STEP_SECONDS_MAX);
    while (!condition.call()) {
      if (System.nanoTime() > deadline) throw new TimeoutException(bootstrap + ": timed out waiting for " + what);
      Thread.sleep(intervalMs);
    }
  }

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      System.exit(1);
    });
    topic = args[0];
    partitions = Integer.parseInt(args[1]);
    maxPollRecords = Integer.parseInt(args[2]);
    batchBytes = Integer.parseInt(args[3]);
    var brokers = new HashMap<String, ShareConsumers>();
    for (var input = new Scanner(System.in); input.hasNext(); ) {
      String bootstrap = input.next(), command = input.next();
      int count = input.nextInt();
      if (!brokers.containsKey(bootstrap)) brokers.put(bootstrap, new ShareConsumers(bootstrap));
      var clients = brokers.get(bootstrap);
      System.out.println(switch (command) {
        case "join" -> clients.join(count);
        case "fill" -> clients.fill(count);
        case "drain" -> clients.drain(count);
        default -> throw new IllegalArgumentException("Unknown command: " + command);
      });
    }
    System.exit(0);
  }
}
