import java.net.*;
import java.nio.file.*;
import java.time.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.RetriableException;

/**
 * Shows the bug of docs/findings/stale-elr-index.md on a real cluster: one controller and two brokers, on loopback.
 *
 *     java -cp "$KAFKA/libs/*" StaleElrIndex.java
 *
 * The nodes get this program's class path. To try a fix, put its classes first.
 * The program prints its steps, and the log lines that show the mechanism. It exits with 1 if the bug is present,
 * with 0 if it is not, and with 2 if a step fails. The full logs stay in a temporary folder.
 */
public class StaleElrIndex {
    static final int CONTROLLER = 0;
    static final String FAULT = "Encountered quorum controller fault: registerBroker";
    /** The longest wait for one step. A broker tries to register for one minute. */
    static final Duration TIMEOUT = Duration.ofMinutes(4);

    final Path folder = Files.createTempDirectory("stale-elr-index");
    final int[] ports = freePorts(3);
    final Process[] nodes = new Process[ports.length];
    final Admin admin = Admin.create(Map.of("bootstrap.servers", "127.0.0.1:" + ports[1]));

    public static void main(String[] args) {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> ProcessHandle.current().children().forEach(ProcessHandle::destroyForcibly)));
        try {
            if (args.length > 0) throw new IllegalArgumentException("this program takes no arguments");
            System.exit(new StaleElrIndex().showsBug() ? 1 : 0);
        } catch (Exception failure) {
            System.err.println("error: " + failure);
            System.exit(2);
        }
    }

    boolean showsBug() throws Exception {
        for (int id = 0; id < nodes.length; id++) start(id);
        await("started the cluster", () -> isUnfenced(1) && isUnfenced(2));

        var topic = new NewTopic("orders", Map.of(0, List.of(1, 2))).configs(Map.of("min.insync.replicas", "2"));
        admin.createTopics(List.of(topic)).all().get();
        await("created orders with min.insync.replicas=2", () -> partition().isr().size() == 2);
        stop(2);
        await("stopped broker 2, which is in the ELR", () -> partition().elr().size() == 1);

        var change = new AlterConfigOp(new ConfigEntry("min.insync.replicas", "1"), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, "orders"), List.of(change))).all().get();
        await("set min.insync.replicas=1, and the ELR is empty", () -> partition().elr().isEmpty());
        start(2);
        await("started broker 2, which is in the ISR", () -> partition().isr().size() == 2);

        admin.deleteTopics(List.of("orders")).all().get();
        nodes[2].destroyForcibly().waitFor();
        await("deleted orders, and killed broker 2, whose session has expired", () -> !isUnfenced(2));
        start(2);
        await("started broker 2, and waited until it was unfenced or had exited", () -> !nodes[2].isAlive() || isUnfenced(2));

        String outcome = nodes[2].isAlive() ? "is unfenced" : "exited with " + nodes[2].exitValue();
        System.out.printf("%nResult: the controller resigned %d times, and broker 2 %s.%n%n", faults(), outcome);
        printLog(CONTROLLER, "Kafka version", 1);
        printLog(CONTROLLER, "Removed ELRs from 1 ", 1);
        printLog(CONTROLLER, "Replayed RemoveTopicRecord", 1);
        printLog(CONTROLLER, FAULT, 6);
        printLog(2, "unable to register with the controller quorum", 1);
        if (faults() == 0) {
            if (!nodes[2].isAlive()) throw new IllegalStateException("broker 2 exited for another reason");
            return false;
        }
        tryWorkaround();
        return true;
    }

    /** A restart helps only if the controller loads a snapshot, and so does not replay the `ClearElrRecord`. */
    void tryWorkaround() throws Exception {
        System.out.println();
        stop(CONTROLLER);
        long earlierFaults = faults();
        start(CONTROLLER, "metadata.log.max.snapshot.interval.ms=1000");
        start(2);
        await("restarted the controller without a snapshot, and broker 2 made it resign again", () -> faults() > earlierFaults);
        nodes[2].destroyForcibly().waitFor();

        await("the controller has written a snapshot", () -> !linesWith(CONTROLLER, "Successfully wrote snapshot").isEmpty());
        stop(CONTROLLER);
        start(CONTROLLER);
        start(2);
        await("restarted the controller from the snapshot, and broker 2 is unfenced", () -> isUnfenced(2));
    }

    /** Formats the nodes. Apart from roles, addresses and folders, they have Kafka's default settings. */
    StaleElrIndex() throws Exception {
        System.err.println("The logs are in " + folder);
        String cluster = Uuid.randomUuid().toString();
        for (int id = 0; id < nodes.length; id++) {
            Files.write(settings(id), List.of(
                "node.id=" + id,
                "process.roles=" + (id == CONTROLLER ? "controller" : "broker"),
                "listeners=" + (id == CONTROLLER ? "CONTROLLER" : "PLAINTEXT") + "://127.0.0.1:" + ports[id],
                "controller.listener.names=CONTROLLER",
                "controller.quorum.voters=" + CONTROLLER + "@127.0.0.1:" + ports[CONTROLLER],
                "log.dirs=" + folder.resolve("data-" + id)));
            var format = java(id, List.of("kafka.tools.StorageTool", "format", "-t", cluster, "-c", settings(id).toString()));
            if (format.waitFor() != 0) throw new IllegalStateException("formatting failed; see " + log(id));
        }
    }

    void start(int id, String... overrides) throws Exception {
        var arguments = new ArrayList<>(List.of("kafka.Kafka", settings(id).toString()));
        for (String setting : overrides) arguments.addAll(List.of("--override", setting));
        nodes[id] = java(id, arguments);
    }

    /** Shuts a node down cleanly. */
    void stop(int id) throws Exception {
        nodes[id].destroy();
        if (!nodes[id].waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS)) throw new TimeoutException("node " + id + " did not stop");
    }

    /** Starts a small JVM that appends its output to the log of node `id`. */
    Process java(int id, List<String> arguments) throws Exception {
        var command = new ArrayList<>(List.of(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
            "-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dlog4j2.level=INFO", "-cp", System.getProperty("java.class.path")));
        command.addAll(arguments);
        return new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.appendTo(log(id).toFile())).start();
    }

    /** Waits until `condition` holds, and prints `step`. */
    static void await(String step, Callable<Boolean> condition) throws Exception {
        var deadline = Instant.now().plus(TIMEOUT);
        while (!holds(condition)) {
            if (Instant.now().isAfter(deadline)) throw new TimeoutException("did not reach the step: " + step);
            Thread.sleep(250);
        }
        System.out.printf("%tT.%<tL %s%n", LocalTime.now(), step);
    }

    static boolean holds(Callable<Boolean> condition) throws Exception {
        try {
            return condition.call();
        } catch (ExecutionException failure) {
            // A broker may still be starting, or may not know the topic yet.
            if (failure.getCause() instanceof RetriableException) return false;
            throw failure;
        }
    }

    boolean isUnfenced(int id) throws Exception {
        return admin.describeCluster().nodes().get().stream().anyMatch(broker -> broker.id() == id);
    }

    TopicPartitionInfo partition() throws Exception {
        return admin.describeTopics(List.of("orders")).allTopicNames().get().get("orders").partitions().get(0);
    }

    /** Counts the registrations that have made the controller resign. */
    long faults() throws Exception {
        return linesWith(CONTROLLER, FAULT).stream().filter(line -> line.contains("Renouncing leadership")).count();
    }

    List<String> linesWith(int id, String text) throws Exception {
        return Files.readAllLines(log(id)).stream().filter(line -> line.contains(text)).toList();
    }

    /** Prints `count` lines of a node's log, from the first one that contains `text`. */
    void printLog(int id, String text, int count) throws Exception {
        Files.readAllLines(log(id)).stream().dropWhile(line -> !line.contains(text)).limit(count).forEach(System.out::println);
    }

    Path settings(int id) {
        return folder.resolve("node-" + id + ".properties");
    }

    Path log(int id) {
        return folder.resolve("node-" + id + ".log");
    }

    static int[] freePorts(int count) throws Exception {
        // The sockets stay open until all are chosen, so that the ports differ.
        var sockets = new ArrayList<ServerSocket>();
        while (sockets.size() < count) sockets.add(new ServerSocket(0, 1, InetAddress.getLoopbackAddress()));
        int[] ports = sockets.stream().mapToInt(ServerSocket::getLocalPort).toArray();
        for (var socket : sockets) socket.close();
        return ports;
    }
}
