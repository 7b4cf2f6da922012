package adapter;

import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import kafka.server.ControllerServer;
import kafka.server.KafkaBroker;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.test.ClusterInstance;
import org.apache.kafka.common.test.JaasUtils;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.Type;
import org.apache.kafka.server.fault.FaultHandlerException;

/** The cluster that a test with {@code @ClusterTest} gets as its parameter. */
public final class ClusterStandIn implements ClusterInstance {
    private static final int CONTROLLER_ID = 3000;

    private final ClusterConfig config;
    private final Type type;
    private final Map<Integer, KafkaBroker> brokers = new TreeMap<>();
    private final Cluster cluster;

    public ClusterStandIn(ClusterConfig config, Type type) {
        this.config = config;
        this.type = type;
        Map<String, Short> features = new HashMap<>();
        config.features().forEach((feature, level) -> features.put(feature.featureName(), level));
        cluster = Cluster.create(overrides(CONTROLLER_ID), features, List.of());
        for (int id = 0; id < config.numBrokers(); id++) {
            Node node = cluster.configure(id, brokerConfigs(id));
            brokers.put(id, BrokerStandIn.of(node, new KafkaConfig(node.configs(), false)));
        }
    }

    private Map<String, String> overrides(int id) {
        return config.perServerOverrideProperties().getOrDefault(id, Map.of());
    }

    /** Returns configs that are valid for a Kafka broker, because tests read them back as a KafkaConfig. */
    private Map<String, String> brokerConfigs(int id) {
        String listener = clientListener().value();
        String protocol = config.brokerSecurityProtocol().name;
        Map<String, String> configs = new HashMap<>(config.serverProperties());
        configs.putAll(overrides(id));
        configs.putIfAbsent("listeners", listener + "://localhost:0");
        configs.putIfAbsent("listener.security.protocol.map", listener + ":" + protocol + ",CONTROLLER:PLAINTEXT");
        configs.putIfAbsent("inter.broker.listener.name", listener);
        configs.putIfAbsent("controller.listener.names", "CONTROLLER");
        configs.putIfAbsent("unstable.api.versions.enable", "false");
        configs.put("process.roles", "broker");
        configs.put("node.id", String.valueOf(id));
        configs.put("controller.quorum.voters", CONTROLLER_ID + "@localhost:1");
        configs.put("log.dirs", cluster.directory.resolve("data-" + id).toString());
        if (protocol.startsWith("SASL")) addSaslDefaults(configs, listener.toLowerCase(Locale.ROOT));
        return configs;
    }

    /** Adds the users and the authorizer that the tests expect of a SASL listener. */
    private static void addSaslDefaults(Map<String, String> configs, String listener) {
        configs.putIfAbsent("sasl.enabled.mechanisms", "PLAIN");
        configs.putIfAbsent("sasl.mechanism.inter.broker.protocol", "PLAIN");
        if (!configs.get("sasl.enabled.mechanisms").contains("PLAIN")) return;
        configs.putIfAbsent(NodeConfigs.AUTHORIZER, "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
        configs.putIfAbsent("super.users", "User:" + JaasUtils.KAFKA_PLAIN_ADMIN);
        configs.putIfAbsent("listener.name." + listener + ".plain.sasl.jaas.config", NodeConfigs.plainLogin(Map.of(
            "user_" + JaasUtils.KAFKA_PLAIN_ADMIN, JaasUtils.KAFKA_PLAIN_ADMIN_PASSWORD,
            "user_" + JaasUtils.KAFKA_PLAIN_USER1, JaasUtils.KAFKA_PLAIN_USER1_PASSWORD)));
    }

    @Override
    public Type type() {
        return type;
    }

    @Override
    public ClusterConfig config() {
        return config;
    }

    @Override
    public String clusterId() {
        return cluster.id;
    }

    @Override
    public Map<Integer, KafkaBroker> brokers() {
        return new TreeMap<>(brokers);
    }

    @Override
    public Map<Integer, ControllerServer> controllers() {
        return Map.of(CONTROLLER_ID, ControllerStandIn.of(cluster));
    }

    @Override
    public Set<Integer> controllerIds() {
        return Set.of(CONTROLLER_ID);
    }

    @Override
    public ListenerName clientListener() {
        return config.brokerListenerName();
    }

    @Override
    public ListenerName controllerListenerName() {
        return config.controllerListenerName();
    }

    @Override
    public String bootstrapServers() {
        return cluster.nodes().stream()
            .map(node -> "localhost:" + node.port(clientListener().value()))
            .collect(Collectors.joining(","));
    }

    @Override
    public String bootstrapControllers() {
        throw StandIn.unavailable("a controller listener");
    }

    /** Returns nothing, because {@link Runner} itself fails a case in which a node has failed. */
    @Override
    public Optional<FaultHandlerException> firstFatalException() {
        return Optional.empty();
    }

    @Override
    public Optional<FaultHandlerException> firstNonFatalException() {
        return Optional.empty();
    }

    @Override
    public void start() {
        if (started()) return;
        cluster.nodes().forEach(Node::start);
        cluster.launch();
    }

    @Override
    public boolean started() {
        return cluster.isFounded();
    }

    @Override
    public void stop() {
        cluster.close();
    }

    @Override
    public boolean stopped() {
        return cluster.isClosed();
    }

    @Override
    public void startBroker(int id) {
        cluster.node(id).start();
    }

    @Override
    public void shutdownBroker(int id) {
        cluster.node(id).stop();
    }

    @Override
    public void waitForReadyBrokers() {
        cluster.awaitSameMetadata();
    }

    @Override
    public void ensureConsistentMetadata() {
        cluster.awaitSameMetadata();
    }

    @Override
    public void ensureConsistentMetadata(Collection<KafkaBroker> ofBrokers, Collection<ControllerServer> controllers) {
        cluster.awaitSameMetadata();
    }

    @Override
    public void waitTopicDeletion(String topic) {
        cluster.awaitDeletion(topic);
    }
}
