import java.lang.reflect.Executable;
import java.util.Arrays;

/** Calls Kafka's package-private constructors and methods. */
class Reflection {
    static <T> T create(Class<T> type, Object... arguments) {
        try {
            return type.cast(find(type.getDeclaredConstructors(), type.getName(), arguments.length)
                    .newInstance(arguments));
        } catch (ReflectiveOperationException error) {
            throw new AssertionError(error);
        }
    }

    @SuppressWarnings("unchecked")
    static <T> T call(Object target, String name, Object... arguments) {
        try {
            return (T) find(target.getClass().getDeclaredMethods(), name, arguments.length)
                    .invoke(target, arguments);
        } catch (ReflectiveOperationException error) {
            throw new AssertionError(error);
        }
    }

    private static <T extends Executable> T find(T[] candidates, String name, int parameters) {
        T found = Arrays.stream(candidates)
                .filter(it -> it.getName().equals(name) && it.getParameterCount() == parameters)
                .findAny()
                .orElseThrow();
        found.setAccessible(true);
        return found;
    }
}
