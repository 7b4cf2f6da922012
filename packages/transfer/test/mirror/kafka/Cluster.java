import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.*;

/** One cluster, as Apache's Java client sees it. */
class Cluster {
  /** Only catches hangs. */
  static final int TIMEOUT_MS = 180_000;

  record Row(String key, String value, String headers, long timestamp, String timestampType) {}

  record Log(long start, long end, TreeMap<Long, Row> rows) {}

  final String bootstrap;
  final Admin admin;

  Cluster(String bootstrap) {
    this.bootstrap = bootstrap;
    admin = Admin.create(settings(""));
  }

  static void until(String what, Callable<Boolean> holds) throws Exception {
    for (long end = System.currentTimeMillis() + TIMEOUT_MS; System.currentTimeMillis() < end; Thread.sleep(500)) {
      try {
        if (holds.call()) return;
      } catch (ExecutionException error) {
        // With ZooKeeper, a deleted topic keeps its name for a while.
        if (!(error.getCause() instanceof RetriableException || error.getCause() instanceof TopicExistsException)) throw error;
      }
    }
    throw new AssertionError("timed out waiting for: " + what);
  }

  /** Parses `a=1 b=2`. */
  static Map<String, String> pairs(String text) {
    var pairs = new HashMap<String, String>();
    for (var pair : text.split(" ")) if (!pair.isEmpty()) pairs.put(pair.split("=")[0], pair.split("=", 2)[1]);
    return pairs;
  }

  Map<String, Object> settings(String more) {
    return new HashMap<>(pairs("bootstrap.servers=%s metadata.max.age.ms=3000 enable.metrics.push=false default.api.timeout.ms=%d %s"
        .formatted(bootstrap, TIMEOUT_MS, more)));
  }

  KafkaProducer<String, String> producer(String more) {
    return new KafkaProducer<>(settings(more), new StringSerializer(), new StringSerializer());
  }

  KafkaConsumer<String, String> consumer(String more) {
    var settings = settings("isolation.level=read_committed auto.offset.reset=earliest enable.auto.commit=false " + more);
    return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
  }

  void create(NewTopic topic, String configs) throws Exception {
    until("a free name", () -> admin.createTopics(List.of(topic.configs(pairs(configs)))).all().get() == null);
    until(topic.name(), () -> !replicas(List.of(topic.name())).isEmpty());
  }

  void create(String topic, int partitions, String configs) throws Exception {
    create(new NewTopic(topic, partitions, (short) 3), configs);
  }

  String config(String topic, String name) throws Exception {
    var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
    var entry = admin.describeConfigs(List.of(resource)).all().get().get(resource).get(name);
    return entry == null ? "" : entry.value();
  }

  List<String> topics() throws Exception {
    return admin.listTopics().names().get().stream().filter(name -> !name.equals("_mirror")).sorted().toList();
  }

  Map<TopicPartition, TopicPartitionInfo> replicas(Collection<String> topics) throws Exception {
    var all = new HashMap<TopicPartition, TopicPartitionInfo>();
    admin.describeTopics(topics).allTopicNames().get()
        .forEach((name, topic) -> topic.partitions().forEach(info -> all.put(new TopicPartition(name, info.partition()), info)));
    return all;
  }

  boolean isInSync() throws Exception {
    var topics = admin.listTopics(new ListTopicsOptions().listInternal(true)).names().get();
    return replicas(topics).values().stream().allMatch(info -> info.isr().size() == info.replicas().size());
  }

  Map<TopicPartition, String> offsets(String group) throws Exception {
    var offsets = new HashMap<TopicPartition, String>();
    admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get()
        .forEach((partition, committed) -> offsets.put(partition, committed.offset() + " " + committed.metadata()));
    return offsets;
  }

  Map<TopicPartition, Log> read(Collection<String> topics, String settings) throws Exception {
    var partitions = replicas(topics).keySet();
    var logs = new HashMap<TopicPartition, Log>();
    try (var consumer = consumer("max.poll.records=1000000 fetch.max.wait.ms=20 " + settings)) {
      consumer.assign(partitions);
      var ends = consumer.endOffsets(partitions);
      consumer.beginningOffsets(partitions).forEach((one, start) -> logs.put(one, new Log(start, ends.get(one), new TreeMap<>())));
      for (long end = System.currentTimeMillis() + TIMEOUT_MS; !ends.isEmpty(); ) {
        if (System.currentTimeMillis() > end) throw new AssertionError("a consumer cannot reach " + ends);
        for (var record : consumer.poll(Duration.ofMillis(50))) {
          var headers = Arrays.toString(record.headers().toArray());
          var row = new Row(record.key(), record.value(), headers, record.timestamp(), record.timestampType().name);
          logs.get(new TopicPartition(record.topic(), record.partition())).rows.put(record.offset(), row);
        }
        ends.entrySet().removeIf(one -> consumer.position(one.getKey()) >= one.getValue());
      }
    }
    return logs;
  }

  /** Reads partition 0. */
  Log read(String topic) throws Exception {
    return read(List.of(topic), "").get(new TopicPartition(topic, 0));
  }
}
