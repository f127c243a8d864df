import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.node.*;
import java.nio.file.*;
import java.util.*;

/**
 * Runs sequences on Kafka's classes, and prints them with Kafka's state after each operation.
 * The arguments are a subclass of {@link Broker}, its profile, and a seed. Without a seed, it reads sequences from standard input.
 */
class Recorder {
    static final ObjectMapper JSON = new ObjectMapper()
            .setPropertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE)
            .setDefaultPropertyInclusion(JsonInclude.Include.NON_NULL);
    private static final int RANDOM_SEQUENCES = 300;

    private final Broker broker;
    private List<Integer> replicas;
    private List<Integer> others;
    private int id;
    private int epoch;
    private int sequences, operations, shrinks, expansions, hwMoves;

    private Recorder(Broker broker) {
        this.broker = broker;
    }

    public static void main(String[] args) throws Exception {
        var recorder = new Recorder(
                (Broker) Class.forName(args[0]).getDeclaredConstructor().newInstance());
        // Kafka 0.10 starts threads that would keep the process alive, so both paths call exit.
        try {
            if (args.length > 2) {
                var random = new Random(Long.parseLong(args[2]));
                for (int i = 0; i < RANDOM_SEQUENCES; i++) {
                    recorder.record(new Generator(random).sequence("seed-" + args[2] + "-" + i, args[1]));
                }
            } else {
                MappingIterator<ObjectNode> input =
                        JSON.readerFor(ObjectNode.class).readValues(System.in);
                while (input.hasNextValue()) {
                    recorder.record(input.nextValue().put("version", args[1]));
                }
            }
        } catch (Throwable error) {
            System.err.printf("error: sequence %d: %s%n", recorder.sequences + 1, error);
            System.exit(2);
        }
        System.err.printf(
                "%s: %d sequences, %d operations, %d shrinks, %d expansions, %d high watermark advances%n",
                args[1],
                recorder.sequences,
                recorder.operations,
                recorder.shrinks,
                recorder.expansions,
                recorder.hwMoves);
        System.exit(0);
    }

    /** Replaces `isr_changes` and each `expect` without reading them, and prints the sequence. */
    private void record(ObjectNode sequence) throws Exception {
        setUp(sequence);
        long startMs = broker.nowMs;
        ArrayNode changes = sequence.putArray("isr_changes");
        JsonNode ops = sequence.required("ops");
        for (int index = 0; index < ops.size(); index++) {
            ObjectNode op = (ObjectNode) ops.get(index);
            String name = op.required("op").asText();
            List<Integer> oldIsr = name.startsWith("become_") ? null : isr(); // `isr_changes` omits elections.
            long oldHw = broker.hw();
            apply(name, op);
            op.set("expect", state());
            if (oldIsr != null && !isr().equals(oldIsr)) {
                changes.addObject()
                        .put("now_ms", broker.nowMs)
                        .put("t_ms", broker.nowMs - startMs)
                        .put("op_index", index)
                        .put("op", name)
                        .putPOJO("old", oldIsr)
                        .putPOJO("new", isr());
                shrinks += name.equals("isr_expiration") ? 1 : 0;
                expansions += name.equals("fetch") ? 1 : 0;
            }
            hwMoves += broker.isInIsr(id) && broker.hw() > oldHw ? 1 : 0;
        }
        broker.close();
        System.out.println(JSON.writeValueAsString(sequence));
        operations += ops.size();
        sequences++;
    }

    private void setUp(JsonNode sequence) throws Exception {
        id = (int) number(sequence, "leader");
        replicas = ids(sequence, "replicas");
        others = replicas.stream().filter(replica -> replica != id).toList();
        String topic = "topic" + sequences;
        Path folder = Files.createDirectory(Path.of(System.getProperty("java.io.tmpdir"), topic + "-0"));
        broker.nowMs = number(sequence, "start_time_ms");
        broker.create(topic, folder.toFile(), id, number(sequence, "replica_lag_time_max_ms"));
        if (number(sequence, "initial_leo") > 0) {
            becomeFollower();
            replicate(number(sequence, "initial_leo"), number(sequence, "initial_hw"));
        }
    }

    private void apply(String name, JsonNode op) throws Exception {
        switch (name) {
            case "become_leader" -> broker.elect(id, ++epoch, ids(op, "isr"), replicas);
            case "become_follower" -> becomeFollower();
            case "advance" -> broker.nowMs += number(op, "ms");
            case "append" -> {
                for (long i = 0; i < number(op, "n"); i++) {
                    broker.appendAsLeader();
                }
            }
            case "follower_append" -> replicate(number(op, "n"), number(op, "hw"));
            case "fetch" -> broker.fetch((int) number(op, "follower"), number(op, "offset"));
            case "isr_expiration" -> broker.checkIsr();
            default ->
                throw new IllegalArgumentException("unknown op \"" + name + "\"; see sim/tests/vectors/isr/README.md");
        }
    }

    private void becomeFollower() {
        broker.elect(others.isEmpty() ? -1 : others.get(0), ++epoch, replicas, replicas);
    }

    private void replicate(long records, long leaderHw) throws Exception {
        for (long i = 0; i < records; i++) {
            broker.appendAsFollower();
        }
        broker.followHighWatermark(leaderHw);
    }

    private ObjectNode state() throws Exception {
        ObjectNode state = JSON.createObjectNode()
                .put("now_ms", broker.nowMs)
                .put("leo", broker.leo())
                .put("hw", broker.hw())
                .putPOJO("isr", isr());
        ObjectNode followers = state.putObject("followers");
        for (int replica : others) {
            followers.putPOJO(String.valueOf(replica), broker.follower(replica));
        }
        return state;
    }

    private List<Integer> isr() {
        return replicas.stream().filter(broker::isInIsr).sorted().toList();
    }

    private static long number(JsonNode object, String field) {
        return Long.parseLong(object.required(field).asText());
    }

    private static List<Integer> ids(JsonNode object, String field) {
        return List.of(JSON.convertValue(object.required(field), Integer[].class));
    }
}
