package adapter;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.utils.Utils;

/** A chronik-effect node in the place of one of a test's brokers. It keeps its ports and its data across restarts. */
final class Node {
    private static final int REQUEST_TIMEOUT_MS = 20_000;

    final Cluster cluster;
    final int id;
    final File dataDirectory;
    final int peerPort = Wire.nextPort();
    /** The advertised port of each of the test's listeners. */
    final Map<String, Integer> ports = new LinkedHashMap<>();

    private final Map<Integer, Relay> relays = new HashMap<>();
    private volatile Map<String, String> configs;
    private volatile Integer adapterPort;
    private volatile boolean isDue;
    private volatile HostedNode run;
    private volatile MetadataResponse lastMetadata;

    Node(Cluster cluster, int id, File dataDirectory) {
        this.cluster = cluster;
        this.id = id;
        this.dataDirectory = dataDirectory;
    }

    /** Returns the configs as the test has chosen them. */
    Map<String, String> configs() {
        return configs;
    }

    /** Sets the configs for the next start. */
    void configure(Map<String, String> chosen) {
        configs = chosen;
    }

    int assignPort(String listener) {
        return ports.computeIfAbsent(listener, name -> Wire.nextPort());
    }

    int assignAdapterPort() {
        if (adapterPort == null) adapterPort = Wire.nextPort();
        return adapterPort;
    }

    Relay relay(int port, String user) throws IOException {
        if (!relays.containsKey(port)) relays.put(port, new Relay(port, user));
        return relays.get(port);
    }

    int port(String listener) {
        cluster.launch();
        Integer port = ports.get(listener.toUpperCase(Locale.ROOT));
        if (port == null) throw new KafkaException("Node " + id + " has no listener " + listener + ".");
        return port;
    }

    boolean hasAdapterListener() {
        return adapterPort != null;
    }

    /** Returns the port for the adapter's own requests. */
    int adapterPort() {
        return hasAdapterListener() ? adapterPort : ports.values().iterator().next();
    }

    boolean isAlive() {
        return run != null && run.isAlive();
    }

    /** Returns whether the node waits for {@link Cluster#launch}. */
    boolean isDue() {
        return isDue;
    }

    /** Starts the node. The first nodes of a cluster start together, when the test first uses one of them. */
    void start() {
        if (isAlive()) return;
        isDue = true;
        if (cluster.isFounded()) cluster.launch();
    }

    void spawn() throws IOException, ReflectiveOperationException {
        isDue = false;
        Path file = cluster.directory.resolve("node-" + id + ".properties");
        try (Writer writer = Files.newBufferedWriter(file)) {
            NodeConfigs.of(this).store(writer, null);
        }
        List<String> flags = new ArrayList<>(List.of("--config", file.toString(), "--admin-port", "off"));
        flags.addAll(cluster.flagsFor(this));
        run = new HostedNode(flags);
    }

    void awaitReady() {
        run.awaitReady();
    }

    void requestStop() {
        if (run != null) run.requestStop();
    }

    void stop() {
        cluster.launch();
        requestStop();
        if (run != null) run.awaitStop();
    }

    void dispose() throws IOException {
        stop();
        for (Relay relay : relays.values()) relay.close();
        if (!isAlive()) Utils.delete(dataDirectory);
    }

    @SuppressWarnings("unchecked")
    <T extends AbstractResponse> T call(AbstractRequest request) {
        cluster.launch();
        try (Socket socket = Wire.connect(adapterPort())) {
            socket.setSoTimeout(REQUEST_TIMEOUT_MS);
            if (hasAdapterListener()) Wire.authenticate(socket, NodeConfigs.ADAPTER);
            return (T) Wire.exchange(socket, request);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    /** Returns the node's view of the cluster. Like a broker's cache, a stopped node keeps its last view. */
    MetadataResponse metadata() {
        cluster.launch();
        if (isAlive() || lastMetadata == null) {
            lastMetadata = call(MetadataRequest.Builder.allTopics().build((short) 12));
        }
        return lastMetadata;
    }
}
