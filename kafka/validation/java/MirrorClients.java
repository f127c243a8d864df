import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;

/**
 * Adds the observer of a mirror to `Clients`. Prints `copying` when the mirror has caught up with the warm-up.
 *
 * With one partition, it prints the source's end offset minus the offset that Connect has flushed as `flushed 0 LAG MS`.
 * At the end it prints each record of the source as `original 0 KEY MS TIMESTAMP`, and each of the target as `copy`.
 *
 * With several, it ends with `progress PARTITION RECORDS MS LAG`: the records that the target has gained since the start,
 * and the source's end offset minus the target's.
 */
public class MirrorClients extends Clients {
    public static void main(String[] args) throws Exception {
        configure(args[0]);
        Thread observer = thread(MirrorClients::observe);
        run(new CountDownLatch(0), command -> {});
        observer.join();
        exit();
    }

    static Void observe() throws Exception {
        try (var consumer = consumer(settings("observer"), "", List.of())) {
            // The first round waits for the task, the second for the backlog, and the third for the records since then.
            long wanted = 1;
            for (int round = 0; round < 3; round++) {
                while (Arrays.stream(endOffsets(consumer, "target")).sum() < wanted) {
                    Thread.sleep(100);
                }
                wanted = Arrays.stream(endOffsets(consumer, "topic")).sum();
            }
            OUT.println("copying");
            started.await();
            if (number("partitions") > 1) {
                watchProgress(consumer);
            } else {
                watchFlushes(consumer);
                readAll("original", load.getProperty("topic"));
                readAll("copy", load.getProperty("target"));
            }
        }
        return null;
    }

    /** Returns the end offset of each partition. `key` names the topic in `load.properties`. */
    static long[] endOffsets(KafkaConsumer<?, ?> consumer, String key) {
        var numbers = IntStream.range(0, (int) number("partitions"));
        var partitions = numbers.mapToObj(number -> new TopicPartition(load.getProperty(key), number))
                .toList();
        return partitions.stream()
                .mapToLong(consumer.endOffsets(partitions)::get)
                .toArray();
    }

    static void watchProgress(KafkaConsumer<?, ?> consumer) throws InterruptedException {
        long[] first = endOffsets(consumer, "target");
        while (!stopRequested) {
            Thread.sleep(10);
        }
        long[] target = endOffsets(consumer, "target"), source = endOffsets(consumer, "topic");
        for (int partition = 0; partition < first.length; partition++) {
            print(
                    "progress",
                    partition,
                    target[partition] - first[partition],
                    " " + (source[partition] - target[partition]));
        }
    }

    /** Stops when no record has arrived for 3 s. */
    static void readAll(String event, String topic) throws Exception {
        try (var consumer = consumer(settings("observer"), topic, List.of(0))) {
            for (long quietSince = System.currentTimeMillis(); System.currentTimeMillis() - quietSince < 3_000; ) {
                for (var record : poll(consumer)) {
                    print(event, 0, (Long) record.key(), " " + record.timestamp());
                    quietSince = System.currentTimeMillis();
                }
            }
        }
    }

    static void watchFlushes(KafkaConsumer<?, ?> consumer) throws Exception {
        // The file is a serialised Java map. Its only value is JSON.
        Path offsets = Path.of(folder, "mirror.offsets");
        Pattern offset = Pattern.compile("\\{\"offset\":(\\d+)}");
        while (!stopRequested) {
            var flushed =
                    offset.matcher(Files.exists(offsets) ? Files.readString(offsets, StandardCharsets.ISO_8859_1) : "");
            if (flushed.find()) {
                print("flushed", 0, endOffsets(consumer, "topic")[0] - Long.parseLong(flushed.group(1)), "");
            }
            Thread.sleep(500);
        }
    }
}
