import com.fasterxml.jackson.databind.node.*;
import java.util.*;

/** Generates the inputs of one sequence. Small offsets and steps of time make Kafka's comparisons often meet equal values. */
class Generator {
    private static final int OPS = 100;
    private static final int LAG_MS = 10;

    private final Random random;
    private final ArrayNode ops = Recorder.JSON.createArrayNode();
    private final List<Integer> replicas;
    private final int leader;
    private final Map<Integer, Integer> fetchOffsets = new HashMap<>();
    private int leo;

    Generator(Random random) {
        this.random = random;
        replicas = List.of(1, 2, 3, 4, 5).subList(0, random.nextInt(2, 6));
        leader = pick(replicas);
        leo = random.nextInt(4);
    }

    ObjectNode sequence(String name, String profile) {
        ObjectNode sequence = Recorder.JSON
                .createObjectNode()
                .put("name", name)
                .put("version", profile)
                .put("replica_lag_time_max_ms", LAG_MS)
                .put("leader", leader)
                .put("start_time_ms", 1_000_000)
                .put("initial_leo", leo)
                .put("initial_hw", random.nextInt(leo + 1));
        replicas.forEach(sequence.putArray("replicas")::add);
        becomeLeader();
        sequence.set("initial_isr", ops.get(0).get("isr"));
        while (ops.size() < OPS) {
            step();
        }
        return sequence.set("ops", ops);
    }

    private void step() {
        int percent = random.nextInt(100);
        if (percent < 40) {
            int follower = pick(replicas.stream().filter(id -> id != leader).toList());
            int previous = fetchOffsets.getOrDefault(follower, 0);
            int offset = pick(List.of(previous, random.nextInt(previous, leo + 1), leo));
            fetchOffsets.put(follower, offset);
            add("fetch").put("follower", follower).put("offset", offset);
        } else if (percent < 60) {
            append("append");
        } else if (percent < 80) {
            advance();
        } else if (percent < 96) {
            add("isr_expiration");
        } else if (percent < 98) {
            becomeLeader();
        } else {
            add("become_follower");
            append("follower_append").put("hw", random.nextInt(leo + 3));
            advance();
            becomeLeader();
        }
    }

    private void becomeLeader() {
        ArrayNode isr = add("become_leader").putArray("isr");
        replicas.stream().filter(id -> id == leader || random.nextBoolean()).forEach(isr::add);
    }

    private void advance() {
        add("advance").put("ms", pick(List.of(1, 2, LAG_MS / 2, LAG_MS, LAG_MS + 1)));
    }

    private ObjectNode append(String op) {
        int records = random.nextInt(1, 4);
        leo += records;
        return add(op).put("n", records);
    }

    private ObjectNode add(String op) {
        return ops.addObject().put("op", op);
    }

    private int pick(List<Integer> values) {
        return values.get(random.nextInt(values.size()));
    }
}
