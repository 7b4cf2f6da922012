package adapter;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ExecutionException;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.FeatureUpdate.UpgradeType;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.utils.Utils;

/** The nodes of one case. A JVM has one cluster at a time. A cluster of one broker is a standalone node. */
public final class Cluster {
    private static final Duration AGREEMENT_LIMIT = Duration.ofSeconds(8);
    private static final long PROPAGATION_MS = 40;
    private static volatile Cluster current;

    final String id = Uuid.randomUuid().toString();
    final Path directory;
    final Map<String, Short> features;

    private final Map<String, String> sharedConfigs;
    private final List<UserScramCredentialUpsertion> users;
    private final Map<Integer, Node> nodes = new ConcurrentSkipListMap<>();
    /** The nodes that started first, which are the voters. */
    private volatile List<Node> founders = List.of();
    private volatile boolean isClosed;
    private volatile Admin admin;

    private Cluster(Map<String, String> configs, Map<String, Short> features, List<UserScramCredentialUpsertion> users)
            throws IOException {
        this.sharedConfigs = configs;
        this.features = features;
        this.users = users;
        this.directory = Files.createTempDirectory("cluster");
        Files.writeString(directory.resolve("secret"), id + id);
    }

    /** Creates a cluster without nodes. It gets the features and the users right after its first start. */
    static Cluster create(
            Map<String, String> configs, Map<String, Short> features, List<UserScramCredentialUpsertion> users) {
        closeCurrent();
        try {
            current = new Cluster(configs, features, users);
            return current;
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    public static Cluster current() {
        return current;
    }

    public static void closeCurrent() {
        if (current != null) current.close();
    }

    /** Adds a node, or replaces the configs of an existing one. */
    Node configure(int nodeId, Map<String, String> chosen) {
        Map<String, String> configs = new HashMap<>(sharedConfigs);
        configs.putAll(chosen);
        String fallback = chosen.getOrDefault("log.dir", directory.resolve("data-" + nodeId).toString());
        File data = new File(chosen.getOrDefault("log.dirs", fallback).split(",")[0]);
        Node node = nodes.computeIfAbsent(nodeId, key -> new Node(this, nodeId, data));
        node.configure(configs);
        return node;
    }

    Node node(int nodeId) {
        return nodes.get(nodeId);
    }

    Collection<Node> nodes() {
        return nodes.values();
    }

    List<Node> liveNodes() {
        launch();
        return nodes().stream().filter(Node::isAlive).toList();
    }

    boolean isFounded() {
        return !founders.isEmpty();
    }

    boolean isClosed() {
        return isClosed;
    }

    /** Returns the flags that make a node a member of this cluster. */
    List<String> flagsFor(Node node) {
        List<String> flags = new ArrayList<>(List.of("--cluster-id", id));
        if (founders.equals(List.of(node))) return flags;
        if (founders.size() == 1) throw StandIn.unavailable("a second broker beside a standalone node");
        flags.addAll(List.of("--cluster-secret-file", directory.resolve("secret").toString()));
        for (Node peer : nodes()) {
            if (peer == node || founders.contains(peer)) {
                flags.addAll(List.of("--peer", peer.id + "@127.0.0.1:" + peer.peerPort));
            }
        }
        return flags;
    }

    /** Starts the nodes that are due, and waits until they serve clients. */
    public void launch() {
        if (isClosed || nodes().stream().noneMatch(Node::isDue)) return;
        try {
            startDueNodes();
        } catch (IOException | ReflectiveOperationException | ExecutionException | InterruptedException error) {
            throw new IllegalStateException("Cannot start the cluster.", error);
        }
    }

    private synchronized void startDueNodes()
            throws IOException, ReflectiveOperationException, ExecutionException, InterruptedException {
        List<Node> due = nodes().stream().filter(Node::isDue).toList();
        boolean isFirstStart = !isFounded();
        if (isFirstStart) founders = due;
        for (Node node : due) node.spawn();
        // A node is not ready without a majority, and the test may start the other nodes next.
        if (!isFirstStart && liveNodes().size() * 2 <= founders.size()) return;
        for (Node node : nodes()) {
            if (due.contains(node) || node.isAlive()) node.awaitReady();
        }
        awaitSameMetadata();
        if (isFirstStart && !(users.isEmpty() && features.isEmpty())) {
            for (var user : users) admin().alterUserScramCredentials(List.of(user)).all().get();
            for (var feature : features.entrySet()) setFeature(feature.getKey(), feature.getValue());
            awaitSameMetadata();
        }
    }

    private void setFeature(String name, short level) throws ExecutionException, InterruptedException {
        var finalized = admin().describeFeatures().featureMetadata().get().finalizedFeatures().get(name);
        short currentLevel = finalized == null ? 0 : finalized.maxVersionLevel();
        if (currentLevel == level) return;
        var update = new FeatureUpdate(level, currentLevel < level ? UpgradeType.UPGRADE : UpgradeType.SAFE_DOWNGRADE);
        admin().updateFeatures(Map.of(name, update), new UpdateFeaturesOptions()).all().get();
    }

    /** Gives the live nodes time to list each other and the same topics. The test's own assertions judge them. */
    public void awaitSameMetadata() {
        if (liveNodes().size() < 2) return;
        // Metadata does not show changes to configs, ACLs or users.
        Wait.pause(PROPAGATION_MS);
        boolean haveAgreed = Wait.atMost(AGREEMENT_LIMIT, () -> {
            List<MetadataResponse> views = liveNodes().stream().map(Node::metadata).toList();
            return views.stream().allMatch(view -> view.brokers().size() >= views.size())
                && views.stream().map(Cluster::topicsOf).distinct().count() <= 1;
        });
        if (!haveAgreed) System.err.println("The nodes still return different metadata.");
    }

    private static Set<String> topicsOf(MetadataResponse view) {
        return view.data().topics().stream().map(Object::toString).collect(Collectors.toSet());
    }

    public void awaitDeletion(String topic) {
        Wait.until("no node lists the topic " + topic,
            () -> liveNodes().stream().allMatch(node -> node.metadata().data().topics().find(topic) == null));
    }

    /** Returns an admin client that may do everything. */
    synchronized Admin admin() {
        List<Node> live = liveNodes();
        if (admin != null) return admin;
        Map<String, Object> configs = new HashMap<>();
        configs.put("client.id", NodeConfigs.ADAPTER);
        configs.put("bootstrap.servers", live.stream().map(node -> "localhost:" + node.adapterPort()).toList());
        if (live.get(0).hasAdapterListener()) {
            configs.put("security.protocol", "SASL_PLAINTEXT");
            configs.put("sasl.mechanism", "PLAIN");
            configs.put("sasl.jaas.config",
                NodeConfigs.plainLogin(Map.of("username", NodeConfigs.ADAPTER, "password", Wire.PASSWORD)));
        }
        admin = Admin.create(configs);
        return admin;
    }

    void close() {
        if (isClosed) return;
        isClosed = true;
        if (admin != null) admin.close(Duration.ZERO);
        nodes().forEach(Node::requestStop);
        try {
            for (Node node : nodes()) node.dispose();
            if (HostedNode.haveAllStopped()) Utils.delete(directory.toFile());
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
