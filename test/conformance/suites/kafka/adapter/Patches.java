package adapter;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.ByteArrayInputStream;
import java.util.HashSet;
import java.util.Set;
import javassist.CannotCompileException;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.CtMethod;
import javassist.NotFoundException;
import javassist.expr.ExprEditor;
import javassist.expr.MethodCall;

/**
 * Every change to the bytecode of Kafka's tests. It fails if something that it changes no longer exists.
 *
 * <p>The arguments are the folder for the changed classes, and a reserved port on which nothing listens.
 */
public final class Patches {
    private static final Set<CtClass> CHANGED = new HashSet<>();

    private interface Edit {
        void apply(CtMethod method) throws CannotCompileException;
    }

    public static void main(String[] arguments) throws Exception {
        startOurNodes();
        waitOverTheWire();
        removeChecksOfKafkaItself();
        replaceUnreachableAddresses(Integer.parseInt(arguments[1]));
        waitForInternalTopic();
        // Generating RSA keys is most of the work of a TLS test, so the certificates of a JVM share one key pair.
        edit("org.apache.kafka.test.TestSslUtils", "generateKeyPair", method -> {
            method.insertBefore("if (adapter.Hooks.KEY_PAIRS.containsKey($1)) "
                + "return (java.security.KeyPair) adapter.Hooks.KEY_PAIRS.get($1);");
            method.insertAfter("adapter.Hooks.KEY_PAIRS.put($1, $_);");
        });
        for (CtClass changed : CHANGED) changed.writeFile(arguments[0]);
    }

    /** Makes the harness of the Scala tests start chronik-effect. {@link ClusterStandIn} serves the other tests. */
    private static void startOurNodes() throws Exception {
        edit("kafka.server.QuorumTestHarness", "newKRaftQuorum", method -> {
            // The other overload calls this one.
            if (!method.getSignature().contains("Properties")) return;
            method.setBody("""
                {
                    java.util.Properties configs = (java.util.Properties) kraftControllerConfigs($1).head();
                    configs.putAll($2);
                    org.apache.kafka.metadata.storage.Formatter formatter =
                        new org.apache.kafka.metadata.storage.Formatter();
                    addFormatterSettings(formatter);
                    kafka.server.ControllerServer controller = adapter.Hooks.createCluster(
                        configs, formatter, kafka.utils.TestInfoUtils.isTransactionV2Enabled($1));
                    return new kafka.server.KRaftQuorumImplementation(
                        controller, null, null, null, controller.clusterId(), this, faultHandler());
                }""");
        });
        String quorum = "kafka.server.KRaftQuorumImplementation";
        replace(quorum, "createBroker", "return adapter.Hooks.createBroker($1, $3);");
        replace(quorum, "shutdown", "adapter.Cluster.closeCurrent();");
        String harness = "kafka.integration.KafkaServerTestHarness";
        edit(harness, "createBrokers", method -> method.insertAfter("adapter.Cluster.current().launch();"));
        edit(harness, "tearDown", method -> method.insertBefore("adapter.Cluster.closeCurrent();"));
    }

    /** Replaces waits for the state of a broker's objects with waits for its responses. */
    private static void waitOverTheWire() throws Exception {
        String utilities = "kafka.utils.TestUtils$";
        replace(utilities, "ensureConsistentKRaftMetadata", "adapter.Cluster.current().awaitSameMetadata();");
        replace(utilities, "verifyTopicDeletion", "adapter.Cluster.current().awaitDeletion($1);");
        replace("kafka.integration.KafkaServerTestHarness", "waitForUserScramCredentialToAppearOnAllBrokers",
            "adapter.Hooks.awaitCredential($1);");
    }

    /** Removes steps that concern Kafka's threads, metrics, state topic and features, and not a test's subject. */
    private static void removeChecksOfKafkaItself() throws Exception {
        // These four methods look for leaked threads.
        replace("org.apache.kafka.common.test.junit.ClusterTestExtensions", "beforeEach", "");
        replace("org.apache.kafka.common.test.junit.ClusterTestExtensions", "afterEach", "");
        replace("kafka.server.QuorumTestHarness", "verifyNoUnexpectedThreads", "");
        replace("kafka.server.QuorumTestHarness$", "verifyNoUnexpectedThreads", "");
        replace("kafka.api.EndToEndAuthorizationTest", "confirmReauthenticationMetrics", "");
        String shareConsumer = "org.apache.kafka.clients.consumer.ShareConsumerTest";
        replace(shareConsumer, "verifyYammerMetricCount", "");
        replace(shareConsumer, "verifyShareGroupStateTopicRecordsProduced", "");
        replace("kafka.api.PlaintextAdminIntegrationTest", "disableEligibleLeaderReplicas", "");
        // Some cases try every API. The keys 83 to 89 are for the share coordinator and for streams groups.
        edit("kafka.api.AuthorizerIntegrationTest", "sendRequestAndVerifyResponseError",
            method -> method.insertBefore("if ($1.apiKey().id >= 83 && $1.apiKey().id <= 89) return null;"));
    }

    /** Keeps the tests of failed connections away from other hosts, and from ports that another program may use. */
    private static void replaceUnreachableAddresses(int closedPort) throws Exception {
        replace("kafka.utils.TestUtils$", "IncorrectBrokerPort", "return " + closedPort + ";");
        replaceString("kafka.api.PlaintextAdminIntegrationTest$$anon$1", "10.200.20.100", "127.0.0.2");
        String clients = "org.apache.kafka.clients.";
        String closed = "localhost:" + closedPort;
        replaceString(clients + "admin.AdminFenceProducersTest", "localhost:225", closed);
        replaceString(clients + "consumer.PlaintextConsumerTest", "localhost:12345", closed);
        replaceString(clients + "producer.ProducerFailureHandlingTest", "localhost:8686,localhost:4242", closed);
    }

    /** Corrects a test that creates a topic and then waits for its deletion, which passes only if it wins a race. */
    private static void waitForInternalTopic() throws Exception {
        edit("org.apache.kafka.clients.producer.ProducerFailureHandlingTest", "testCannotSendToInternalTopic",
            method -> method.instrument(new ExprEditor() {
                @Override
                public void edit(MethodCall call) throws CannotCompileException {
                    if (call.getMethodName().equals("waitTopicDeletion")) call.replace("$0.waitTopicCreation($1, 1);");
                }
            }));
    }

    private static void replaceString(String className, String from, String to) throws Exception {
        CtClass type = ClassPool.getDefault().get(className);
        String bytes = new String(type.toBytecode(), ISO_8859_1);
        if (!bytes.contains(constant(from))) throw new NotFoundException(from + " in " + className);
        type.defrost();
        byte[] changed = bytes.replace(constant(from), constant(to)).getBytes(ISO_8859_1);
        CHANGED.add(ClassPool.getDefault().makeClass(new ByteArrayInputStream(changed)));
    }

    /** Returns a short ASCII string as a class file stores it: the tag 1, two bytes of length, and the text. */
    private static String constant(String text) {
        return "\1\0" + (char) text.length() + text;
    }

    private static void replace(String className, String methodName, String body) throws Exception {
        edit(className, methodName, method -> method.setBody("{" + body + "}"));
    }

    private static void edit(String className, String methodName, Edit edit) throws Exception {
        CtClass type = ClassPool.getDefault().get(className);
        CtMethod[] overloads = type.getDeclaredMethods(methodName);
        if (overloads.length == 0) throw new NotFoundException(className + "." + methodName);
        for (CtMethod method : overloads) edit.apply(method);
        CHANGED.add(type);
    }
}
