package adapter;

import java.io.Closeable;
import java.io.IOException;
import java.net.ServerSocket;
import java.net.Socket;

/**
 * Gives the clients of a plaintext listener a user name, which Kafka's tests do with a Java plugin. The relay
 * authenticates each connection as that user, and then copies the bytes in both directions.
 */
final class Relay implements Closeable {
    private static final int BACKLOG = 100;

    /** The port of the node's SASL listener. */
    final int targetPort = Wire.nextPort();

    private final ServerSocket server;
    private final String user;

    private interface Task {
        void run() throws IOException;
    }

    Relay(int port, String user) throws IOException {
        this.server = new ServerSocket(port, BACKLOG, Wire.LOOPBACK);
        this.user = user;
        inBackground(() -> {
            while (true) {
                Socket client = server.accept();
                inBackground(() -> serve(client));
            }
        });
    }

    @Override
    public void close() throws IOException {
        server.close();
    }

    private void serve(Socket client) throws IOException {
        try (client; Socket node = Wire.connect(targetPort)) {
            client.setTcpNoDelay(true);
            Wire.authenticate(node, user);
            inBackground(() -> copy(client, node));
            copy(node, client);
        }
    }

    private static void copy(Socket from, Socket to) throws IOException {
        try (from; to) {
            from.getInputStream().transferTo(to.getOutputStream());
        }
    }

    private static void inBackground(Task task) {
        new Thread(() -> {
            try {
                task.run();
            } catch (IOException error) {
                System.err.println("A socket of the relay has closed: " + error);
            }
        }, "adapter-relay").start();
    }
}
