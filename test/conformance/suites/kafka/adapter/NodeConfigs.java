package adapter;

import java.io.File;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.regex.Pattern;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;

/** Every change to the broker configs that a test has chosen. Configs that are not named here reach the node as is. */
final class NodeConfigs {
    /** The name of the adapter's own listener and super user, on a node that restricts its clients. */
    static final String ADAPTER = "adapter";
    static final String AUTHORIZER = "authorizer.class.name";

    private static final String PRINCIPAL_BUILDER = "principal.builder.class";
    private static final String JAAS_FILE = "java.security.auth.login.config";
    /** The tests rely on Kafka's replication factor and leader balancing. A session must outlast a busy moment. */
    private static final Map<String, String> DEFAULTS = Map.of(
        "default.replication.factor", "1",
        "leader.imbalance.check.interval.seconds", "300",
        "broker.session.timeout.ms", "6000");
    /** These configs describe Kafka's controllers, directories and connections between brokers. */
    private static final Pattern REMOVED = Pattern.compile(String.join("|",
        "process.roles", "broker.id", "controller.quorum\\..*", "controller.listener.names",
        "listener.name.controller\\..*", "early.start.listeners", "log.dir", "metadata.log.dir",
        "inter.broker.listener.name", "security.inter.broker.protocol", "ssl.endpoint.identification.algorithm"));

    private final Node node;
    private final Map<String, String> configs;
    private final List<String> listeners = new ArrayList<>();
    private final List<String> advertised = new ArrayList<>();
    private final List<String> protocols = new ArrayList<>();

    private NodeConfigs(Node node) {
        this.node = node;
        this.configs = new HashMap<>(DEFAULTS);
    }

    /** Returns the node's config file, and assigns the ports of its listeners. */
    static Properties of(Node node) throws IOException, ReflectiveOperationException {
        return new NodeConfigs(node).translate();
    }

    private Properties translate() throws IOException, ReflectiveOperationException {
        // These tests need several requests to fit into one assignment interval.
        if (Runner.selector().contains("MigrationTest#testOnlineMigrationWith")) {
            configs.put("group.consumer.assignment.interval.ms", "8000");
        }
        configs.putAll(node.configs());
        replacePlugins();
        addListeners(configs.remove(PRINCIPAL_BUILDER));
        addAdapterListener();
        configs.keySet().removeIf(REMOVED.asMatchPredicate());
        configs.put("listeners", String.join(",", listeners));
        configs.put("advertised.listeners", String.join(",", advertised));
        configs.put("listener.security.protocol.map", String.join(",", protocols));
        configs.put("node.id", String.valueOf(node.id));
        configs.put("log.dirs", node.dataDirectory.getPath());
        Properties file = new Properties();
        file.putAll(configs);
        return file;
    }

    /** Replaces the Java plugins that have an equivalent in configs. */
    private void replacePlugins() {
        String authorizer = configs.getOrDefault(AUTHORIZER, "");
        String builder = configs.getOrDefault(PRINCIPAL_BUILDER, "");
        if (authorizer.endsWith("TestableStandardAuthorizer")) configs.put(AUTHORIZER, "standard");
        // The tests of invalid credentials check only authentication.
        if (authorizer.endsWith("CredentialsTest$TestStandardAuthorizer")) {
            configs.remove(AUTHORIZER);
            configs.remove(PRINCIPAL_BUILDER);
        }
        if (builder.endsWith("DefaultKafkaPrincipalBuilder")) configs.remove(PRINCIPAL_BUILDER);
        if (builder.startsWith("kafka.api.SslAdminIntegrationTest$")) {
            mapCertificates("RULE:^.*O=A client,CN=client$/client/,RULE:^.+$/ANONYMOUS/");
        }
        if (builder.startsWith("kafka.api.SslEndToEndAuthorizationTest$")) {
            mapCertificates("RULE:^OU=n[0-9]+,(.*)$/$1/,DEFAULT");
        }
    }

    /** Gives certificates the names that the test's principal builder would give them. */
    private void mapCertificates(String clientRules) {
        configs.remove(PRINCIPAL_BUILDER);
        configs.put("ssl.principal.mapping.rules",
            "RULE:^O=A server,CN=.*$/server/,RULE:^.*O=A client,CN=super-user$/server/," + clientRules);
    }

    private void addListeners(String principalBuilder) throws IOException, ReflectiveOperationException {
        List<String> controllers = List.of(configs.getOrDefault("controller.listener.names", "CONTROLLER").split(","));
        for (String listener : configs.get("listeners").split(",")) {
            String name = listener.split("://")[0].trim().toUpperCase(Locale.ROOT);
            if (controllers.contains(name)) continue;
            int port = node.assignPort(name);
            String protocol = protocolOf(name);
            if (principalBuilder == null) {
                addListener(name, protocol, port, port);
                String jaasFile = System.getProperty(JAAS_FILE);
                boolean hasJaasFile = jaasFile != null && new File(jaasFile).exists();
                if (protocol.startsWith("SASL") && hasJaasFile) configs.put(JAAS_FILE, jaasFile);
            } else {
                if (!protocol.equals("PLAINTEXT")) throw StandIn.unavailable(principalBuilder);
                String user = userOf(principalBuilder, name);
                addPlainListener(name, user, node.relay(port, user).targetPort, port);
            }
        }
    }

    private void addAdapterListener() {
        boolean hasAuthorizer = !configs.getOrDefault(AUTHORIZER, "").isEmpty();
        boolean limitsConnections = configs.keySet().stream().anyMatch(name -> name.startsWith("max.connection"));
        boolean isPlaintext = protocols.stream().allMatch(entry -> entry.endsWith(":PLAINTEXT"));
        if (isPlaintext && !hasAuthorizer && !limitsConnections) return;
        int port = node.assignAdapterPort();
        addPlainListener(ADAPTER.toUpperCase(Locale.ROOT), ADAPTER, port, port);
        if (hasAuthorizer) configs.merge("super.users", "User:" + ADAPTER, (users, added) -> users + ";" + added);
    }

    private void addPlainListener(String name, String user, int boundPort, int advertisedPort) {
        String prefix = "listener.name." + name.toLowerCase(Locale.ROOT);
        configs.put(prefix + ".sasl.enabled.mechanisms", "PLAIN");
        configs.put(prefix + ".plain.sasl.jaas.config", plainLogin(Map.of("user_" + user, Wire.PASSWORD)));
        addListener(name, "SASL_PLAINTEXT", boundPort, advertisedPort);
    }

    private void addListener(String name, String protocol, int boundPort, int advertisedPort) {
        listeners.add(name + "://127.0.0.1:" + boundPort);
        advertised.add(name + "://localhost:" + advertisedPort);
        protocols.add(name + ":" + protocol);
    }

    private String protocolOf(String listener) {
        for (String entry : configs.getOrDefault("listener.security.protocol.map", "").split(",")) {
            String[] parts = entry.split(":");
            if (parts[0].trim().equalsIgnoreCase(listener)) return parts[1].trim();
        }
        return listener;
    }

    /** Asks the test's principal builder which user the clients of a plaintext listener are. */
    private static String userOf(String principalBuilder, String listener) throws ReflectiveOperationException {
        var constructor = Class.forName(principalBuilder).getDeclaredConstructor();
        constructor.setAccessible(true);
        var builder = (KafkaPrincipalBuilder) constructor.newInstance();
        return builder.build(new PlaintextAuthenticationContext(Wire.LOOPBACK, listener)).getName();
    }

    /** Returns a JAAS config for SASL/PLAIN. */
    static String plainLogin(Map<String, String> options) {
        StringBuilder text = new StringBuilder("org.apache.kafka.common.security.plain.PlainLoginModule required");
        options.forEach((name, value) -> text.append(" %s=\"%s\"".formatted(name, value)));
        return text + ";";
    }
}
