package adapter;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.List;
import org.junit.platform.engine.DiscoverySelector;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherConfig;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs Kafka's tests with JUnit, for {@code Worker.ts}.
 *
 * <p>With class names as arguments, it prints a selector for each of their test methods. Without arguments, it runs
 * each selector on its standard input, and prints one line of JSON per case and one at the end of the method.
 */
public final class Runner implements TestExecutionListener {
    /** Why a case is disabled that only repeats another case. It has no result. */
    public static final String DUPLICATE = "repeats the case with separate controllers";

    private static final PrintStream RESULTS = System.out;
    private static volatile String selector = "";

    private long startedNanos = System.nanoTime();

    public static void main(String[] classes) throws IOException {
        System.setOut(System.err);
        // Kafka's own filter would leave out the tests that it has marked as flaky.
        Launcher launcher = LauncherFactory.create(LauncherConfig.builder()
            .enablePostDiscoveryFilterAutoRegistration(false)
            .enableTestExecutionListenerAutoRegistration(false)
            .build());
        if (classes.length == 0) runAll(launcher);
        for (String name : classes) list(launcher, name);
        // Some tests leave threads running.
        Runtime.getRuntime().halt(0);
    }

    /** Returns the selector of the method that is running. */
    static String selector() {
        return selector;
    }

    private static void list(Launcher launcher, String className) {
        TestPlan plan = launcher.discover(request(DiscoverySelectors.selectClass(className)));
        if (!plan.containsTests()) throw new IllegalArgumentException(className + " has no tests.");
        for (TestIdentifier root : plan.getRoots()) {
            for (TestIdentifier test : plan.getDescendants(root)) {
                if (test.getSource().orElse(null) instanceof MethodSource method) {
                    String parameters = method.getMethodParameterTypes().replace(" ", "");
                    RESULTS.printf("%s#%s(%s)%n", method.getClassName(), method.getMethodName(), parameters);
                }
            }
        }
    }

    private static void runAll(Launcher launcher) throws IOException {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        while ((selector = input.readLine()) != null) {
            launcher.execute(request(DiscoverySelectors.selectMethod(selector)), new Runner());
            RESULTS.println(JsonNodeFactory.instance.objectNode().put("isReusable", HostedNode.haveAllStopped()));
        }
    }

    private static LauncherDiscoveryRequest request(DiscoverySelector selected) {
        return LauncherDiscoveryRequestBuilder.request()
            .selectors(selected)
            .configurationParameter("junit.jupiter.execution.timeout.default", "150s")
            .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
            .build();
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        startedNanos = System.nanoTime();
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        if (!reason.equals(DUPLICATE)) report("broken", "JUnit skipped the case: " + reason);
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        boolean hasPassed = result.getStatus() == TestExecutionResult.Status.SUCCESSFUL;
        if (hasPassed && !test.isTest()) return;
        // A test may leave its thread interrupted.
        Thread.interrupted();
        try {
            Cluster.closeCurrent();
        } catch (RuntimeException | Error error) {
            // JUnit only logs an exception from a listener, which would leave the case without a result.
            report("broken", "Cannot stop the nodes: " + describe(error));
            return;
        }
        result.getThrowable().ifPresent(Throwable::printStackTrace);
        List<String> crashes = HostedNode.takeCrashes();
        if (!crashes.isEmpty()) report("broken", "A node failed: " + String.join(" ", crashes));
        else if (hasPassed) report("passed", "");
        else report(test.isTest() ? "failed" : "broken", result.getThrowable().map(Runner::describe).orElse(""));
    }

    private static String describe(Throwable error) {
        return error.getCause() == null ? error.toString() : error + "\nCaused by " + describe(error.getCause());
    }

    private void report(String status, String reason) {
        RESULTS.println(JsonNodeFactory.instance.objectNode()
            .put("status", status)
            .put("reason", reason)
            .put("seconds", (System.nanoTime() - startedNanos) / 1e9));
    }
}
