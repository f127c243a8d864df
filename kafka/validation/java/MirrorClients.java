import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Adds to `Clients` the source's end offset minus the offset that Connect has flushed, printed as `flushed 0 LAG MS`.
 * At the end it prints each record of the source as `original 0 KEY MS TIMESTAMP`, and each of the target as `copy`.
 */
public class MirrorClients extends Clients {
    public static void main(String[] args) throws Exception {
        configure(args[0]);
        thread(MirrorClients::watch);
        run(new CountDownLatch(0), command -> {});
        readAll("original", load.getProperty("topic"));
        readAll("copy", load.getProperty("target"));
        exit();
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

    static Void watch() throws Exception {
        var source = new TopicPartition(load.getProperty("topic"), 0);
        // The file is a serialised Java map. Its only value is JSON.
        Path offsets = Path.of(folder, "mirror.offsets");
        Pattern offset = Pattern.compile("\\{\"offset\":(\\d+)}");
        try (var consumer = new KafkaConsumer<>(settings("observer"), new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            started.await();
            while (!stopRequested) {
                var flushed = offset.matcher(Files.exists(offsets) ? Files.readString(offsets, StandardCharsets.ISO_8859_1) : "");
                if (flushed.find()) {
                    print("flushed", 0, consumer.endOffsets(List.of(source)).get(source) - Long.parseLong(flushed.group(1)), "");
                }
                Thread.sleep(500);
            }
        }
        return null;
    }
}
