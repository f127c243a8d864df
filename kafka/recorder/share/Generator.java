import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.*;
import java.util.*;

/**
 * Generates and records one sequence. It calls the leader as a broker does: a fetch reads at the next fetch offset, and only a fetch
 * below the log start offset reports that offset. Members acknowledge records that they were given, but may be too late.
 */
class Generator {
    private static final int OPS = 60;
    private static final int LOCK_MS = 10;

    private record Delivery(int member, int first, int last) {}

    private final Random random;
    private final ObjectNode sequence = JsonNodeFactory.instance.objectNode();
    private final Group group = new Group(sequence);
    /** The first offsets of the log's batches. The log grows on demand. */
    private final TreeSet<Integer> log = new TreeSet<>(Set.of(0));

    private final List<Delivery> deliveries = new ArrayList<>();
    private final boolean failsWrites, delaysWrites, deletesRecords, failsOver, alters;
    private int logStart;
    /** The results of the last operation. */
    private JsonNode state;

    Generator(Random random) {
        this.random = random;
        failsWrites = oneIn(2);
        delaysWrites = oneIn(2);
        deletesRecords = oneIn(2);
        failsOver = oneIn(2);
        alters = oneIn(4);
    }

    ObjectNode sequence(String name) {
        sequence.put("name", name)
                .put("max_delivery_count", random.nextInt(2, 7))
                .put("max_in_flight", pick(4, 10, 30))
                .put("lock_ms", LOCK_MS)
                .put("acquire_mode", oneIn(3) ? "record_limit" : "batch_optimized");
        ArrayNode ops = sequence.putArray("ops");
        run(op("initialize")
                .put("start_offset", pick(-1, 0, 2))
                .put("state_epoch", 0)
                .set("state_batches", sequence.arrayNode()));
        while (ops.size() < OPS) {
            step();
        }
        return sequence;
    }

    private void step() {
        if (!group.pending.isEmpty() && oneIn(3)) {
            ObjectNode op = oneIn(4) ? op("store_write") : mayFail(op("complete_write"));
            run(op.put("index", random.nextInt(group.pending.size())));
        } else if (deletesRecords && oneIn(15)) {
            // Retention deletes whole batches. DeleteRecords can stop within one.
            int offset = state.get("spso").asInt() + random.nextInt(12);
            logStart = Math.max(logStart, oneIn(4) ? offset : log.floor(offset));
        } else if (failsOver && oneIn(20)) {
            run(op("fail_over"));
        } else if (alters && oneIn(40)) {
            run(op("alter").put("start_offset", random.nextInt(-1, 20)));
            step();
            run(op("fail_over"));
        } else if (oneIn(15)) {
            run(mayWaitOrFail(op("release_acquired_records").put("member", pick(1, 2, 3))));
        } else if (oneIn(6)) {
            run(mayWaitOrFail(op("lock_timeout").put("ms", pick(1, 4, 5, LOCK_MS))));
        } else if (!deliveries.isEmpty() && oneIn(2)) {
            acknowledge();
        } else if (state.get("can_acquire_records").asBoolean()) {
            fetch(state.get("next_fetch_offset").asInt());
        }
    }

    private void fetch(int offset) {
        if (offset < logStart) {
            run(op("update_cache_and_offsets").put("log_start_offset", logStart));
            return;
        }
        int member = pick(1, 2, 3);
        ObjectNode op = op("acquire")
                .put("member", member)
                .put("max_records", pick(1, 2, 5, 500))
                .put("fetch_offset", offset);
        for (int batches = random.nextInt(1, 5); batches > 0; batches--) {
            while (log.last() <= offset) {
                log.add(log.last() + pick(1, 1, 2, 3, 6));
            }
            op.withArray("batches").addArray().add(log.floor(offset)).add(log.higher(offset) - 1);
            offset = log.higher(offset);
        }
        run(op);
        state.get("acquired")
                .forEach(range -> deliveries.add(
                        0,
                        new Delivery(member, range.get(0).asInt(), range.get(1).asInt())));
    }

    /** Acknowledges all or a part of a recent delivery. */
    private void acknowledge() {
        Delivery delivery = deliveries.remove(random.nextInt(Math.min(3, deliveries.size())));
        int first = oneIn(3) ? random.nextInt(delivery.first, delivery.last + 1) : delivery.first;
        if (first > delivery.first) {
            deliveries.add(0, new Delivery(delivery.member, delivery.first, first - 1));
        }
        ObjectNode op = op("acknowledge").put("member", delivery.member);
        while (first <= delivery.last) {
            int last = oneIn(3) ? random.nextInt(first, delivery.last + 1) : delivery.last;
            ArrayNode types =
                    op.withArray("batches").addArray().add(first).add(last).addArray();
            for (int count = oneIn(4) ? last - first + 1 : 1; count > 0; count--) {
                types.add(pick(0, 1, 1, 1, 2, 2, 2, 3));
            }
            first = last + 1;
        }
        run(mayWaitOrFail(op));
    }

    private ObjectNode mayWaitOrFail(ObjectNode op) {
        return delaysWrites && oneIn(2) ? op.put("persister_waits", true) : mayFail(op);
    }

    private ObjectNode mayFail(ObjectNode op) {
        return failsWrites && oneIn(4) ? op.put("persister_fails", true) : op;
    }

    private ObjectNode op(String name) {
        return sequence.withArray("ops").addObject().put("op", name);
    }

    private void run(ObjectNode op) {
        group.apply(op);
        state = op.get("expect");
    }

    private boolean oneIn(int count) {
        return random.nextInt(count) == 0;
    }

    private int pick(int... values) {
        return values[random.nextInt(values.length)];
    }
}
