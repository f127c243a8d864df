import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.tools.consumer.group.ShareGroupCommand;
import org.apache.kafka.tools.consumer.group.ShareGroupCommandOptions;

/**
 * Adds a share group to `Clients`. Prints the size of each poll as `delivery 0 RECORDS MS`, and what `kafka-share-groups`
 * reports as `lag 0 LAG MS` and `start 0 OFFSET MS`.
 */
public class ShareClients extends Clients {
    public static void main(String[] args) throws Exception {
        configure(args[0]);
        CountDownLatch firstReceived = new CountDownLatch(1);
        for (int member = 0; member < number("members"); member++) {
            thread(() -> work(firstReceived));
        }
        thread(() -> describe(firstReceived));
        run(firstReceived, command -> {});
        exit();
    }

    static Void work(CountDownLatch firstReceived) throws IOException {
        Properties settings = settings("member");
        settings.put("group.id", load.get("group.id"));
        settings.put("share.acknowledgement.mode", "explicit");
        try (var member = new KafkaShareConsumer<>(settings, new LongDeserializer(), new ByteArrayDeserializer())) {
            member.subscribe(List.of(load.getProperty("topic")));
            while (!stopRequested) {
                boolean isAfterWarmUp = false;
                // Each poll requests a fetch. One that starts while a response arrives acquires records early, so wait long.
                var records = member.poll(Duration.ofMinutes(1));
                for (var record : records) {
                    firstReceived.countDown();
                    isAfterWarmUp |= record.key() >= 0;
                    member.acknowledge(record, outcome(record));
                }
                if (isAfterWarmUp) {
                    print("delivery", 0, records.count(), "");
                }
                sleepUntil(System.nanoTime() + (isAfterWarmUp ? number("process.ns") : 0));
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
        boolean isFirstDelivery = record.deliveryCount().orElseThrow() == 1;
        return isFirstDelivery && isNth("release.every", record) ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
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

    /** Runs the tool in this process, because a new process would take seconds. */
    static void printLag() {
        var output = new ByteArrayOutputStream();
        System.setOut(new PrintStream(output, true));
        ShareGroupCommand.run(new ShareGroupCommandOptions(new String[] {
            "--bootstrap-server", load.getProperty("bootstrap.servers"), "--describe", "--group", load.getProperty("group.id")
        }));
        var rows = output.toString().strip().lines().map(line -> List.of(line.split(" +"))).toList();
        Map.of("lag", "LAG", "start", "START-OFFSET").forEach((event, heading) -> {
            int column = rows.size() < 2 ? -1 : rows.get(0).indexOf(heading);
            if (column >= 0 && !rows.get(1).get(column).equals("-")) {
                print(event, 0, Long.parseLong(rows.get(1).get(column)), "");
            }
        });
    }
}
