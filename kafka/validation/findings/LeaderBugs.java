import java.io.File;
import java.lang.reflect.*;
import java.nio.file.Files;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import kafka.cluster.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.utils.*;
import org.apache.kafka.metadata.*;
import org.apache.kafka.server.common.RequestLocal;
import org.apache.kafka.server.partition.*;
import org.apache.kafka.server.storage.log.*;
import org.apache.kafka.server.util.Scheduler;
import org.apache.kafka.storage.internals.log.*;
import org.apache.kafka.storage.log.metrics.BrokerTopicStats;
import scala.Option;

/**
 * Shows a bug of docs/findings with the leader's `Partition` and its log, and without a cluster. It is written for Kafka 4.4.
 *
 * The argument names the bug. The program plays the controller and the followers, and prints the leader's state after
 * each step. If the bug is present, it prints a line that starts with `BUG`, and exits with 1.
 */
public class LeaderBugs {
    static final Uuid TOPIC = new Uuid(1, 1);
    static final long BROKER_EPOCH = 1, LAG_TIME_MS = 30_000;
    static final int MAX = Integer.MAX_VALUE;

    public static void main(String[] args) throws Exception {
        switch (String.join(" ", args)) {
            case "forgotten-proposal" -> new LeaderBugs().forgottenProposal();
            case "stale-fetch-offset" -> new LeaderBugs().staleFetchOffset();
            default -> {
                System.err.println("error: name one bug; accepted are forgotten-proposal and stale-fetch-offset");
                System.exit(2);
            }
        }
    }

    void forgottenProposal() {
        metadata(0, 0, 1);
        fetch(3, 0);
        response.complete(proposal.withPartitionEpoch(1));
        print("the controller accepts 3");
        // The controller accepts broker 2 as well, but that response is late.
        fetch(2, 0);
        metadata(0, 1, 1, 3);
        nowMs += LAG_TIME_MS + 1;
        print("replica.lag.time.max.ms passes");
        produce();
        fetch(3, 1);
        expectWaitFor(2);
    }

    void staleFetchOffset() {
        metadata(0, 0, 1, 2, 3);
        produce();
        fetch(3, 1);
        print("2 leads epoch 1, and 3 truncates to offset 0");
        // Broker 2 stops. Broker 1 reads both elections together, and applies only the last.
        metadata(2, 2, 1, 3);
        expectWaitFor(3);
    }

    /** The follower is in the controller's ISR, so the record must be committed when it has a copy, and no earlier. */
    void expectWaitFor(int follower) {
        if (log.highWatermark() > 0) {
            System.out.println("BUG: the record is committed, but broker " + follower + " can be elected without it");
            System.exit(1);
        }
        fetch(follower, 1);
        if (log.highWatermark() == 0) throw new AssertionError("the whole ISR has the record, but it is not committed");
        System.exit(0);
    }

    final UnifiedLog log;
    final Partition partition;
    long nowMs = 1_000_000;
    /** The leader's latest AlterPartition request, and its response. */
    LeaderAndIsr proposal;
    CompletableFuture<LeaderAndIsr> response;

    /** Creates the replica on broker 1, with `min.insync.replicas=2`. No broker is fenced. */
    LeaderBugs() throws Exception {
        var time = stub(Time.class, (self, method, args) -> nowMs);
        var brokers = stub(MetadataCache.class, (self, method, args) ->
            method.getName().equals("getAliveBrokerEpoch") ? Optional.of(BROKER_EPOCH) : false);
        var controller = stub(AlterPartitionManager.class, (self, method, args) -> {
            proposal = (LeaderAndIsr) args[1];
            response = new CompletableFuture<>();
            return response;
        });
        var noWaitingRequests = new DelayedOperations(null, null, null, null, null, null) {
            @Override
            public void checkAndCompleteAll() { }

            @Override
            public int numDelayedDelete() { return 0; }
        };
        InvocationHandler ignore = (self, method, args) -> null;
        File folder = Files.createTempDirectory("leader-bugs").toFile();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> Utils.closeQuietly(() -> Utils.delete(folder), "the log")));
        log = UnifiedLog.create(new File(folder, "orders-0"), new LogConfig(Map.of("min.insync.replicas", 2)), 0, 0, stub(Scheduler.class, ignore),
            new BrokerTopicStats(), time, MAX, new ProducerStateManagerConfig(MAX, false), MAX, new LogDirFailureChannel(1), true, Optional.of(TOPIC));
        partition = new Partition(log.topicPartition(), LAG_TIME_MS, 1, () -> BROKER_EPOCH, time,
            stub(AlterPartitionListener.class, ignore), noWaitingRequests, brokers, null, controller, Option.apply(TOPIC));
        partition.setLog(log, false);
    }

    void metadata(int leaderEpoch, int partitionEpoch, int... isr) {
        var state = new PartitionRegistration.Builder().setReplicas(new int[] {1, 2, 3}).setDirectories(DirectoryId.unassignedArray(3)).setIsr(isr)
            .setLeader(1).setLeaderRecoveryState(LeaderRecoveryState.RECOVERED).setLeaderEpoch(leaderEpoch).setPartitionEpoch(partitionEpoch).build();
        partition.makeLeader(state, false, null, Option.apply(TOPIC), Option.empty());
        print("metadata: leader epoch " + leaderEpoch + ", partition epoch " + partitionEpoch);
    }

    void produce() {
        var record = MemoryRecords.withRecords(Compression.NONE, new SimpleRecord(nowMs, new byte[1]));
        partition.appendRecordsToLeader(record, AppendOrigin.CLIENT, -1, RequestLocal.noCaching(), VerificationGuard.SENTINEL, (short) 0);
        print("a record with acks=all arrives");
    }

    void fetch(int follower, long offset) {
        var params = new FetchParams(follower, BROKER_EPOCH, 0, 0, MAX, FetchIsolation.LOG_END, Optional.empty());
        var request = new FetchRequest.PartitionData(TOPIC, offset, 0, MAX, Optional.of(partition.getLeaderEpoch()));
        partition.fetchRecords(params, request, nowMs, MAX, true, true);
        print(follower + " fetches from offset " + offset);
    }

    void print(String step) {
        var state = partition.partitionState();
        System.out.printf("%-45s high watermark %d, ISR %s, maximal ISR %s%n",
            step, log.highWatermark(), new TreeSet<>(state.isr()), new TreeSet<>(state.maximalIsr()));
    }

    static <T> T stub(Class<T> type, InvocationHandler handler) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
    }
}
