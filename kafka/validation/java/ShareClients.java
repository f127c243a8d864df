import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.tools.consumer.group.ShareGroupCommand;
import org.apache.kafka.tools.consumer.group.ShareGroupCommandOptions;

/**
 * Adds a share group to `Clients`. Prints the size of each poll as `delivery 0 RECORDS MS`, and what `kafka-share-groups`
 * reports as `lag PARTITION LAG MS` and `start PARTITION OFFSET MS`.
 * At the end it prints `progress PARTITION RECORDS MS LAG`, with the records that the members have accepted or rejected.
 */
public class ShareClients extends Clients {
    /** By partition, without the warm-up. */
    static final Map<Integer, Long> processed = new ConcurrentHashMap<>();

    public static void main(String[] args) throws Exception {
        configure(args[0]);
        CountDownLatch firstReceived = new CountDownLatch(1);
        for (String times : load.getProperty("members").split(" ")) {
            String[] ns = times.split(":");
            thread(() -> work(Long.parseLong(ns[0]), Long.parseLong(ns[1]), firstReceived));
        }
        thread(() -> describe(firstReceived));
        run(firstReceived, command -> {});
        var atEnd = Map.copyOf(processed);
        column(table(), "LAG")
                .forEach(
                        (partition, lag) -> print("progress", partition, atEnd.getOrDefault(partition, 0L), " " + lag));
        exit();
    }

    /** Runs a member that needs `pollNs` for each poll, and `recordNs` more for each record. The warm-up takes no time. */
    static Void work(long pollNs, long recordNs, CountDownLatch firstReceived) throws IOException {
        Properties settings = settings("member");
        settings.put("group.id", load.get("group.id"));
        settings.put("client.id", load.get("group.id"));
        settings.put("share.acknowledgement.mode", "explicit");
        var member = new KafkaShareConsumer<>(settings, new LongDeserializer(), new ByteArrayDeserializer());
        member.subscribe(List.of(load.getProperty("topic")));
        while (!stopRequested) {
            // Each poll requests a fetch. One that starts while a response arrives acquires records early, so wait
            // long.
            var records = member.poll(Duration.ofMinutes(1));
            boolean isAfterWarmUp = false;
            for (var record : records) {
                firstReceived.countDown();
                isAfterWarmUp |= record.key() >= 0;
            }
            if (isAfterWarmUp) {
                print("delivery", 0, records.count(), "");
                sleepUntil(System.nanoTime() + pollNs + recordNs * records.count());
            }
            for (var record : records) {
                member.acknowledge(record, outcome(record));
                if (record.key() >= 0 && outcome(record) != AcknowledgeType.RELEASE) {
                    processed.merge(record.partition(), 1L, Long::sum);
                }
            }
            // Otherwise the next poll sends the acknowledgements.
            if (number("fetch.interval.ns") > 0) {
                member.commitSync();
                sleepUntil(System.nanoTime() + (isAfterWarmUp ? number("fetch.interval.ns") : 0));
            }
        }
        return null;
    }

    static AcknowledgeType outcome(ConsumerRecord<Long, ?> record) {
        if (isNth("reject.every", record)) {
            return AcknowledgeType.REJECT;
        }
        boolean mayFail = record.deliveryCount().orElseThrow() <= number("release.times");
        return mayFail && isNth("release.every", record) ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
    }

    static boolean isNth(String every, ConsumerRecord<Long, ?> record) {
        return number(every) > 0 && record.key() >= 0 && (record.key() + 1) % number(every) == 0;
    }

    static Void describe(CountDownLatch firstReceived) throws InterruptedException {
        firstReceived.await();
        // The first call loads the tool's classes.
        printLag();
        started.await();
        for (long next = System.nanoTime(); !stopRequested; printLag()) {
            sleepUntil(next += number("describe.interval.ns"));
        }
        return null;
    }

    static void printLag() {
        var table = table();
        column(table, "LAG").forEach((partition, lag) -> print("lag", partition, lag, ""));
        column(table, "START-OFFSET").forEach((partition, offset) -> print("start", partition, offset, ""));
    }

    /** Runs the tool in this process, because a new process would take seconds. Returns the words of each line. */
    static synchronized List<List<String>> table() {
        var output = new ByteArrayOutputStream();
        System.setOut(new PrintStream(output, true));
        ShareGroupCommand.run(new ShareGroupCommandOptions(new String[] {
            "--bootstrap-server",
            load.getProperty("bootstrap.servers"),
            "--describe",
            "--group",
            load.getProperty("group.id")
        }));
        return output.toString()
                .strip()
                .lines()
                .map(line -> List.of(line.split(" +")))
                .toList();
    }

    /** Returns the known values of a column, by partition. */
    static Map<Integer, Long> column(List<List<String>> table, String heading) {
        Map<Integer, Long> values = new TreeMap<>();
        int column = table.isEmpty() ? -1 : table.get(0).indexOf(heading);
        table.stream()
                .skip(1)
                .filter(row -> column >= 0 && !row.get(column).equals("-"))
                .forEach(row -> values.put(
                        Integer.valueOf(row.get(table.get(0).indexOf("PARTITION"))), Long.valueOf(row.get(column))));
        return values;
    }
}
