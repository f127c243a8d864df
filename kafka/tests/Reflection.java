package isrlab;

import java.lang.reflect.Method;
import org.junit.platform.commons.support.ReflectionSupport;

/** Reaches the private helpers of Kafka's released tests, so that we need no copy of them. */
public final class Reflection {
    private Reflection() {}

    @SuppressWarnings("unchecked")
    public static <T> T field(Object target, String name) throws Exception {
        var field = target.getClass().getDeclaredField(name);
        return (T) ReflectionSupport.tryToReadFieldValue(field, target).get();
    }

    /** Calls a method. The number of arguments and the type of the first one choose among overloads. */
    public static Object call(Object target, String name, Object... args) {
        for (Method method : target.getClass().getDeclaredMethods()) {
            if (method.getName().equals(name) && accepts(method, args)) {
                return ReflectionSupport.invokeMethod(method, target, args);
            }
        }
        throw new IllegalArgumentException(target.getClass().getName() + " has no matching method " + name);
    }

    private static boolean accepts(Method method, Object[] args) {
        Class<?>[] types = method.getParameterTypes();
        if (types.length != args.length) return false;
        return types.length == 0 || types[0].isPrimitive() || types[0].isInstance(args[0]);
    }
}
