import java.io.File;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * A real cluster on loopback: one controller, and brokers with ids from 1. Each topic has one partition.
 *
 * <p>Each node is a process with this program's class path. Apart from roles, addresses and folders, it has Kafka's
 * default settings. The full logs stay in a temporary folder.
 */
final class LocalCluster {
    static final int CONTROLLER = 0;

    /** The longest wait for one step. A broker tries to register for one minute. */
    private static final Duration TIMEOUT = Duration.ofMinutes(4);

    final Admin admin;

    private final Path folder = Files.createTempDirectory("local-cluster");
    private final int[] directoryCounts;
    private final int[] ports;
    private final Process[] nodes;
    private final String servers;

    /** Runs a program. Exits with 1 if it shows its bug, with 0 if it does not, and with 2 if a step fails. */
    static void runAndExit(Callable<Boolean> showsBug) {
        Runnable killNodes = () -> ProcessHandle.current().children().forEach(ProcessHandle::destroyForcibly);
        Runtime.getRuntime().addShutdownHook(new Thread(killNodes));
        try {
            System.exit(showsBug.call() ? 1 : 0);
        } catch (Throwable failure) {
            System.err.println("error: " + failure);
            System.exit(2);
        }
    }

    /** Starts a cluster with one broker for each argument, which is that broker's number of log directories. */
    static LocalCluster withLogDirectories(int... directoryCounts) throws Exception {
        var cluster = new LocalCluster(directoryCounts);
        System.err.println("The logs are in " + cluster.folder);

        String clusterId = Uuid.randomUuid().toString();
        for (int id = 0; id < cluster.nodes.length; id++) {
            cluster.format(id, clusterId);
            cluster.start(id);
        }
        await("started the cluster", () -> cluster.unfencedBrokers().size() == directoryCounts.length);
        return cluster;
    }

    private LocalCluster(int[] directoryCounts) throws Exception {
        this.directoryCounts = directoryCounts;
        ports = freePorts(directoryCounts.length + 1);
        nodes = new Process[ports.length];
        servers = IntStream.range(1, ports.length).mapToObj(this::address).collect(Collectors.joining(","));
        admin = Admin.create(Map.of("bootstrap.servers", servers));
    }

    /** Starts a node. Each override has the form {@code key=value}. */
    void start(int id, String... overrides) throws Exception {
        var arguments = new ArrayList<>(List.of("kafka.Kafka", settingsFile(id).toString()));
        for (String setting : overrides) {
            arguments.addAll(List.of("--override", setting));
        }
        nodes[id] = java(id, arguments);
    }

    /** Shuts a node down cleanly. */
    void stop(int id) throws Exception {
        nodes[id].destroy();
        if (!nodes[id].waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
            throw new TimeoutException("node " + id + " did not stop");
        }
    }

    void kill(int id) throws Exception {
        nodes[id].destroyForcibly().waitFor();
    }

    Process process(int id) {
        return nodes[id];
    }

    List<Path> logDirectories(int broker) {
        return IntStream.range(0, directoryCounts[broker - 1])
                .mapToObj(number -> folder.resolve("data-" + broker + "-" + number))
                .toList();
    }

    /** Returns the log directory in which a broker keeps a topic, or null. */
    Path directoryOf(int broker, String topic) {
        return logDirectories(broker).stream()
                .filter(directory -> Files.exists(directory.resolve(topic + "-0")))
                .findFirst()
                .orElse(null);
    }

    /** Replaces a log directory by a plain file. The broker's next checkpoint then fails, even for root. */
    void failDirectory(Path directory) throws Exception {
        Files.move(directory, Path.of(directory + "-failed"));
        Files.createFile(directory);
    }

    /** Creates a topic, and waits until all its replicas have a log and are in the ISR. */
    void createTopic(String topic, List<Integer> replicas, int minIsr) throws Exception {
        var request = new NewTopic(topic, Map.of(0, replicas)).configs(Map.of("min.insync.replicas", "" + minIsr));
        admin.createTopics(List.of(request)).all().get();

        String step = "created " + topic + " on " + replicas + " with min.insync.replicas=" + minIsr;
        await(step, () -> {
            boolean hasLogs = replicas.stream().allMatch(broker -> directoryOf(broker, topic) != null);
            return hasLogs && partition(topic).isr().size() == replicas.size();
        });
    }

    void deleteTopic(String topic) throws Exception {
        admin.deleteTopics(List.of(topic)).all().get();
    }

    void setTopicConfig(String topic, String key, String value) throws Exception {
        setConfig(new ConfigResource(ConfigResource.Type.TOPIC, topic), key, value);
    }

    void setConfig(ConfigResource resource, String key, String value) throws Exception {
        var change = new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get();
    }

    /** Writes records with {@code acks=all}, and waits for each acknowledgement. */
    void produce(String topic, int records, int bytesPerRecord) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "acks", "all");
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (int number = 0; number < records; number++) {
                producer.send(new ProducerRecord<>(topic, new byte[bytesPerRecord]))
                        .get();
            }
        }
    }

    boolean isUnfenced(int broker) throws Exception {
        return unfencedBrokers().contains(broker);
    }

    TopicPartitionInfo partition(String topic) throws Exception {
        var description =
                admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic);
        return description.partitions().get(0);
    }

    /** Returns the id of a topic's leader, or -1. */
    int leader(String topic) throws Exception {
        var leader = partition(topic).leader();
        return leader == null ? -1 : leader.id();
    }

    /** Waits until a condition holds, and prints the step. */
    static void await(String step, Callable<Boolean> condition) throws Exception {
        if (!holdsWithin(TIMEOUT, condition)) {
            throw new TimeoutException("did not reach the step: " + step);
        }
        System.out.printf("%tT.%<tL %s%n", LocalTime.now(), step);
    }

    static boolean holdsWithin(Duration limit, Callable<Boolean> condition) throws Exception {
        var deadline = Instant.now().plus(limit);
        while (Instant.now().isBefore(deadline)) {
            try {
                if (condition.call()) {
                    return true;
                }
            } catch (ExecutionException failure) {
                // A broker may still be starting, or may not know the topic yet.
                if (!(failure.getCause() instanceof RetriableException)) {
                    throw failure;
                }
            }
            Thread.sleep(250);
        }
        return false;
    }

    /** Prints the result, and the version that the controller has logged. */
    void printResult(String result) throws Exception {
        System.out.printf("%nResult: %s.%n%n", result);
        printLog(CONTROLLER, "Kafka version", 1);
    }

    /** Prints as the result how many acknowledged records a topic still has. Returns whether any are missing. */
    boolean reportLoss(String topic, int acknowledged) throws Exception {
        var partition = new TopicPartition(topic, 0);
        var offsets = admin.listOffsets(Map.of(partition, OffsetSpec.latest()));
        long remaining = offsets.partitionResult(partition).get().offset();
        printResult("the partition has " + remaining + " of " + acknowledged + " acknowledged records");
        return remaining < acknowledged;
    }

    /** Counts the exceptions in one kind of event, such as {@code registerBroker}, that made the controller resign. */
    long resignations(String event) throws Exception {
        return Files.readAllLines(logFile(CONTROLLER)).stream()
                .filter(line -> line.contains("controller fault: " + event) && line.contains("Renouncing leadership"))
                .count();
    }

    boolean hasLogged(int id, String text) throws Exception {
        return Files.readString(logFile(id)).contains(text);
    }

    /** Prints up to {@code count} lines of a node's log, from the first that contains a text. Paths become relative. */
    void printLog(int id, String text, int count) throws Exception {
        Files.readAllLines(logFile(id)).stream()
                .dropWhile(line -> !line.contains(text))
                .limit(count)
                .map(line -> line.replace(folder + File.separator, ""))
                .forEach(System.out::println);
    }

    private List<Integer> unfencedBrokers() throws Exception {
        return admin.describeCluster().nodes().get().stream()
                .map(broker -> broker.id())
                .toList();
    }

    private void format(int id, String clusterId) throws Exception {
        var settings = new ArrayList<>(List.of(
                "node.id=" + id,
                "controller.listener.names=CONTROLLER",
                "controller.quorum.voters=" + CONTROLLER + "@" + address(CONTROLLER),
                // A broker exits if the directory of its metadata fails, so that is never a log directory here.
                "metadata.log.dir=" + folder.resolve("metadata-" + id)));
        if (id == CONTROLLER) {
            settings.add("process.roles=controller");
            settings.add("listeners=CONTROLLER://" + address(id));
            settings.add("log.dirs=" + folder.resolve("metadata-" + id));
        } else {
            settings.add("process.roles=broker");
            settings.add("listeners=PLAINTEXT://" + address(id));
            settings.add("log.dirs="
                    + logDirectories(id).stream().map(Path::toString).collect(Collectors.joining(",")));
        }
        Files.write(settingsFile(id), settings);

        var command = List.of(
                "kafka.tools.StorageTool", "format", "--cluster-id=" + clusterId, "--config=" + settingsFile(id));
        if (java(id, command).waitFor() != 0) {
            throw new IllegalStateException("formatting failed; see " + logFile(id));
        }
    }

    /** Starts a small JVM that appends its output to the log of a node. */
    private Process java(int id, List<String> arguments) throws Exception {
        var command = new ArrayList<String>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(List.of("-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dlog4j2.level=INFO"));
        command.addAll(List.of("-cp", System.getProperty("java.class.path")));
        command.addAll(arguments);
        return new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(logFile(id).toFile()))
                .start();
    }

    private String address(int id) {
        return "127.0.0.1:" + ports[id];
    }

    private Path settingsFile(int id) {
        return folder.resolve("node-" + id + ".properties");
    }

    private Path logFile(int id) {
        return folder.resolve("node-" + id + ".log");
    }

    private static int[] freePorts(int count) throws Exception {
        // The sockets stay open until all are chosen, so that the ports differ.
        var sockets = new ServerSocket[count];
        for (int index = 0; index < count; index++) {
            sockets[index] = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        }
        int[] ports =
                Arrays.stream(sockets).mapToInt(ServerSocket::getLocalPort).toArray();
        for (var socket : sockets) {
            socket.close();
        }
        return ports;
    }
}
