import java.util.*;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.server.util.timer.Timer;
import org.apache.kafka.server.util.timer.TimerTask;
import org.apache.kafka.server.util.timer.TimerTaskEntry;
import org.mockito.Mockito;

/** The fake time and timer of one leader. Tasks with the same deadline run in the order in which they were added. */
class Clock implements Timer {
    private record Entry(long deadlineMs, long number, TimerTask task) {}

    private final Queue<Entry> tasks =
            new PriorityQueue<>(Comparator.comparingLong(Entry::deadlineMs).thenComparingLong(Entry::number));
    private long added;
    private long nowMs;

    /** Kafka calls only methods that return milliseconds. */
    final Time time = Mockito.mock(Time.class, Mockito.withSettings().stubOnly().defaultAnswer(call -> nowMs));

    @Override
    public void add(TimerTask task) {
        new TimerTaskEntry(task, nowMs + task.delayMs); // A task without an entry counts as cancelled.
        tasks.add(new Entry(nowMs + task.delayMs, added++, task));
    }

    @Override
    public boolean advanceClock(long ms) {
        nowMs += ms;
        boolean hasRun = false;
        while (!tasks.isEmpty() && tasks.peek().deadlineMs <= nowMs) {
            TimerTask task = tasks.remove().task;
            if (!task.isCancelled()) {
                task.run();
                hasRun = true;
            }
        }
        return hasRun;
    }

    @Override
    public int size() {
        return tasks.size();
    }

    @Override
    public void close() {}
}
