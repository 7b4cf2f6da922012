package org.apache.kafka.common.test.junit;

import adapter.ClusterStandIn;
import adapter.Runner;
import java.util.List;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.Type;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.Extension;
import org.junit.jupiter.api.extension.TestTemplateInvocationContext;

/** Gives a {@code @ClusterTest} its cluster. It hides Kafka's class of this name by coming first on the class path. */
public final class RaftClusterInvocationContext implements TestTemplateInvocationContext {
    private final ClusterConfig config;
    private final boolean isCombined;

    public RaftClusterInvocationContext(String displayName, ClusterConfig config, boolean isCombined) {
        this.config = config;
        this.isCombined = isCombined;
    }

    @Override
    public List<Extension> getAdditionalExtensions() {
        ClusterStandIn cluster = new ClusterStandIn(config, isCombined ? Type.CO_KRAFT : Type.KRAFT);
        // Kafka runs many cases with combined and with separate controllers. Both would get the same nodes here.
        ExecutionCondition runOnce = context -> isCombined && config.clusterTypes().contains(Type.KRAFT)
            ? ConditionEvaluationResult.disabled(Runner.DUPLICATE)
            : ConditionEvaluationResult.enabled(null);
        BeforeEachCallback start = context -> {
            if (config.isAutoStart()) cluster.start();
        };
        return List.of(runOnce, start, new ClusterInstanceParameterResolver(cluster));
    }
}
