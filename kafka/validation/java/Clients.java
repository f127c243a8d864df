import java.io.FileReader;
import java.io.IOException;
import java.io.PrintStream;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * Writes to the partitions of a topic in turn, and reads them. Works with clients from Kafka 0.10 on.
 * Prints `ready` when each partition has acknowledged a record. The scenario starts with the first byte on standard
 * input, and ends with the input. Prints each record as `ack`, `failed` or `read`, followed by `PARTITION NUMBER MS`.
 * `first` marks the first record after the warm-up, and `kept` each record that a new consumer finds at the end.
 * `copy` marks each record in a mirror's target. Lines about consumed records end with the record's timestamp.
 *
 * The argument is the folder with `load.properties`, `producer.properties` and `consumer.properties`.
 */
public class Clients {
    static final PrintStream OUT = System.out;
    /** The warm-up has single records, and no longer pause than this. */
    static final long WARM_UP_GAP_NS = 100_000_000;
    static final CountDownLatch started = new CountDownLatch(1);
    static volatile boolean startRequested, stopRequested;
    /** The number of the scenario's first record. Earlier ones warm up the brokers. */
    static volatile long firstNumber = Long.MAX_VALUE;
    static String folder;
    static Properties load;

    public static void main(String[] args) throws Exception {
        configure(args[0]);
        run(new CountDownLatch(0));
    }

    static void configure(String path) throws IOException {
        folder = path;
        load = settings("load");
    }

    static void run(CountDownLatch othersReady) throws Exception {
        CountDownLatch acknowledged = new CountDownLatch((int) number("partitions"));
        Thread reader = thread(() -> read("read", "topic"));
        thread(() -> {
            acknowledged.await();
            othersReady.await();
            OUT.println("ready");
            while (System.in.read() >= 0) {
                startRequested = true;
            }
            return stopRequested = true;
        });
        thread(() -> write(acknowledged)).join();
        reader.join();
        // A record that was read can still be lost afterwards.
        read("kept", "topic");
        if (load.containsKey("target")) {
            read("copy", "target");
        }
        OUT.println("done");
        System.exit(0);
    }

    static Void write(CountDownLatch acknowledged) throws IOException {
        byte[] padding = new byte[(int) number("record.bytes")];
        Set<Integer> acknowledgedPartitions = Collections.synchronizedSet(new HashSet<>());
        try (var producer = new KafkaProducer<>(settings("producer"), new LongSerializer(), new ByteArraySerializer())) {
            long next = System.nanoTime(), start = 0;
            Random random = new Random();
            for (long number = 0; !stopRequested; number++) {
                if (startRequested && number < firstNumber) {
                    firstNumber = number;
                    print("first", 0, number, "");
                    start = next;
                    random.setSeed(Long.parseUnsignedLong(load.getProperty("seed")));
                    next += number("first.ns");
                    started.countDown();
                }
                sleepUntil(next);
                long timestamp = System.currentTimeMillis();
                if (number >= firstNumber) {
                    if (next - start >= number("until.ns")) {
                        break;
                    }
                    long gainedNs = (next - start) / 1_000_000 * number("clock.drift.ppm");
                    timestamp += Math.floorDiv(number("clock.offset.ns") + gainedNs, 1_000_000);
                }
                int partition = (int) (number % number("partitions"));
                long id = number;
                var record = new ProducerRecord<>(load.getProperty("topic"), partition, timestamp, id, padding);
                producer.send(record, (metadata, error) -> {
                    print(error == null ? "ack" : "failed", partition, id, error == null ? "" : " " + error);
                    if (error == null && acknowledgedPartitions.add(partition)) {
                        acknowledged.countDown();
                    }
                });
                if (number < firstNumber || (number - firstNumber + 1) % number("records") == 0) {
                    if (Boolean.parseBoolean(load.getProperty("flush"))) {
                        producer.flush();
                    }
                    next += Math.min(gapNs(random), number < firstNumber ? WARM_UP_GAP_NS : Long.MAX_VALUE);
                }
            }
        }
        return null;
    }

    /** The time until the next arrival: constant, or exponentially distributed for Poisson arrivals. */
    static long gapNs(Random random) {
        double factor = Boolean.parseBoolean(load.getProperty("poisson")) ? random.nextExponential() : 1;
        return Math.round(factor * number("interval.ns"));
    }

    /** Reads the topic that the property `topicKey` names. */
    static Void read(String event, String topicKey) throws Exception {
        try (var consumer = new KafkaConsumer<>(settings("consumer"), new LongDeserializer(), new ByteArrayDeserializer())) {
            var partitions = IntStream.range(0, (int) number("partitions"));
            consumer.assign(partitions.mapToObj(id -> new TopicPartition(load.getProperty(topicKey), id)).toList());
            consumer.seekToBeginning(consumer.assignment());
            long quietSince = System.currentTimeMillis();
            // Stop once the producer has stopped and no record has arrived for 3 s.
            while (!stopRequested || System.currentTimeMillis() - quietSince < 3_000) {
                for (var record : poll(consumer)) {
                    print(event, record.partition(), (Long) record.key(), " " + record.timestamp());
                    quietSince = System.currentTimeMillis();
                }
            }
        }
        return null;
    }

    /** Kafka 2.0 added `poll(Duration)`, and 4.0 removed `poll(long)`. */
    static ConsumerRecords<?, ?> poll(Consumer<?, ?> consumer) throws Exception {
        try {
            return (ConsumerRecords<?, ?>) Consumer.class.getMethod("poll", Duration.class).invoke(consumer, Duration.ofMillis(200));
        } catch (NoSuchMethodException old) {
            return (ConsumerRecords<?, ?>) Consumer.class.getMethod("poll", long.class).invoke(consumer, 200L);
        }
    }

    static synchronized void print(String event, int partition, long number, String rest) {
        OUT.println(event + " " + partition + " " + number + " " + System.currentTimeMillis() + rest);
    }

    static void sleepUntil(long nanos) {
        while (nanos - System.nanoTime() > 0) {
            LockSupport.parkNanos(nanos - System.nanoTime());
        }
    }

    /** Starts a thread. Its failure ends the program. */
    static Thread thread(Callable<?> work) {
        Thread thread = new Thread(() -> {
            try {
                work.call();
            } catch (Throwable error) {
                error.printStackTrace();
                System.exit(1);
            }
        });
        thread.start();
        return thread;
    }

    static long number(String name) {
        return Long.parseLong(load.getProperty(name));
    }

    static Properties settings(String name) throws IOException {
        Properties settings = new Properties();
        try (FileReader file = new FileReader(folder + "/" + name + ".properties")) {
            settings.load(file);
        }
        return settings;
    }
}
