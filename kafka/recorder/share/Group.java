import static org.mockito.Mockito.*;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.*;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.*;
import kafka.server.share.SharePartition;
import org.apache.kafka.clients.consumer.internals.ShareAcquireMode;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.WriteShareGroupStateResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.coordinator.group.GroupConfigManager;
import org.apache.kafka.coordinator.group.modern.share.ShareGroupConfigProvider;
import org.apache.kafka.server.share.PartitionMetadataProvider;
import org.apache.kafka.server.share.acknowledge.ShareAcknowledgementBatch;
import org.apache.kafka.server.share.fetch.*;
import org.apache.kafka.server.share.persister.*;
import org.apache.kafka.server.storage.log.*;

/** Passes the operations of one sequence to Kafka's {@code SharePartition}, and its writes to the {@link Coordinator}. */
class Group {
    /** A write that the leader has no response to. */
    static class Write {
        final CompletableFuture<WriteShareGroupStateResult> result = new CompletableFuture<>();
        PartitionStateBatchData request;
        /** Null until the write has reached the coordinator. */
        WriteShareGroupStateResponseData response;
    }

    final List<Write> pending = new ArrayList<>();
    private final JsonNode settings;
    private final Persister persister = mock(Persister.class);
    private Coordinator coordinator;
    private SharePartition leader;
    private Clock clock;
    private int leaderEpoch;
    /** The running operation, and its results so far. */
    private ObjectNode op, expect;

    Group(JsonNode settings) {
        this.settings = settings;
        when(persister.readState(any())).thenAnswer(call -> CompletableFuture.completedFuture(read()));
        when(persister.writeState(any())).thenAnswer(call -> send(call.getArgument(0)));
    }

    /** Runs an operation, and replaces its `expect` without reading it. */
    void apply(ObjectNode op) {
        this.op = op;
        expect = op.putObject("expect").put("result", "ok");
        expect.putArray("acquired");
        expect.putArray("writes");
        String name = op.required("op").asText();
        switch (name) {
            case "initialize" -> initialize();
            case "fail_over" -> elect();
            case "alter" -> coordinator.alter(number("start_offset"));
            case "acquire" -> acquire(member());
            case "acknowledge" -> acknowledge(member());
            case "release_acquired_records" -> putResult(leader.releaseAcquiredRecords(member()));
            case "lock_timeout" -> clock.advanceClock(number("ms"));
            case "update_cache_and_offsets" ->
                Reflection.call(leader, "updateCacheAndOffsets", (long) number("log_start_offset"));
            case "store_write" -> store(pending.get(number("index")));
            case "complete_write" -> complete(pending.remove(number("index")));
            default ->
                throw new IllegalArgumentException(
                        "unknown op \"" + name + "\"; see sim/tests/vectors/share/README.md");
        }
        putLeader();
        var state = coordinator.state();
        putState(
                expect.putObject("persisted"),
                state.stateEpoch(),
                state.startOffset(),
                state.deliveryCompleteCount(),
                state.stateBatches());
    }

    private void initialize() {
        var batches = op.required("state_batches")
                .valueStream()
                .map(batch -> new PersisterStateBatch(
                        batch.get(0).asLong(),
                        batch.get(1).asLong(),
                        (byte) batch.get(2).asInt(),
                        batch.get(3).shortValue()));
        coordinator = new Coordinator(number("state_epoch"), number("start_offset"), batches.toList());
        elect();
    }

    private void elect() {
        clock = new Clock();
        Consumer<Object> wakeFetches = key -> {};
        Supplier<Boolean> hasDeadLetterQueue = () -> false;
        leader = Reflection.create(
                SharePartition.class,
                Coordinator.GROUP,
                new TopicIdPartition(Coordinator.TOPIC, 0, "topic"),
                ++leaderEpoch,
                settings.required("max_in_flight").asInt(),
                settings.required("max_delivery_count").asInt(),
                settings.required("lock_ms").asInt(),
                clock,
                clock.time,
                persister,
                mock(PartitionMetadataProvider.class),
                wakeFetches,
                new ShareGroupConfigProvider(mock(GroupConfigManager.class)),
                null,
                hasDeadLetterQueue,
                null);
        putResult(leader.maybeInitialize());
    }

    private void acquire(String member) {
        JsonNode batches = op.required("batches");
        var buffer = ByteBuffer.allocate(128 * batches.size());
        for (JsonNode batch : batches) {
            try (var builder = MemoryRecords.builder(
                    buffer,
                    Compression.NONE,
                    TimestampType.CREATE_TIME,
                    batch.get(0).asLong())) {
                // The leader reads only the first and last offset of a batch.
                builder.appendWithOffset(batch.get(1).asLong(), 0, null, new byte[0]);
            }
        }
        var data = new FetchPartitionData(
                Errors.NONE,
                0,
                0,
                MemoryRecords.readableRecords(buffer.flip()),
                Optional.empty(),
                OptionalLong.empty(),
                Optional.empty(),
                OptionalInt.empty(),
                false);
        long fetchOffset =
                op.path("fetch_offset").asLong(batches.path(0).path(0).asLong());
        var mode = ShareAcquireMode.of(settings.required("acquire_mode").asText());
        // Kafka's consumer sends `max.poll.records` as both the batch size and the limit.
        int limit = number("max_records");
        putResult(() -> {
            for (var range : leader.acquire(
                            member, mode, limit, limit, fetchOffset, data, FetchIsolation.HIGH_WATERMARK)
                    .acquiredRecords()) {
                expect.withArray("acquired")
                        .addArray()
                        .add(range.firstOffset())
                        .add(range.lastOffset())
                        .add(range.deliveryCount());
            }
            return CompletableFuture.completedFuture(null);
        });
    }

    private void acknowledge(String member) {
        var batches = op.required("batches")
                .valueStream()
                .map(batch -> new ShareAcknowledgementBatch(
                        batch.get(0).asLong(),
                        batch.get(1).asLong(),
                        batch.get(2)
                                .valueStream()
                                .map(type -> (byte) type.asInt())
                                .toList()))
                .toList();
        putResult(() -> leader.acknowledge(member, batches));
    }

    private ReadShareGroupStateResult read() {
        return ReadShareGroupStateResult.from(
                op.has("error")
                        ? ReadShareGroupStateResponse.toErrorResponseData(
                                Coordinator.TOPIC,
                                0,
                                Errors.valueOf(op.get("error").asText()),
                                "")
                        : coordinator.read(leaderEpoch));
    }

    private CompletableFuture<WriteShareGroupStateResult> send(WriteShareGroupStateParameters parameters) {
        var request = parameters
                .groupTopicPartitionData()
                .topicsData()
                .get(0)
                .partitions()
                .get(0);
        putState(
                expect.withArray("writes").addObject(),
                request.stateEpoch(),
                request.startOffset(),
                request.deliveryCompleteCount(),
                request.stateBatches());
        var write = new Write();
        write.request = request;
        if (op.path("persister_waits").asBoolean()) {
            pending.add(write);
        } else {
            complete(write);
        }
        return write.result;
    }

    private void store(Write write) {
        if (write.response == null) {
            write.response = coordinator.write(write.request);
        }
    }

    private void complete(Write write) {
        if (op.path("persister_fails").asBoolean()) {
            write.response = WriteShareGroupStateResponse.toErrorResponseData(
                    Coordinator.TOPIC, 0, Errors.COORDINATOR_NOT_AVAILABLE, "");
        } else {
            store(write);
        }
        write.result.complete(WriteShareGroupStateResult.from(write.response));
    }

    /** Records a thrown exception like a returned one. */
    private void putResult(Supplier<CompletableFuture<Void>> request) {
        try {
            putResult(request.get());
        } catch (RuntimeException error) {
            putResult(CompletableFuture.failedFuture(error));
        }
    }

    private void putResult(CompletableFuture<Void> result) {
        expect.put(
                "result",
                result.handle((value, error) ->
                                error == null ? "ok" : error.getClass().getSimpleName())
                        .getNow("pending"));
    }

    private void putLeader() {
        expect.put("partition_state", Reflection.call(leader, "partitionState").toString())
                .put("spso", Reflection.<Long>call(leader, "startOffset"))
                .put("speo", Reflection.<Long>call(leader, "endOffset"))
                .put("delivery_complete_count", Reflection.<Integer>call(leader, "deliveryCompleteCount"))
                .put("next_fetch_offset", leader.nextFetchOffset())
                .put("can_acquire_records", Reflection.<Boolean>call(leader, "canAcquireRecords"));
        ArrayNode records = expect.putArray("records");
        Map<Long, InFlightBatch> batches = Reflection.call(leader, "cachedState");
        for (InFlightBatch batch : batches.values()) {
            for (long offset = batch.firstOffset(); offset <= batch.lastOffset(); offset++) {
                InFlightState state = batch.offsetState() == null
                        ? new InFlightState(batch.batchState(), batch.batchDeliveryCount(), batch.batchMemberId())
                        : batch.offsetState().get(offset);
                int member = state.memberId().isEmpty() ? 0 : Integer.parseInt(state.memberId());
                records.addArray()
                        .add(offset)
                        .add(state.state().id())
                        .add(state.deliveryCount())
                        .add(member);
            }
        }
    }

    private static void putState(
            ObjectNode state, int stateEpoch, long startOffset, int count, List<PersisterStateBatch> batches) {
        state.put("state_epoch", stateEpoch).put("start_offset", startOffset).put("delivery_complete_count", count);
        ArrayNode list = state.putArray("state_batches");
        batches.forEach(batch -> list.addArray()
                .add(batch.firstOffset())
                .add(batch.lastOffset())
                .add(batch.deliveryState())
                .add(batch.deliveryCount()));
    }

    private String member() {
        return String.valueOf(number("member"));
    }

    private int number(String field) {
        return Integer.parseInt(op.required(field).asText());
    }
}
