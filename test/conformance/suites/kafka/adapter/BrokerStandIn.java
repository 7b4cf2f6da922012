package adapter;

import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import kafka.server.BrokerServer;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.DescribeDelegationTokenRequest;
import org.apache.kafka.common.requests.DescribeDelegationTokenResponse;
import org.apache.kafka.common.security.token.delegation.DelegationToken;
import org.apache.kafka.metadata.BrokerState;

/** Stands in for a broker object and its parts. */
final class BrokerStandIn {
    private static final Map<String, String> OFFSETS_TOPIC_CONFIGS =
        Map.of("cleanup.policy", "compact", "compression.type", "producer", "segment.bytes", "104857600");

    private final Node node;
    private final KafkaConfig config;

    private BrokerStandIn(Node node, KafkaConfig config) {
        this.node = node;
        this.config = config;
    }

    static BrokerServer of(Node node, KafkaConfig config) {
        return StandIn.of(BrokerServer.class, new BrokerStandIn(node, config)::answer);
    }

    /** Answers for the broker and its parts alike, because a method's name means the same in all of them. */
    private Object answer(StandIn.Call call) {
        return switch (call.name()) {
            case "socketServer", "replicaManager", "logManager", "dataPlaneRequestProcessor", "groupCoordinator",
                "lifecycleManager", "tokenCache" -> call.standIn(this::answer);
            case "config" -> config;
            case "brokerId" -> node.id;
            case "clusterId" -> node.cluster.id;
            case "boundPort" -> node.port(call.<ListenerName>argument(0).value());
            case "startup" -> {
                node.start();
                yield null;
            }
            case "shutdown" -> {
                node.stop();
                yield null;
            }
            case "awaitShutdown" -> null;
            case "initialUnfenceFuture" -> CompletableFuture.completedFuture(null);
            case "isShutdown" -> !isRunning();
            case "brokerState" -> isRunning() ? BrokerState.RUNNING : BrokerState.NOT_RUNNING;
            case "metadataCache" -> MetadataStandIn.of(node);
            case "authorizerPlugin" -> call.optional(AuthorizerStandIn.of(node));
            case "onlinePartition", "getPartitionOrException" ->
                call.optional(node.isAlive() ? new ReplicaStandIn(node, call.argument(0)).partition() : null);
            case "getLog", "localLog", "localLogOrException" ->
                call.optional(new ReplicaStandIn(node, call.argument(0)).log());
            case "tokens" -> unexpiredTokens();
            case "isConsumerGroupProtocolEnabled" -> hasConsumerProtocol();
            case "groupMetadataTopicConfigs" -> offsetsTopicConfigs(call.returnType());
            case "partitionFor" -> offsetsPartition(call.argument(0));
            default -> throw call.unavailable();
        };
    }

    private boolean isRunning() {
        return node.cluster.liveNodes().contains(node);
    }

    private Object unexpiredTokens() {
        DescribeDelegationTokenResponse response = node.call(new DescribeDelegationTokenRequest.Builder(null).build());
        return response.tokens().stream()
            .map(DelegationToken::tokenInfo)
            .filter(token -> token.expiryTimestamp() > System.currentTimeMillis())
            .toList();
    }

    private boolean hasConsumerProtocol() {
        return node.configs().getOrDefault("group.coordinator.rebalance.protocols", "consumer").contains("consumer")
            && node.cluster.features.getOrDefault("group.version", (short) 1) > 0;
    }

    private static Object offsetsTopicConfigs(Class<?> type) {
        if (type != Properties.class) return OFFSETS_TOPIC_CONFIGS;
        Properties configs = new Properties();
        configs.putAll(OFFSETS_TOPIC_CONFIGS);
        return configs;
    }

    private int offsetsPartition(String group) {
        int count = node.metadata().data().topics().find("__consumer_offsets").partitions().size();
        return (group.hashCode() & Integer.MAX_VALUE) % count;
    }
}
