package kafka.security.minikdc;

import java.io.File;
import java.util.Properties;

/** Hides Kafka's Kerberos server, which all SASL tests load, so that its libraries are not needed. */
public final class MiniKdc {
    public MiniKdc(Properties configs, File directory) {
        throw new UnsupportedOperationException("chronik-effect does not support Kerberos.");
    }

    public static Properties createConfig() {
        return new Properties();
    }
}
