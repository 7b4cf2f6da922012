package adapter;

import java.time.Duration;
import java.util.function.BooleanSupplier;
import org.apache.kafka.common.errors.InterruptException;

/** Polls for a condition. */
final class Wait {
    private static final Duration LIMIT = Duration.ofSeconds(40);
    private static final long PAUSE_MS = 25;

    /** Fails the test if the condition does not become true. */
    static void until(String description, BooleanSupplier condition) {
        if (!atMost(LIMIT, condition)) throw new AssertionError("Timed out waiting until " + description + ".");
    }

    /** Returns whether the condition has become true within the limit. */
    static boolean atMost(Duration limit, BooleanSupplier condition) {
        long deadline = System.nanoTime() + limit.toNanos();
        while (!condition.getAsBoolean()) {
            if (System.nanoTime() > deadline) return false;
            pause(PAUSE_MS);
        }
        return true;
    }

    static void pause(long ms) {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException error) {
            throw new InterruptException(error);
        }
    }
}
