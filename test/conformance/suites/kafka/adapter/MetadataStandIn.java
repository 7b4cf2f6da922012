package adapter;

import java.lang.reflect.InvocationTargetException;
import java.util.Collections;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.DirectoryId;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.metadata.FeatureLevelRecord;
import org.apache.kafka.common.metadata.PartitionRecord;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.common.metadata.RegisterBrokerRecord.BrokerEndpoint;
import org.apache.kafka.common.metadata.TopicRecord;
import org.apache.kafka.common.requests.DescribeConfigsRequest;
import org.apache.kafka.common.requests.DescribeConfigsResponse;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.server.common.MetadataVersion;

/** Stands in for a broker's metadata cache. Each call goes to a real cache, filled from a new Metadata response. */
final class MetadataStandIn {
    static KRaftMetadataCache of(Node node) {
        return StandIn.of(KRaftMetadataCache.class, call -> {
            if (call.name().equals("config")) return configs(node, call.argument(0), true);
            // Methods such as topicConfig call the method above.
            if (call.name().endsWith("Config")) return call.invocation().callRealMethod();
            // A Metadata response has no quotas, users or features.
            if (call.name().matches("describe.*|features")) throw call.unavailable();
            try {
                return call.invocation().getMethod().invoke(snapshot(node), call.invocation().getRawArguments());
            } catch (InvocationTargetException error) {
                throw error.getCause();
            }
        });
    }

    static Properties configs(Node node, ConfigResource resource, boolean onlyDynamic) {
        var wanted = new DescribeConfigsResource()
            .setResourceType(resource.type().id())
            .setResourceName(resource.name())
            .setConfigurationKeys(null);
        var data = new DescribeConfigsRequestData().setResources(List.of(wanted));
        DescribeConfigsResponse response = node.call(new DescribeConfigsRequest.Builder(data).build());
        Properties configs = new Properties();
        for (var config : response.data().results().get(0).configs()) {
            ConfigSource source = ConfigSource.forId(config.configSource());
            boolean isDynamic = source != ConfigSource.STATIC_BROKER_CONFIG && source != ConfigSource.DEFAULT_CONFIG;
            if (config.value() != null && (isDynamic || !onlyDynamic)) configs.put(config.name(), config.value());
        }
        return configs;
    }

    private static KRaftMetadataCache snapshot(Node node) {
        MetadataResponse response = node.metadata();
        MetadataDelta delta = new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
        delta.replay(new FeatureLevelRecord()
            .setName(MetadataVersion.FEATURE_NAME)
            .setFeatureLevel(MetadataVersion.LATEST_PRODUCTION.featureLevel()));
        for (Node broker : node.cluster.nodes()) {
            delta.replay(registration(broker).setFenced(!response.brokersById().containsKey(broker.id)));
        }
        for (MetadataResponseTopic topic : response.data().topics()) {
            if (topic.errorCode() == 0) addTopic(delta, topic);
        }
        KRaftMetadataCache cache = new KRaftMetadataCache(node.id, () -> KRaftVersion.KRAFT_VERSION_0);
        cache.setImage(delta.apply(MetadataProvenance.EMPTY));
        return cache;
    }

    private static RegisterBrokerRecord registration(Node node) {
        var record = new RegisterBrokerRecord().setBrokerId(node.id).setRack(node.configs().get("broker.rack"));
        node.ports.forEach((name, port) ->
            record.endPoints().add(new BrokerEndpoint().setName(name).setHost("localhost").setPort(port)));
        return record;
    }

    private static void addTopic(MetadataDelta delta, MetadataResponseTopic topic) {
        delta.replay(new TopicRecord().setName(topic.name()).setTopicId(topic.topicId()));
        for (var partition : topic.partitions()) {
            delta.replay(new PartitionRecord()
                .setTopicId(topic.topicId())
                .setPartitionId(partition.partitionIndex())
                .setLeader(partition.leaderId())
                .setLeaderEpoch(partition.leaderEpoch())
                .setReplicas(partition.replicaNodes())
                .setIsr(partition.isrNodes())
                .setDirectories(Collections.nCopies(partition.replicaNodes().size(), DirectoryId.UNASSIGNED)));
        }
    }
}
