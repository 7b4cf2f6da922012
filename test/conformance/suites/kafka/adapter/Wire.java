package adapter;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.SaslAuthenticateRequest;
import org.apache.kafka.common.requests.SaslAuthenticateResponse;
import org.apache.kafka.common.requests.SaslHandshakeRequest;

/** The adapter's own ports, connections and requests. */
final class Wire {
    static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    /** The password of every user that the adapter adds. */
    static final String PASSWORD = "secret";

    private static final AtomicInteger PORTS_TAKEN = new AtomicInteger();

    /** Returns the next port of this JVM's range, so that a client that a test has leaked misses the next clusters. */
    static int nextPort() {
        int index = PORTS_TAKEN.getAndIncrement() % Integer.getInteger("adapter.ports.count");
        return Integer.getInteger("adapter.ports.first") + index;
    }

    static Socket connect(int port) throws IOException {
        Socket socket = new Socket(LOOPBACK, port);
        socket.setTcpNoDelay(true);
        return socket;
    }

    static AbstractResponse exchange(Socket socket, AbstractRequest request) throws IOException {
        RequestHeader header = new RequestHeader(request.apiKey(), request.version(), "adapter", 1);
        ByteBuffer body = request.serializeWithHeader(header);
        ByteBuffer frame = ByteBuffer.allocate(Integer.BYTES + body.remaining()).putInt(body.remaining()).put(body);
        socket.getOutputStream().write(frame.array());
        DataInputStream input = new DataInputStream(socket.getInputStream());
        byte[] response = new byte[input.readInt()];
        input.readFully(response);
        return AbstractResponse.parseResponse(ByteBuffer.wrap(response), header);
    }

    /** Authenticates with SASL/PLAIN. */
    static void authenticate(Socket socket, String user) throws IOException {
        exchange(socket, new SaslHandshakeRequest(new SaslHandshakeRequestData().setMechanism("PLAIN"), (short) 1));
        var data = new SaslAuthenticateRequestData().setAuthBytes(("\0" + user + "\0" + PASSWORD).getBytes(UTF_8));
        var response = (SaslAuthenticateResponse) exchange(socket, new SaslAuthenticateRequest(data, (short) 1));
        if (response.error() != Errors.NONE) throw new IOException("Cannot authenticate as " + user + ": " + response);
    }
}
