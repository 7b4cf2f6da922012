package adapter;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;

/** One run of a node in {@code host.ts}, from its start to its shutdown. That file describes the protocol. */
final class HostedNode {
    private static final Duration STOP_LIMIT = Duration.ofSeconds(20);
    private static final Set<HostedNode> RUNNING = ConcurrentHashMap.newKeySet();
    private static final BlockingQueue<String> CRASHES = new LinkedBlockingQueue<>();

    private final Socket socket = new Socket(Wire.LOOPBACK, Integer.getInteger("adapter.host.port"));
    private volatile boolean isReady;
    private volatile boolean isStopping;
    private volatile String startFailure;

    /** Starts a node with these flags of {@code serve}. */
    HostedNode(List<String> flags) throws IOException {
        socket.getOutputStream().write((String.join("\t", flags) + "\n").getBytes(UTF_8));
        RUNNING.add(this);
        new Thread(this::listen, "adapter-node").start();
    }

    static boolean haveAllStopped() {
        return RUNNING.isEmpty();
    }

    /** Returns the reasons of the nodes that have failed after their start, and forgets them. */
    static List<String> takeCrashes() {
        List<String> reasons = new ArrayList<>();
        CRASHES.drainTo(reasons);
        return reasons;
    }

    boolean isAlive() {
        return RUNNING.contains(this);
    }

    void awaitReady() {
        Wait.until("the node is ready", () -> isReady || !isAlive());
        if (!isReady) throw new IllegalStateException("The node did not start: " + startFailure);
    }

    /** Begins a graceful shutdown. */
    synchronized void requestStop() {
        if (isStopping || !isAlive()) return;
        isStopping = true;
        try {
            socket.shutdownOutput();
        } catch (IOException error) {
            System.err.println("The node has already stopped: " + error);
        }
    }

    /** Waits for the shutdown. A node that still waits for a majority to start cannot stop. */
    void awaitStop() {
        if (!Wait.atMost(STOP_LIMIT, () -> !isAlive()) && isReady) CRASHES.add("It did not stop.");
    }

    private void listen() {
        try (var lines = new BufferedReader(new InputStreamReader(socket.getInputStream(), UTF_8))) {
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                if (line.equals("ready")) isReady = true;
                else if (isReady) CRASHES.add(line);
                else startFailure = line;
            }
        } catch (IOException error) {
            CRASHES.add("The connection to its process broke: " + error);
        } finally {
            RUNNING.remove(this);
        }
    }
}
