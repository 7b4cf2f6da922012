import static org.apache.kafka.clients.consumer.AcknowledgeType.*;

import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.InvalidRecordStateException;
import org.apache.kafka.common.serialization.*;

/** Tests KafkaShareConsumer. Usage: ShareCases HOST:PORT. External.ts describes the output. */
public class ShareCases implements AutoCloseable {
  interface Body {
    void run(ShareCases test) throws Exception;
  }

  static final Duration POLL = Duration.ofMillis(100);
  static String bootstrap;
  static Admin admin;

  /** The name of this case's topic and group. */
  final String name = "share-" + UUID.randomUUID();
  final List<AutoCloseable> clients = new ArrayList<>();
  final long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(55);

  public static void main(String[] args) {
    bootstrap = args[0];
    admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
    run("gives each record to one of six consumers on three partitions", ShareCases::spreads);
    run("accepts, releases and rejects, up to the delivery limit", ShareCases::acknowledges);
    run("splits a batch between consumers in record_limit mode", ShareCases::limitsRecords);
    run("releases its records when it closes", ShareCases::closes);
    run("loses a record whose lock expires", ShareCases::expires);
    run("keeps a record by renewing its lock", ShareCases::renews);
    run("skips aborted records with read_committed", ShareCases::readsCommitted);
    admin.close();
  }

  static void run(String title, Body body) {
    String name = "KafkaShareConsumer " + title, verdict = "ok " + name;
    if (Arrays.stream(System.getenv().getOrDefault("CASES", "").split("\n")).noneMatch(name::contains)) return;
    long began = System.nanoTime();
    try (var test = new ShareCases()) {
      body.run(test);
    } catch (Exception | AssertionError error) {
      verdict = "not ok " + name + ": " + error.toString().replaceAll("\\s+", " ");
    }
    System.out.printf(Locale.ROOT, "%s\t%.1f%n", verdict, (System.nanoTime() - began) / 1e9);
  }

  void spreads() throws Exception {
    create(3);
    var consumers = IntStream.range(0, 6).mapToObj(i -> consumer("share.acknowledgement.mode=implicit")).toList();
    var producer = producer("compression.type=lz4");
    var served = new HashSet<Object>();
    var received = new ArrayList<Integer>();
    int sent = 0;
    while (served.size() < consumers.size() || received.size() < sent) {
      for (int i = 0; i < 30 && served.size() < consumers.size(); i++) {
        producer.send(new ProducerRecord<>(name, i % 3, null, String.valueOf(sent++))).get();
      }
      for (var consumer : consumers) {
        for (var record : poll(consumer)) {
          served.add(consumer);
          received.add(Integer.valueOf(record.value()));
        }
        commit(consumer);
      }
    }
    expect(received.stream().sorted().toList(), IntStream.range(0, sent).boxed().toList());
    waitForNoLag();
  }

  void acknowledges() throws Exception {
    create(1, "share.delivery.count.limit=3");
    send(producer("linger.ms=10000"), "ACCEPT", "RELEASE", "REJECT");
    var received = work(consumer(), 5, AcknowledgeType::valueOf);
    expect(received, List.of("ACCEPT#1", "RELEASE#1", "REJECT#1", "RELEASE#2", "RELEASE#3"));
    waitForNoLag();
  }

  void limitsRecords() throws Exception {
    create(1);
    send(producer("linger.ms=10000"), "a", "b", "c", "d", "e");
    for (var expected : List.of(List.of("a#1", "b#1"), List.of("c#1", "d#1"), List.of("e#1"))) {
      expect(labels(next(consumer("share.acquire.mode=record_limit", "max.poll.records=2"))), expected);
    }
  }

  /** The lock lasts longer than the case may take, so only the close can release it. */
  void closes() throws Exception {
    create(1, "share.record.lock.duration.ms=60000");
    send(producer("linger.ms=10000"), "a", "b");
    var first = consumer();
    first.acknowledge(next(first).get(0), ACCEPT);
    first.close();
    expect(work(consumer(), 1, value -> ACCEPT), List.of("b#2"));
    waitForNoLag();
  }

  void expires() throws Exception {
    create(1, "share.record.lock.duration.ms=4000");
    send(producer(), "a");
    var slow = consumer();
    var record = next(slow).get(0);
    expect(slow.acquisitionLockTimeoutMs(), Optional.of(4000));
    expect(labels(next(consumer())), List.of("a#2"));
    slow.acknowledge(record, ACCEPT);
    var error = slow.commitSync().values().iterator().next();
    expect(error.map(Object::getClass), Optional.of(InvalidRecordStateException.class));
  }

  /** The lock of "b" starts later than that of "a", so "b" can expire first only if the renewals work. */
  void renews() throws Exception {
    create(1, "share.record.lock.duration.ms=8000");
    send(producer("linger.ms=10000"), "a", "b");
    String[] single = {"share.acquire.mode=record_limit", "max.poll.records=1"};
    var renewing = consumer(single);
    var held = next(renewing);
    for (var expected : List.of("b#1", "b#2")) {
      var other = consumer(single);
      List<ConsumerRecord<String, String>> received;
      do {
        renewing.acknowledge(held.get(0), RENEW);
        commit(renewing);
        held = next(renewing);
        expect(labels(held), List.of("a#1"));
        received = poll(other);
      } while (received.isEmpty());
      expect(labels(received), List.of(expected));
    }
    renewing.acknowledge(held.get(0), ACCEPT);
    commit(renewing);
  }

  void readsCommitted() throws Exception {
    create(1, "share.isolation.level=read_committed");
    var producer = producer("transactional.id=" + name);
    producer.initTransactions();
    for (var value : List.of("first", "aborted", "last")) {
      producer.beginTransaction();
      send(producer, value);
      if (value.equals("aborted")) producer.abortTransaction();
      else producer.commitTransaction();
    }
    expect(work(consumer(), 2, value -> ACCEPT), List.of("first#1", "last#1"));
  }

  void create(int partitions, String... groupConfigs) throws Exception {
    var changes = settings(Map.of("share.auto.offset.reset", "earliest"), groupConfigs).entrySet().stream()
        .map(each -> new AlterConfigOp(new ConfigEntry(each.getKey(), (String) each.getValue()), AlterConfigOp.OpType.SET))
        .toList();
    admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), changes)).all().get();
    admin.createTopics(List.of(new NewTopic(name, Optional.of(partitions), Optional.empty()))).all().get();
  }

  static Map<String, Object> settings(Map<String, String> defaults, String... pairs) {
    var all = new HashMap<String, Object>(defaults);
    for (var pair : pairs) all.put(pair.split("=")[0], pair.split("=")[1]);
    return all;
  }

  Producer<String, String> producer(String... pairs) {
    var all = settings(Map.of("bootstrap.servers", bootstrap), pairs);
    var producer = new KafkaProducer<>(all, new StringSerializer(), new StringSerializer());
    clients.add(producer);
    return producer;
  }

  ShareConsumer<String, String> consumer(String... pairs) {
    var defaults = Map.of("bootstrap.servers", bootstrap, "group.id", name, "share.acknowledgement.mode", "explicit");
    var consumer = new KafkaShareConsumer<>(settings(defaults, pairs), new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(name));
    clients.add(consumer);
    return consumer;
  }

  void send(Producer<String, String> producer, String... values) throws Exception {
    var results = Arrays.stream(values).map(value -> producer.send(new ProducerRecord<>(name, 0, null, value))).toList();
    producer.flush();
    for (var result : results) result.get();
  }

  List<ConsumerRecord<String, String>> poll(ShareConsumer<String, String> consumer) throws TimeoutException {
    if (System.nanoTime() > deadline) throw new TimeoutException("the expected records did not arrive");
    var records = new ArrayList<ConsumerRecord<String, String>>();
    consumer.poll(POLL).forEach(records::add);
    return records;
  }

  List<ConsumerRecord<String, String>> next(ShareConsumer<String, String> consumer) throws TimeoutException {
    while (true) {
      var records = poll(consumer);
      if (!records.isEmpty()) return records;
    }
  }

  List<String> work(ShareConsumer<String, String> consumer, int count, Function<String, AcknowledgeType> outcome)
      throws TimeoutException {
    var received = new ArrayList<String>();
    while (received.size() < count) {
      var records = next(consumer);
      for (var record : records) consumer.acknowledge(record, outcome.apply(record.value()));
      commit(consumer);
      received.addAll(labels(records));
    }
    return received;
  }

  static void commit(ShareConsumer<String, String> consumer) {
    for (var error : consumer.commitSync().values()) expect(error, Optional.empty());
  }

  /** Formats each record as its value and its delivery count. */
  static List<String> labels(List<ConsumerRecord<String, String>> records) {
    return records.stream().map(record -> record.value() + "#" + record.deliveryCount().orElseThrow()).toList();
  }

  void waitForNoLag() throws Exception {
    while (true) {
      var offsets = admin.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec())).all().get().get(name);
      if (!offsets.isEmpty() && offsets.values().stream().allMatch(each -> each.lag().equals(Optional.of(0L)))) return;
      if (System.nanoTime() > deadline) throw new TimeoutException("the lag did not reach 0: " + offsets);
    }
  }

  static void expect(Object actual, Object expected) {
    if (!actual.equals(expected)) throw new AssertionError("expected " + expected + ", got " + actual);
  }

  @Override
  public void close() throws Exception {
    for (var client : clients) client.close();
  }
}
