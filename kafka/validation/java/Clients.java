import java.io.BufferedReader;
import java.io.FileReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RecordTooLargeException;
import org.apache.kafka.common.serialization.*;

/**
 * Runs all producers and consumers of a scenario. Works with clients from Kafka 0.10 on.
 * Prints `ready` when each producer has an acknowledgement from each of its partitions. The scenario starts with the
 * line `start` on standard input, and ends with the input.
 *
 * Prints each record as `sent`, `ack`, `failed` or `read`, followed by `PARTITION KEY MS`. Partitions are numbered across
 * all topics. `ack` ends with the offset, `failed` with the error, and `read` with the consumer's index and the offset.
 * A key is the producer's index times 2^40, plus the number of the record. Keys of the warm-up and of stored records are negative.
 * `first 0 COUNT MS` gives the number of records with which the first producer warmed up.
 *
 * The argument is the folder with `load.properties`, and a file for each client, such as `producer-0.properties`.
 */
public class Clients {
    static final PrintStream OUT = System.out;
    static final CountDownLatch started = new CountDownLatch(1);
    /** The bytes of a record in a log besides its value: the key, its header, and its share of a batch's header. */
    static final int RECORD_OVERHEAD = 21;

    static volatile boolean stopRequested;
    static volatile long startNs;
    static String folder;
    static Properties load;

    public static void main(String[] args) throws Exception {
        configure(args[0]);
        run(new CountDownLatch(0), command -> {});
        exit();
    }

    static void configure(String path) throws IOException {
        folder = path;
        load = settings("load");
    }

    /** Returns when standard input ends. Passes the words of each line after `start` to `commands`. */
    static void run(CountDownLatch othersReady, java.util.function.Consumer<String[]> commands) throws Exception {
        store();
        for (int index = 0; index < number("consumers"); index++) {
            int consumer = index;
            thread(() -> read(consumer));
        }
        List<Writer> writers = new ArrayList<>();
        for (int index = 0; index < number("producers"); index++) {
            Writer writer = new Writer(index);
            writers.add(writer);
            thread(writer);
        }
        for (Writer writer : writers) {
            writer.ready.await();
        }
        othersReady.await();
        OUT.println("ready");
        var input = new BufferedReader(new InputStreamReader(System.in));
        input.readLine();
        startNs = System.nanoTime();
        started.countDown();
        input.lines().forEach(line -> commands.accept(line.split(" ")));
        stopRequested = true;
    }

    /** Writes the records that the topics have at the start. */
    static void store() throws Exception {
        var words = new StringTokenizer(load.getProperty("stored"));
        if (!words.hasMoreTokens()) {
            return;
        }
        Map<String, Object> settings =
                Map.of("bootstrap.servers", load.get("bootstrap.servers"), "acks", "all", "retries", "100");
        try (var producer = new KafkaProducer<>(settings, new LongSerializer(), new ByteArraySerializer())) {
            while (words.hasMoreTokens()) {
                String topic = words.nextToken();
                int partition = Integer.parseInt(words.nextToken()), records = Integer.parseInt(words.nextToken());
                var record = new ProducerRecord<>(
                        topic, partition, -Long.MAX_VALUE, padding(Long.parseLong(words.nextToken())));
                // A new partition can refuse the first request, which would disorder the later ones.
                producer.send(record).get();
                for (var response : Stream.generate(() -> producer.send(record))
                        .limit(records - 1)
                        .toList()) {
                    response.get();
                }
            }
        }
    }

    /** Returns the value of a record that has about this size in a log. */
    static byte[] padding(long recordBytes) {
        return new byte[(int) Math.max(0, recordBytes - RECORD_OVERHEAD)];
    }

    /** Ends the program. Records without an outcome stay pending, as in a simulation. */
    static void exit() {
        OUT.println("done");
        Runtime.getRuntime().halt(0);
    }

    /** A client's file. It has Kafka's settings, and ours, whose names start with `isrlab.`. */
    static class Client {
        final Properties kafka, own = new Properties();
        final String topic;
        /** The numbers of its partitions within the topic. */
        final List<Integer> partitions;

        Client(String name) throws IOException {
            kafka = settings(name);
            for (String key : kafka.stringPropertyNames()) {
                if (key.startsWith("isrlab.")) {
                    own.put(key.substring("isrlab.".length()), kafka.remove(key));
                }
            }
            topic = own.getProperty("topic");
            partitions = Arrays.stream(own.getProperty("partitions").split(" "))
                    .map(Integer::valueOf)
                    .toList();
        }

        long value(String name) {
            return Long.parseLong(own.getProperty(name));
        }

        void report(String event, int partition, long key, String rest) {
            print(event, (int) value("first.partition") + partition, key, rest);
        }
    }

    static class Writer extends Client implements Callable<Void> {
        final long firstKey;
        final CountDownLatch ready = new CountDownLatch(partitions.size());
        final Set<Integer> acknowledged = Collections.synchronizedSet(new HashSet<>());
        final byte[] padding = padding(value("record.bytes"));
        final KafkaProducer<Long, byte[]> producer =
                new KafkaProducer<>(kafka, new LongSerializer(), new ByteArraySerializer());

        Writer(int index) throws IOException {
            super("producer-" + index);
            firstKey = (long) index << 40;
        }

        @Override
        public Void call() throws InterruptedException {
            warmUp();
            long key = firstKey;
            // Each arrival is a time in nanoseconds, a partition and a number of records.
            for (var words = new StringTokenizer(own.getProperty("arrivals"));
                    words.hasMoreTokens() && !stopRequested; ) {
                long atNs = Long.parseLong(words.nextToken());
                int partition = Integer.parseInt(words.nextToken()), records = Integer.parseInt(words.nextToken());
                sleepUntil(startNs + atNs);
                long skewNs = value("clock.offset.ns") + atNs / 1_000_000 * value("clock.drift.ppm");
                for (int record = 0; record < records; record++) {
                    send(partition, key++, Math.floorDiv(skewNs, 1_000_000));
                }
                endArrival();
            }
            return null;
        }

        void warmUp() throws InterruptedException {
            int count = 0;
            do {
                send(partitions.get(count % partitions.size()), -(firstKey + ++count), 0);
                endArrival();
            } while (!started.await(value("warm.up.gap.ns"), TimeUnit.NANOSECONDS));
            if (firstKey == 0) {
                print("first", 0, count, "");
            }
        }

        void endArrival() {
            if (Boolean.parseBoolean(own.getProperty("flush"))) {
                producer.flush();
            }
        }

        void send(int partition, long key, long skewMs) {
            Callback callback = (metadata, error) -> {
                report(
                        error == null ? "ack" : "failed",
                        partition,
                        key,
                        " " + (error == null ? metadata.offset() : error));
                // A size limit refuses the records of the warm-up too.
                if ((error == null || error instanceof RecordTooLargeException) && acknowledged.add(partition)) {
                    ready.countDown();
                }
            };
            report("sent", partition, key, "");
            try {
                producer.send(
                        new ProducerRecord<>(topic, partition, System.currentTimeMillis() + skewMs, key, padding),
                        callback);
            } catch (KafkaException error) {
                callback.onCompletion(null, error);
            }
        }
    }

    static Void read(int index) throws Exception {
        Client client = new Client("consumer-" + index);
        var consumer = consumer(client.kafka, client.topic, client.partitions);
        if (client.own.containsKey("start.ns")) {
            started.await();
            sleepUntil(startNs + client.value("start.ns"));
        }
        while (!stopRequested) {
            for (var record : poll(consumer)) {
                client.report("read", record.partition(), (Long) record.key(), " " + index + " " + record.offset());
            }
        }
        return null;
    }

    /** Returns a consumer that reads these partitions from offset 0. */
    static KafkaConsumer<Long, byte[]> consumer(Properties settings, String topic, List<Integer> partitions) {
        var consumer = new KafkaConsumer<>(settings, new LongDeserializer(), new ByteArrayDeserializer());
        consumer.assign(partitions.stream()
                .map(number -> new TopicPartition(topic, number))
                .toList());
        consumer.assignment().forEach(partition -> consumer.seek(partition, 0));
        return consumer;
    }

    /** Kafka 2.0 added `poll(Duration)`, and 4.0 removed `poll(long)`. */
    static ConsumerRecords<?, ?> poll(Consumer<?, ?> consumer) throws Exception {
        try {
            return (ConsumerRecords<?, ?>)
                    Consumer.class.getMethod("poll", Duration.class).invoke(consumer, Duration.ofMillis(200));
        } catch (NoSuchMethodException old) {
            return (ConsumerRecords<?, ?>)
                    Consumer.class.getMethod("poll", long.class).invoke(consumer, 200L);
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
