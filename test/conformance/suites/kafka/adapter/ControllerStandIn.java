package adapter;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.Collectors;
import kafka.server.ControllerServer;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.controller.ResultOrError;

/** Stands in for the separate controller that the tests expect. The first live node answers for it. */
final class ControllerStandIn {
    static ControllerServer of(Cluster cluster) {
        return StandIn.of(ControllerServer.class, call -> answer(cluster, call));
    }

    private static Object answer(Cluster cluster, StandIn.Call call) {
        return switch (call.name()) {
            case "controller" -> call.standIn(inner -> answer(cluster, inner));
            case "clusterId" -> cluster.id;
            case "isActive" -> true;
            case "waitForReadyBrokers" -> completedFuture(null);
            case "authorizerPlugin" -> call.optional(AuthorizerStandIn.of(cluster.liveNodes().get(0)));
            case "findAllTopicIds" -> completedFuture(topicIds(cluster));
            case "findTopicIds" -> {
                Map<String, Uuid> ids = topicIds(cluster);
                yield completedFuture(call.<Collection<String>>argument(1).stream().collect(
                    Collectors.toMap(name -> name, name -> ResultOrError.of(ids.getOrDefault(name, Uuid.ZERO_UUID)))));
            }
            case "shutdown" -> {
                if (!cluster.isClosed()) throw call.unavailable();
                yield null;
            }
            default -> throw call.unavailable();
        };
    }

    private static Map<String, Uuid> topicIds(Cluster cluster) {
        Map<String, Uuid> ids = new HashMap<>();
        for (var topic : cluster.liveNodes().get(0).metadata().data().topics()) ids.put(topic.name(), topic.topicId());
        return ids;
    }
}
