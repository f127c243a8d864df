import java.io.File;
import java.io.IOException;
import java.lang.reflect.*;
import java.util.*;
import java.util.concurrent.ScheduledFuture;
import java.util.stream.*;
import kafka.cluster.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.metadata.*;
import org.apache.kafka.server.common.RequestLocal;
import org.apache.kafka.server.partition.*;
import org.apache.kafka.server.storage.log.*;
import org.apache.kafka.server.util.Scheduler;
import org.apache.kafka.storage.internals.log.*;
import org.apache.kafka.storage.log.metrics.BrokerTopicStats;
import scala.Option;

/**
 * Broker 1, whose `Partition`, `Replica` and `UnifiedLog` are Kafka's. This class stands for `ReplicaManager`,
 * the metadata cache, the purgatory of produce requests and the fetcher thread. No fetch waits for data.
 */
class Broker {
    static final int ID = 1;
    static final long EPOCH = 100;
    static final Uuid TOPIC_ID = new Uuid(1, 1);

    private static final long START_MS = 1_000_000;
    private static final long LAG_MS = 10;
    private static final int MAX = Integer.MAX_VALUE;
    private static final int RECORD_BYTES = oneRecord(0, 0).sizeInBytes();
    private static final BrokerTopicStats STATS = new BrokerTopicStats();
    private static final Map<Integer, LogConfig> CONFIGS = new HashMap<>();

    /** A fetch response without an error. `diverging` is null if the follower need not truncate. */
    record Fetched(FetchResponseData.EpochEndOffset diverging) {}

    long nowMs = START_MS;
    /** The metadata that it has applied; null before the first. */
    Controller.Image image;
    /** Null while the broker has no replica. */
    Partition partition;

    /** What the broker has sent in the current step, by field of the recording. */
    private final Map<String, String> outputs = new LinkedHashMap<>();

    final Channel channel = new Channel(request -> output("sent", request));
    /** The end offsets of the records with acks=all that have no response yet. */
    private final List<Long> waiting = new ArrayList<>();

    private UnifiedLog log;

    /** Applies metadata in the order of `BrokerMetadataPublisher`: the cache, the partition, and the topic's settings. */
    void apply(Controller.Image next) throws IOException {
        Controller.PartitionState state = next.partition();
        boolean hasChanged = image == null || !state.equals(image.partition());
        image = next;
        if (!state.replicas().contains(ID)) {
            deleteReplica();
            return;
        }

        if (partition == null) {
            createReplica();
        }
        if (hasChanged) {
            takeRole(state);
        }
        log.updateConfig(config());
    }

    /** Appends one record, and returns whether the leader accepted it. */
    boolean append(int acks) {
        try {
            var info = partition.appendRecordsToLeader(
                    oneRecord(0, 0),
                    AppendOrigin.CLIENT,
                    acks,
                    RequestLocal.noCaching(),
                    VerificationGuard.SENTINEL,
                    (short) 0);
            if (acks == -1) {
                waiting.add(info.lastOffset() + 1);
            }
            completeProduceRequests();
            if (acks != -1) {
                respondToProducer(info.lastOffset() + 1, Errors.NONE);
            }
            return true;
        } catch (NotLeaderOrFollowerException | NotEnoughReplicasException error) {
            respondToProducer(log.logEndOffset() + 1, Errors.forException(error));
            return false;
        }
    }

    /** Returns null if the leader refuses the fetch. */
    Fetched fetch(Peer.Fetch fetch) {
        var params = new FetchParams(
                fetch.follower(), fetch.brokerEpoch(), 0, 0, MAX, FetchIsolation.LOG_END, Optional.empty());
        var lastEpoch = Optional.of(fetch.lastFetchedEpoch()).filter(epoch -> epoch != Peer.NO_EPOCH);
        var request = new FetchRequest.PartitionData(
                TOPIC_ID, fetch.offset(), 0, MAX, Optional.of(fetch.leaderEpoch()), lastEpoch);
        try {
            LogReadInfo read = partition.fetchRecords(params, request, nowMs, MAX, true, true);
            var diverging = read.divergingEpoch().orElse(null);
            Recorder.count(diverging == null ? "fetches: NONE" : "fetches: diverging");
            output(
                    "response",
                    diverging == null
                            ? read.fetchedData().records.sizeInBytes() / RECORD_BYTES + " records, hw "
                                    + read.highWatermark()
                            : "epoch " + diverging.epoch() + " ends at " + diverging.endOffset());
            return new Fetched(diverging);
        } catch (NotLeaderOrFollowerException | FencedLeaderEpochException | UnknownLeaderEpochException error) {
            Recorder.count("fetches: " + Errors.forException(error).name());
            output("response", Errors.forException(error).name());
            return null;
        }
    }

    /** As a follower, keeps the first `shared` records of its log, and appends the rest of `epochs`. */
    void replicate(int shared, List<Integer> epochs, long leaderHighWatermark) throws IOException {
        if (log.truncateTo(shared)) {
            Recorder.count("truncations of broker 1");
        }
        for (int offset = shared; offset < epochs.size(); offset++) {
            partition.appendRecordsToFollowerOrFutureReplica(
                    oneRecord(offset, epochs.get(offset)), false, partition.getLeaderEpoch());
        }
        log.maybeUpdateHighWatermark(leaderHighWatermark);
    }

    /** Returns what the broker has sent since the last call. */
    Map<String, String> takeOutputs() {
        var taken = new LinkedHashMap<>(outputs);
        outputs.clear();
        return taken;
    }

    /** Returns the fields that sim/tests/vectors/isr/README.md describes. An empty value means none. */
    Map<String, String> state() {
        var state = new LinkedHashMap<String, String>();
        boolean exists = partition != null;
        PartitionState isr = exists ? partition.partitionState() : null;
        state.put("epochs", exists ? partition.getLeaderEpoch() + "/" + partition.getPartitionEpoch() : "");
        state.put("leo", String.valueOf(exists ? log.logEndOffset() : 0));
        state.put("hw", String.valueOf(exists ? log.highWatermark() : 0));
        state.put("isr", exists ? join(isr.isr()) : "");
        state.put("maximal_isr", exists ? join(isr.maximalIsr()) : "");
        state.put(
                "pending",
                isr instanceof PendingPartitionChange change
                        ? join(change.sentLeaderAndIsr().isr())
                        : "");
        for (int id = ID + 1; id <= Controller.BROKERS; id++) {
            state.put("follower_" + id, exists ? follower(id) : "");
        }
        return state;
    }

    void deleteReplica() throws IOException {
        if (partition != null) {
            partition.delete();
            completeProduceRequests();
            log.delete();
            partition = null;
        }
    }

    private void createReplica() throws IOException {
        Time time = stub(Time.class, (self, method, args) -> nowMs);
        InvocationHandler ignore = (self, method, args) -> null;
        var scheduler = stub(
                Scheduler.class, (self, method, args) -> stub(ScheduledFuture.class, (task, call, arguments) -> false));
        var purgatory = new DelayedOperations(null, null, null, null, null, null) {
            @Override
            public void checkAndCompleteAll() {
                completeProduceRequests();
            }

            @Override
            public int numDelayedDelete() {
                return 0;
            }
        };
        File folder = new File(System.getProperty("java.io.tmpdir"), "orders-0");
        log = UnifiedLog.create(
                folder,
                config(),
                0,
                0,
                scheduler,
                STATS,
                time,
                MAX,
                new ProducerStateManagerConfig(MAX, false),
                MAX,
                new LogDirFailureChannel(1),
                true,
                Optional.of(TOPIC_ID));
        partition = new Partition(
                log.topicPartition(),
                LAG_MS,
                ID,
                () -> EPOCH,
                time,
                stub(AlterPartitionListener.class, ignore),
                purgatory,
                stub(MetadataCache.class, this::lookUpBroker),
                null,
                channel.manager,
                Option.apply(TOPIC_ID));
        partition.setLog(log, false);
    }

    private Object lookUpBroker(Object cache, Method method, Object[] args) {
        Controller.Registration broker = image.brokers().get(args[0]);
        return switch (method.getName()) {
            case "isBrokerFenced" -> broker.phase() == Controller.Phase.FENCED;
            case "isBrokerShuttingDown" -> broker.phase() == Controller.Phase.STOPPING;
            case "getAliveBrokerEpoch" ->
                broker.phase() == Controller.Phase.FENCED ? Optional.empty() : Optional.of(broker.epoch());
            default -> throw new UnsupportedOperationException(method.getName());
        };
    }

    private void takeRole(Controller.PartitionState state) {
        var registration = new PartitionRegistration.Builder()
                .setReplicas(Replicas.toArray(state.replicas()))
                .setDirectories(DirectoryId.unassignedArray(state.replicas().size()))
                .setIsr(Replicas.toArray(state.isr()))
                .setLeader(state.leader())
                .setLeaderRecoveryState(LeaderRecoveryState.RECOVERED)
                .setLeaderEpoch(state.leaderEpoch())
                .setPartitionEpoch(state.partitionEpoch())
                .build();
        if (state.leader() == ID) {
            if (partition.makeLeader(registration, false, null, Option.apply(TOPIC_ID), Option.empty())) {
                Recorder.count("leaderships of broker 1");
            }
        } else if (partition.makeFollower(registration, false, null, Option.apply(TOPIC_ID), Option.empty())) {
            completeProduceRequests();
        }
    }

    /** Does what `DelayedProduce.tryComplete` does for each waiting record. */
    private void completeProduceRequests() {
        waiting.removeIf(end -> {
            var result = partition.checkEnoughReplicasReachOffset(end);
            boolean isComplete = (Boolean) result._1() || result._2() != Errors.NONE;
            if (isComplete) {
                respondToProducer(end, result._2());
            }
            return isComplete;
        });
    }

    private void respondToProducer(long endOffset, Errors error) {
        Recorder.count("produce responses: " + error.name());
        output("produced", endOffset - 1 + " " + error.name());
    }

    private void output(String field, String value) {
        outputs.merge(field, value, (earlier, later) -> earlier + ", " + later);
    }

    private String follower(int id) {
        if (partition.getReplica(id).isEmpty()) {
            return "";
        }
        var state = partition.getReplica(id).get().stateSnapshot();
        // Before the first fetch, the leader's offset is 0 or -1. No fetch offset is below either.
        return state.logEndOffset() + " " + time(state.lastCaughtUpTimeMs()) + " " + time(state.lastFetchTimeMs()) + " "
                + Math.max(state.lastFetchLeaderLogEndOffset(), 0);
    }

    private LogConfig config() {
        // Small indexes make a new log cheaper.
        return CONFIGS.computeIfAbsent(
                image.minIsr(),
                minIsr -> new LogConfig(Map.of("min.insync.replicas", minIsr, "segment.index.bytes", 1024)));
    }

    private static String time(long ms) {
        return ms < START_MS ? "never" : String.valueOf(ms - START_MS);
    }

    private static String join(Collection<Integer> ids) {
        return ids.stream().sorted().map(String::valueOf).collect(Collectors.joining(","));
    }

    /** Each record is a batch of its own, so that a fetch can start at any offset. */
    private static MemoryRecords oneRecord(long offset, int epoch) {
        return MemoryRecords.withRecords(offset, Compression.NONE, epoch, new SimpleRecord(START_MS, new byte[1]));
    }

    static <T> T stub(Class<T> type, InvocationHandler handler) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
    }
}
