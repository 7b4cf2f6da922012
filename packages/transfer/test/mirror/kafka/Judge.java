import java.util.*;
import java.util.function.Function;
import org.apache.kafka.common.TopicPartition;

/** Checks the result of a move. It shares no code with the mirror. */
class Judge {
  private static final List<String> CONFIGS = List.of(
      "cleanup.policy", "compression.type", "delete.retention.ms", "message.timestamp.type", "retention.bytes", "retention.ms", "segment.ms");

  static void same(String what, Object expected, Object actual) {
    if (Objects.equals(expected, actual)) return;
    if (expected instanceof Map<?, ?> left && actual instanceof Map<?, ?> right) {
      for (var side : List.of(left, right)) for (var key : side.keySet()) same(what + " at " + key, left.get(key), right.get(key));
    }
    if (expected instanceof List<?> left && actual instanceof List<?> right) {
      for (int i = 0; i < Math.min(left.size(), right.size()); i++) same(what + " at index " + i, left.get(i), right.get(i));
      same("the length of " + what, left.size(), right.size());
    }
    throw new AssertionError(what + ": expected " + expected + ", but found " + actual);
  }

  private static boolean isCompacted(TopicPartition partition) {
    return partition.topic().equals("table") || partition.topic().endsWith("-changelog");
  }

  private static Workload.Written content(Cluster.Row row) {
    return new Workload.Written(row.key(), row.value());
  }

  /** Returns the offset of the last record of each key that is not deleted. */
  private static <A> Map<String, Long> table(SortedMap<Long, A> log, Function<A, Workload.Written> content) {
    var table = new HashMap<String, Long>();
    log.forEach((offset, row) -> table.compute(content.apply(row).key(), (key, old) -> content.apply(row).value() == null ? null : offset));
    return table;
  }

  /** Compacted logs must give the same table, and agree on every offset that both have. */
  private static <A> void sameLog(TopicPartition partition, SortedMap<Long, A> expected, SortedMap<Long, A> actual, Function<A, Workload.Written> content) {
    if (isCompacted(partition)) {
      same("the table of " + partition, table(expected, content), table(actual, content));
      actual.forEach((offset, row) -> same(partition + " at " + offset, expected.getOrDefault(offset, row), row));
    } else same(partition.toString(), expected, actual);
  }

  /** Compares two idle clusters. The target must not show an aborted record at either isolation level. */
  static String compare(Cluster source, Cluster target) throws Exception {
    var topics = source.topics();
    same("the topics", topics, target.topics());
    for (var topic : topics) for (var name : CONFIGS) same(name + " of " + topic, source.config(topic, name), target.config(topic, name));
    for (var group : Workload.GROUPS) {
      if (source.offsets(group).isEmpty()) throw new AssertionError(group + " has committed nothing");
      same("the offsets of " + group, source.offsets(group), target.offsets(group));
    }
    var logs = source.read(topics, "");
    for (var level : List.of("read_committed", "read_uncommitted")) {
      var copies = target.read(topics, "isolation.level=" + level);
      same("the partitions", logs.keySet(), copies.keySet());
      logs.forEach((partition, log) -> {
        var copy = copies.get(partition);
        same("the start of " + partition, log.start(), copy.start());
        same("the end of " + partition, log.end(), copy.end());
        sameLog(partition, log.rows(), copy.rows(), Judge::content);
      });
    }
    return logs.values().stream().mapToInt(log -> log.rows().size()).sum() + " records in " + logs.size() + " partitions are identical";
  }

  /** Checks the logs, the consumers and the counts against what the producers have written to both clusters. */
  static String audit(Workload workload, Cluster target) throws Exception {
    var words = new HashMap<String, Long>();
    var offsets = new HashMap<TopicPartition, List<Long>>();
    workload.written.forEach((partition, log) -> {
      if (Workload.CONSUMED.contains(partition.topic())) offsets.put(partition, List.copyOf(log.keySet()));
      if (!partition.topic().equals("lines")) return;
      for (var line : log.values()) for (var word : line.value().split(" ")) words.merge(word, 1L, Long::sum);
    });
    for (var seen : workload.consumed.values()) {
      Cluster.until("the consumers", () -> offsets.keySet().stream()
          .allMatch(partition -> seen.getOrDefault(partition, List.of()).contains(workload.written.get(partition).lastKey())));
    }
    for (var name : Workload.APPLICATIONS) Cluster.until("the counts of " + name, () -> sum(counts(target, name)) >= sum(words));
    workload.stopConsumers(target);
    workload.consumed.forEach((group, seen) -> same("what " + group + " has read", offsets, seen));
    for (var name : Workload.APPLICATIONS) same("the counts of " + name, words, counts(target, name));
    var logs = target.read(target.topics(), "");
    workload.written.forEach((partition, written) -> {
      var found = new TreeMap<Long, Workload.Written>();
      logs.get(partition).rows().forEach((offset, row) -> found.put(offset, content(row)));
      found.forEach((offset, record) -> same(partition + " at " + offset, written.get(offset), record));
      sameLog(partition, written.tailMap(logs.get(partition).start()), found, record -> record);
    });
    return "each group has read %d records once, and each Streams application has counted %d words exactly"
        .formatted(offsets.values().stream().mapToInt(List::size).sum(), sum(words));
  }

  private static long sum(Map<String, Long> counts) {
    return counts.values().stream().reduce(0L, Long::sum);
  }

  private static Map<String, Long> counts(Cluster cluster, String name) throws Exception {
    var counts = new HashMap<String, Long>();
    for (var log : cluster.read(List.of(name + "-output"), "").values()) {
      for (var row : log.rows().values()) same(name + "'s count of " + row.key(), counts.merge(row.key(), 1L, Long::sum), Long.valueOf(row.value()));
    }
    return counts;
  }
}
