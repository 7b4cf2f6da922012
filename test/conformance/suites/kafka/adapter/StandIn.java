package adapter;

import java.util.Optional;
import org.mockito.MockMakers;
import org.mockito.Mockito;
import org.mockito.invocation.InvocationOnMock;
import scala.Option;

/**
 * Creates stand-ins for the objects in a Kafka broker's JVM. A stand-in answers the calls that it can answer from a
 * node's responses or configs, and fails the test on any other call.
 */
final class StandIn {
    /** A call of one of the stand-in's methods. */
    record Call(InvocationOnMock invocation) {
        String name() {
            return invocation.getMethod().getName();
        }

        <T> T argument(int index) {
            return invocation.getArgument(index);
        }

        Class<?> returnType() {
            return invocation.getMethod().getReturnType();
        }

        /** Returns a value that may be null in the form that the method returns: plain, or in an optional type. */
        Object optional(Object value) {
            if (returnType() == Optional.class) return Optional.ofNullable(value);
            return returnType() == Option.class ? Option.apply(value) : value;
        }

        /** Returns another stand-in, of the type that the method returns. */
        Object standIn(Answer answer) {
            return of(returnType(), answer);
        }

        Error unavailable() {
            return StandIn.unavailable(invocation.getMock() + "." + name());
        }
    }

    interface Answer {
        Object to(Call call) throws Throwable;
    }

    static <T> T of(Class<T> type, Answer answer) {
        var settings = Mockito.withSettings().stubOnly().mockMaker(MockMakers.SUBCLASS);
        return Mockito.mock(type, settings.defaultAnswer(invocation -> {
            Call call = new Call(invocation);
            if (call.name().equals("toString")) return type.getSimpleName();
            // Scala compiles the default value of a parameter to such a method.
            if (call.name().contains("$default$")) return invocation.callRealMethod();
            return answer.to(call);
        }));
    }

    /** Returns an Error, because tests catch or expect exceptions and retry after failed assertions. */
    static Error unavailable(String what) {
        return new Error("The test needs " + what + ", which the adapter cannot provide.");
    }
}
