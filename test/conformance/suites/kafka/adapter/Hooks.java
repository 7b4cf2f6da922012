package adapter;

import java.lang.reflect.Field;
import java.security.KeyPair;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import kafka.server.ControllerServer;
import kafka.server.KafkaBroker;
import kafka.server.KafkaConfig;
import org.apache.kafka.clients.admin.ScramCredentialInfo;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.message.DescribeUserScramCredentialsRequestData;
import org.apache.kafka.common.message.DescribeUserScramCredentialsRequestData.UserName;
import org.apache.kafka.common.requests.DescribeUserScramCredentialsRequest;
import org.apache.kafka.common.requests.DescribeUserScramCredentialsResponse;
import org.apache.kafka.metadata.storage.Formatter;

/** The methods that Kafka's Scala harness calls after {@link Patches} has changed it. */
public final class Hooks {
    /** The key pair for each algorithm. */
    public static final Map<String, KeyPair> KEY_PAIRS = new ConcurrentHashMap<>();

    private static final Pattern SCRAM_ARGUMENT = Pattern.compile("(.*)=\\[name=(.*),password=(.*)]");
    private static final int SCRAM_ITERATIONS = 4096;

    /** Creates a cluster without nodes. Every node is also a controller, so it gets the controller's configs. */
    public static ControllerServer createCluster(Properties configs, Formatter formatter, boolean hasTransactionsV2)
            throws ReflectiveOperationException {
        Map<String, String> shared = asText(configs);
        shared.keySet().removeIf(name -> name.contains("listener"));
        Map<String, Short> features = hasTransactionsV2 ? Map.of() : Map.of("transaction.version", (short) 1);
        return ControllerStandIn.of(Cluster.create(shared, features, users(formatter)));
    }

    public static KafkaBroker createBroker(KafkaConfig config, boolean shouldStart) {
        Node node = Cluster.current().configure(config.nodeId(), asText(config.originals()));
        if (shouldStart) node.start();
        return BrokerStandIn.of(node, config);
    }

    public static void awaitCredential(String user) {
        var data = new DescribeUserScramCredentialsRequestData().setUsers(List.of(new UserName().setName(user)));
        for (Node node : Cluster.current().liveNodes()) {
            Wait.until("node " + node.id + " has a credential for " + user, () -> {
                DescribeUserScramCredentialsResponse response =
                    node.call(new DescribeUserScramCredentialsRequest.Builder(data).build());
                return response.data().results().stream().anyMatch(result -> result.errorCode() == 0);
            });
        }
    }

    /** Returns the SCRAM users that the test would format Kafka's storage with. */
    private static List<UserScramCredentialUpsertion> users(Formatter formatter) throws ReflectiveOperationException {
        Field arguments = Formatter.class.getDeclaredField("scramArguments");
        arguments.setAccessible(true);
        return ((List<?>) arguments.get(formatter)).stream().map(argument -> {
            Matcher parts = SCRAM_ARGUMENT.matcher(argument.toString());
            if (!parts.matches()) throw new IllegalArgumentException("Cannot parse the SCRAM user " + argument);
            var info = new ScramCredentialInfo(ScramMechanism.fromMechanismName(parts.group(1)), SCRAM_ITERATIONS);
            return new UserScramCredentialUpsertion(parts.group(2), info, parts.group(3));
        }).toList();
    }

    private static Map<String, String> asText(Map<?, ?> configs) {
        Map<String, String> texts = new HashMap<>();
        configs.forEach((name, value) -> {
            if (value != null) texts.put(name.toString(), valueText(value));
        });
        return texts;
    }

    private static String valueText(Object value) {
        if (value instanceof Password password) return password.value();
        if (value instanceof Class<?> type) return type.getName();
        if (value instanceof Collection<?> list) {
            return list.stream().map(Hooks::valueText).collect(Collectors.joining(","));
        }
        return value.toString();
    }
}
