package adapter;

import static org.apache.kafka.common.requests.ListOffsetsRequest.EARLIEST_TIMESTAMP;
import static org.apache.kafka.common.requests.ListOffsetsRequest.LATEST_TIMESTAMP;

import java.io.File;
import java.util.List;
import java.util.Set;
import kafka.cluster.Partition;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.common.requests.ListOffsetsResponse;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.jdk.javaapi.CollectionConverters;

/**
 * Stands in for the partition object and the log of a node's replica.
 *
 * <p>All offsets come from the leader, and the log end offset is the high watermark. A test that waits for a follower's
 * offsets therefore does not check that follower.
 */
record ReplicaStandIn(Node node, TopicPartition id) {
    /** Returns null if the node has no such replica. */
    Partition partition() {
        if (state() == null) return null;
        return StandIn.of(Partition.class, call -> {
            MetadataResponsePartition state = state();
            boolean isLeader = state.leaderId() == node.id;
            return switch (call.name()) {
                case "isLeader" -> isLeader;
                case "getLeaderEpoch" -> state.leaderEpoch();
                case "leaderIdIfLocal" -> call.optional(isLeader ? node.id : null);
                case "leaderReplicaIdOpt" -> call.optional(state.leaderId() < 0 ? null : state.leaderId());
                case "leaderLogIfLocal" -> call.optional(isLeader ? log() : null);
                case "log", "localLogOrException" -> call.optional(log());
                case "inSyncReplicaIds" -> call.returnType() == Set.class
                    ? Set.copyOf(state.isrNodes())
                    : CollectionConverters.asScala(state.isrNodes()).toSet();
                default -> throw call.unavailable();
            };
        });
    }

    /** Returns null if the node has no such replica. */
    UnifiedLog log() {
        if (state() == null) return null;
        return StandIn.of(UnifiedLog.class, call -> switch (call.name()) {
            case "logStartOffset" -> offset(EARLIEST_TIMESTAMP, IsolationLevel.READ_UNCOMMITTED);
            case "logEndOffset", "highWatermark" -> offset(LATEST_TIMESTAMP, IsolationLevel.READ_UNCOMMITTED);
            case "lastStableOffset" -> offset(LATEST_TIMESTAMP, IsolationLevel.READ_COMMITTED);
            case "topicPartition" -> id;
            case "dir" -> new File(node.dataDirectory, id.toString()).getAbsoluteFile();
            case "config" -> new LogConfig(
                MetadataStandIn.configs(node, new ConfigResource(ConfigResource.Type.TOPIC, id.topic()), false));
            default -> throw call.unavailable();
        });
    }

    private MetadataResponsePartition state() {
        var topic = node.metadata().data().topics().find(id.topic());
        if (topic == null) return null;
        return topic.partitions().stream()
            .filter(state -> state.partitionIndex() == id.partition() && state.replicaNodes().contains(node.id))
            .findFirst()
            .orElse(null);
    }

    private long offset(long timestamp, IsolationLevel isolation) {
        var partition = new ListOffsetsPartition().setPartitionIndex(id.partition()).setTimestamp(timestamp);
        var topic = new ListOffsetsTopic().setName(id.topic()).setPartitions(List.of(partition));
        var request = ListOffsetsRequest.Builder.forConsumer(false, isolation).setTargetTimes(List.of(topic));
        ListOffsetsResponse response = node.cluster.node(state().leaderId()).call(request.build());
        return response.topics().get(0).partitions().get(0).offset();
    }
}
