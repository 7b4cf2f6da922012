import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

/** The clients that move from one cluster to the other, and what they have written and read. */
class Workload {
  static final List<String> CONSUMED = List.of("events", "payments", "stamped");
  /** The first Streams application keeps its state directory when it moves, and the second does not. */
  static final List<String> APPLICATIONS = List.of("kept", "fresh");
  static final List<String> GROUPS = List.of("fast", "slow", "kept", "fresh");

  record Written(String key, String value) {}

  /** The records that were acknowledged and not aborted. */
  final Map<TopicPartition, NavigableMap<Long, Written>> written = new ConcurrentHashMap<>();
  /** The offsets that each group has processed, in order. */
  final Map<String, Map<TopicPartition, List<Long>>> consumed = new ConcurrentHashMap<>();
  private final List<String> topics =
      new CopyOnWriteArrayList<>(List.of("events", "stamped", "table", "expiring", "trimmed", "lines", "wide"));
  private final List<Thread> producers = new ArrayList<>(), consumers = new ArrayList<>();
  private final List<KafkaStreams> applications = new ArrayList<>();
  private final Random seeds;
  private volatile boolean producing, consuming;

  Workload(long seed) {
    seeds = new Random(seed);
  }

  void create(Cluster cluster, int widePartitions) throws Exception {
    for (var topic : List.of("events", "payments", "lines", "kept-output", "fresh-output")) cluster.create(topic, 2, "");
    cluster.create("wide", widePartitions, "");
    cluster.create("trimmed", 1, "retention.bytes=1000000000");
    cluster.create("stamped", 2, "message.timestamp.type=LogAppendTime compression.type=lz4");
    cluster.create("expiring", 1, "retention.ms=3000 segment.ms=1000");
    cluster.create("table", 2, "cleanup.policy=compact segment.ms=2000 min.cleanable.dirty.ratio=0.01 delete.retention.ms=60000");
  }

  void change(Cluster cluster) throws Exception {
    cluster.create("late", 2, "");
    topics.add("late");
    cluster.admin.createPartitions(Map.of("events", NewPartitions.increaseTo(4))).all().get();
    Cluster.until("retention", () -> cluster.read("expiring").start() > 0);
  }

  void trim(Cluster cluster) throws Exception {
    var partition = new TopicPartition("trimmed", 0);
    Cluster.until("records to delete", () -> written.containsKey(partition) && written.get(partition).size() > 100);
    cluster.admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(written.get(partition).lastKey() - 50))).all().get();
  }

  void start(Cluster cluster, String protocol, boolean isSource) {
    producing = consuming = true;
    for (var codec : List.of("none", "gzip", "snappy", "lz4", "zstd")) produce(cluster, "compression.type=" + codec, topics);
    for (var codec : List.of("none", "zstd")) {
      produce(cluster, "compression.type=%s transactional.id=%s".formatted(codec, codec), List.of("payments", "table", "lines"));
    }
    consume(cluster, "fast", "group.protocol=" + protocol);
    // This group stops far behind, and mostly inside a batch.
    consume(cluster, "slow", "max.poll.records=" + (isSource ? 3 : 5000));
    count(cluster, "kept", "state");
    count(cluster, "fresh", isSource ? "state" : "empty-state");
  }

  void stopProducers() throws Exception {
    producing = false;
    for (var thread : producers) thread.join();
  }

  void stopConsumers(Cluster cluster) throws Exception {
    consuming = false;
    for (var thread : consumers) thread.join();
    for (var application : applications) application.close();
    // A Streams application does not leave its group, so its session has to expire.
    Cluster.until("empty groups",
        () -> cluster.admin.describeConsumerGroups(GROUPS).all().get().values().stream().allMatch(group -> group.members().isEmpty()));
  }

  private static Thread run(Callable<Void> body) {
    var thread = new Thread(() -> {
      try {
        body.call();
      } catch (Exception error) {
        throw new IllegalStateException(error);
      }
    });
    thread.start();
    return thread;
  }

  private static ProducerRecord<String, String> record(String topic, int round, Random random) {
    // The range of keys moves, so a lost tombstone is not hidden by a later record.
    var key = !topic.equals("table") && random.nextInt(5) == 0 ? null : "k" + (round / 2 + random.nextInt(topic.equals("wide") ? 100_000 : 20));
    if (topic.equals("lines")) return new ProducerRecord<>(topic, key, "w" + random.nextInt(37) + " w" + random.nextInt(37));
    var value = random.nextInt(5) == 0 ? null : ("v" + random.nextLong()).repeat(random.nextInt(20));
    var record = new ProducerRecord<>(topic, null, System.currentTimeMillis() - random.nextInt(500), key, value);
    for (int i = random.nextInt(4); i > 0; i--) record.headers().add("h" + i % 2, i == 2 ? null : new byte[] {(byte) round, -1});
    return record;
  }

  private void produce(Cluster cluster, String settings, List<String> topics) {
    var random = new Random(seeds.nextLong());
    var isTransactional = settings.contains("transactional.id");
    producers.add(run(() -> {
      try (var producer = cluster.producer(settings)) {
        if (isTransactional) producer.initTransactions();
        for (int round = 0; producing; round++) {
          if (isTransactional) producer.beginTransaction();
          var sent = new HashMap<Future<RecordMetadata>, Written>();
          for (int i = random.nextInt(60); i >= 0; i--) {
            var record = record(topics.get(random.nextInt(topics.size())), round, random);
            sent.put(producer.send(record), new Written(record.key(), record.value()));
          }
          producer.flush();
          Thread.sleep(random.nextInt(1500));
          if (isTransactional && random.nextInt(3) == 0) {
            producer.abortTransaction();
            continue;
          }
          if (isTransactional) producer.commitTransaction();
          for (var one : sent.entrySet()) acknowledge(one.getKey().get(), one.getValue());
        }
      }
      return null;
    }));
  }

  private void acknowledge(RecordMetadata at, Written record) {
    var log = written.computeIfAbsent(new TopicPartition(at.topic(), at.partition()), partition -> new ConcurrentSkipListMap<>());
    if (log.put(at.offset(), record) != null) throw new AssertionError(at + " was acknowledged twice");
  }

  private void consume(Cluster cluster, String group, String settings) {
    var seen = consumed.computeIfAbsent(group, name -> new ConcurrentHashMap<>());
    consumers.add(run(() -> {
      try (var consumer = cluster.consumer("group.id=" + group + " " + settings)) {
        consumer.subscribe(CONSUMED);
        for (; consuming; Thread.sleep(500)) {
          for (var record : consumer.poll(Duration.ofMillis(200))) {
            seen.computeIfAbsent(new TopicPartition(record.topic(), record.partition()), partition -> new Vector<>()).add(record.offset());
          }
          consumer.commitSync();
        }
      }
      return null;
    }));
  }

  /** Caching is off, so the output must be 1, 2, 3 and so on for each word. */
  private void count(Cluster cluster, String name, String directory) {
    var builder = new StreamsBuilder();
    builder.stream("lines", Consumed.with(Serdes.String(), Serdes.String()))
        .flatMapValues(line -> List.of(line.split(" ")))
        .groupBy((key, word) -> word, Grouped.with("words", Serdes.String(), Serdes.String()))
        .count(Materialized.as("counts"))
        .toStream()
        .mapValues(count -> count.toString())
        .to(name + "-output", Produced.with(Serdes.String(), Serdes.String()));
    var application = new KafkaStreams(builder.build(), new StreamsConfig(cluster.settings(
        "application.id=" + name + " state.dir=" + directory + " processing.guarantee=" + System.getProperty("guarantee")
            + " replication.factor=3 consumer.isolation.level=read_committed statestore.cache.max.bytes=0"
            + " commit.interval.ms=2000 repartition.purge.interval.ms=5000 topic.segment.ms=10000 producer.transaction.timeout.ms=60000"
            + " consumer.session.timeout.ms=10000")));
    application.setUncaughtExceptionHandler(Commands::fail);
    application.start();
    applications.add(application);
  }
}
