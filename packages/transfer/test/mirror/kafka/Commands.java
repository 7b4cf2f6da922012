import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.quota.*;

/**
 * Usage: Commands SOURCE TARGET SEED. Reads lines of the form `source|target COMMAND ARGUMENT...`, and responds to each with one line.
 * A failure in any thread ends the process.
 */
public class Commands {
  private static Cluster source, target;
  private static Workload workload;

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    source = new Cluster(args[0]);
    target = new Cluster(args[1]);
    workload = new Workload(Long.parseLong(args[2]));
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      var words = List.of(lines.nextLine().split(" "));
      System.out.println(run(words.get(0).equals("source") ? source : target, words.get(1), words.subList(2, words.size())));
    }
    Runtime.getRuntime().halt(0);
  }

  static <A> A fail(Throwable error) {
    error.printStackTrace();
    System.out.println("FAILED " + error);
    Runtime.getRuntime().halt(1);
    return null;
  }

  private static Object run(Cluster cluster, String command, List<String> args) throws Exception {
    var first = args.isEmpty() ? null : args.get(0);
    switch (command) {
      case "prepare" -> workload.create(cluster, Integer.parseInt(first));
      case "start" -> workload.start(cluster, first, cluster == source);
      case "change" -> workload.change(cluster);
      case "trim" -> workload.trim(cluster);
      case "stop-producers" -> workload.stopProducers();
      case "stop-consumers" -> workload.stopConsumers(cluster);
      case "create" -> {
        var replicas = Arrays.stream(args.get(1).split(",")).map(Integer::valueOf).toList();
        cluster.create(new NewTopic(first, Map.of(0, replicas)), String.join(" ", args.subList(2, args.size())));
      }
      case "quota" -> {
        var mirror = new ClientQuotaEntity(Map.of(ClientQuotaEntity.CLIENT_ID, "chronik-effect-cli"));
        var rate = new ClientQuotaAlteration.Op("consumer_byte_rate", Double.valueOf(first));
        cluster.admin.alterClientQuotas(List.of(new ClientQuotaAlteration(mirror, List.of(rate)))).all().get();
      }
      case "delete-records" -> cluster.admin.deleteRecords(Map.of(
          new TopicPartition(first, Integer.parseInt(args.get(1))), RecordsToDelete.beforeOffset(Long.parseLong(args.get(2))))).all().get();
      case "delete" -> cluster.admin.deleteTopics(args).all().get();
      case "elect-unclean" -> Cluster.until("an unclean election", () -> {
        var partitions = cluster.replicas(args);
        if (!cluster.config(first, "unclean.leader.election.enable").equals("true"))
          cluster.admin.electLeaders(ElectionType.UNCLEAN, partitions.keySet()).partitions().get();
        return partitions.values().stream().allMatch(info -> info.leader() != null && info.leader().id() == info.replicas().get(1).id());
      });
      case "await-failover" -> Cluster.until("a failover", () -> !cluster.isInSync());
      case "await-replicas" -> Cluster.until("all replicas", cluster::isInSync);
      case "await-end" -> Cluster.until("the end of " + args, () -> cluster.read(first).end() == Long.parseLong(args.get(1)));
      case "await-phase" -> Cluster.until("the phase " + first, () -> phases(cluster).contains(first));
      case "await-commits" -> {
        var before = new HashMap<String, Object>();
        for (var group : Workload.GROUPS) before.put(group, cluster.offsets(group));
        for (var group : Workload.GROUPS) Cluster.until("a commit of " + group, () -> !cluster.offsets(group).equals(before.get(group)));
      }
      case "await-compaction" -> {
        var seen = new HashSet<Long>();
        Cluster.until("compaction", () -> {
          var log = cluster.read("table");
          seen.addAll(log.rows().keySet());
          return seen.stream().anyMatch(offset -> offset < log.end() && !log.rows().containsKey(offset));
        });
      }
      default -> {
        return switch (command) {
          case "write" -> write(cluster, first, args.get(1), Integer.parseInt(args.get(2)));
          case "values" -> String.join("", cluster.read(first).rows().values().stream().map(Cluster.Row::value).toList());
          case "phases" -> String.join(" ", phases(cluster));
          case "compare" -> Judge.compare(source, cluster);
          case "audit" -> Judge.audit(workload, cluster);
          default -> throw new IllegalArgumentException(command);
        };
      }
    }
    return "ok";
  }

  private static Set<String> phases(Cluster cluster) throws Exception {
    var phases = new TreeSet<String>();
    for (var topic : cluster.topics()) phases.add(cluster.config(topic, "import.source").split(":")[0].replaceAll("^$", "open"));
    return phases;
  }

  /** Writes one record per batch, so that the batch boundaries of diverged logs still match. */
  private static String write(Cluster cluster, String topic, String value, int count) throws Exception {
    try (var producer = cluster.producer("linger.ms=0 request.timeout.ms=5000")) {
      for (int i = 0; i < count; i++) producer.send(new ProducerRecord<>(topic, 0, "k" + i, value)).get();
      return "ok";
    } catch (ExecutionException error) {
      return error.getCause().toString();
    }
  }
}
