import java.io.File;
import java.util.List;
import org.mockito.Mockito;

/** Passes operations to one partition of Kafka, and reads its state. Each release has a subclass. */
abstract class Broker {
    /** The leader's view of a follower. The last two fields are null before KAFKA-4485. */
    record Follower(long leo, long lastCaughtUpMs, Long lastFetchMs, Long lastFetchLeaderLeo) {}

    static final int FETCH_BYTES = 1024;

    long nowMs;

    /** Creates partition 0 of a new topic on broker {@code id}, with an empty log in {@code folder}. */
    abstract void create(String topic, File folder, int id, long lagMs) throws Exception;

    abstract void elect(int leader, int epoch, List<Integer> isr, List<Integer> replicas);

    /** Appends one record with acks=1. */
    abstract void appendAsLeader();

    /** Appends one replicated record. */
    abstract void appendAsFollower();

    /** Gives a follower the high watermark from its leader's fetch response. */
    abstract void followHighWatermark(long leaderHw) throws Exception;

    abstract void fetch(int follower, long offset);

    abstract void checkIsr();

    abstract long leo();

    abstract long hw();

    abstract boolean isInIsr(int replica);

    /** Returns null if Kafka has no state for this follower. */
    abstract Follower follower(int replica) throws Exception;

    abstract void close();

    /** Returns an object whose methods do nothing. */
    static <T> T stub(Class<T> type) {
        return Mockito.mock(type, Mockito.withSettings().stubOnly());
    }

    /** Returns a clock that shows {@link #nowMs}. Its interface differs between releases. */
    <T> T clock(Class<T> type) {
        return Mockito.mock(
                type,
                Mockito.withSettings()
                        .stubOnly()
                        .defaultAnswer(call -> call.getMethod().getName().equals("milliseconds")
                                ? nowMs
                                : Mockito.RETURNS_DEFAULTS.answer(call)));
    }
}
