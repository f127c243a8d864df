import static org.mockito.Mockito.*;

import java.io.File;
import java.io.IOException;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import kafka.cluster.DelayedOperations;
import kafka.cluster.Partition;
import org.apache.kafka.common.*;
import org.apache.kafka.common.compress.Compression;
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

/** Drives Kafka 4.4. */
class Broker44 extends Broker {
    private static final long BROKER_EPOCH = 1;
    private static final Uuid TOPIC_ID = new Uuid(1, 1);

    private final Time time = clock(Time.class);
    private int id;
    private UnifiedLog log;
    private Partition partition;

    @Override
    void create(String topic, File folder, int id, long lagMs) throws IOException {
        this.id = id;
        MetadataCache metadata = stub(MetadataCache.class);
        when(metadata.getAliveBrokerEpoch(anyInt())).thenReturn(Optional.of(BROKER_EPOCH));
        AlterPartitionManager controller = stub(AlterPartitionManager.class);
        when(controller.submit(any(), any())).thenAnswer(call -> {
            LeaderAndIsr proposal = call.getArgument(1);
            return CompletableFuture.completedFuture(proposal.withPartitionEpoch(proposal.partitionEpoch() + 1));
        });
        int never = Integer.MAX_VALUE;
        log = UnifiedLog.create(folder, new LogConfig(Map.of()), 0, 0, mock(Scheduler.class, RETURNS_MOCKS), new BrokerTopicStats(), time,
            never, new ProducerStateManagerConfig(never, false), never, new LogDirFailureChannel(1), true, Optional.of(TOPIC_ID));
        partition = new Partition(new TopicPartition(topic, 0), lagMs, id, () -> BROKER_EPOCH, time,
            stub(AlterPartitionListener.class), stub(DelayedOperations.class), metadata, null, controller, Option.apply(TOPIC_ID));
        partition.setLog(log, false);
    }

    @Override
    void elect(int leader, int epoch, List<Integer> isr, List<Integer> replicas) {
        var state = new PartitionRegistration.Builder()
            .setReplicas(Replicas.toArray(replicas))
            .setDirectories(DirectoryId.unassignedArray(replicas.size()))
            .setIsr(Replicas.toArray(isr))
            .setLeader(leader)
            .setLeaderRecoveryState(LeaderRecoveryState.RECOVERED)
            .setLeaderEpoch(epoch)
            .setPartitionEpoch(partition.getPartitionEpoch() + 1)
            .build();
        if (leader == id) {
            partition.makeLeader(state, false, null, Option.apply(TOPIC_ID), Option.empty());
        } else {
            partition.makeFollower(state, false, null, Option.apply(TOPIC_ID), Option.empty());
        }
    }

    @Override
    void appendAsLeader() {
        partition.appendRecordsToLeader(oneRecord(0), AppendOrigin.CLIENT, 1, RequestLocal.noCaching(), VerificationGuard.SENTINEL, (short) 0);
    }

    @Override
    void appendAsFollower() {
        partition.appendRecordsToFollowerOrFutureReplica(oneRecord(leo()), false, partition.getLeaderEpoch());
    }

    @Override
    void followHighWatermark(long leaderHw) throws IOException {
        log.maybeUpdateHighWatermark(leaderHw);
    }

    @Override
    void fetch(int follower, long offset) {
        var params = new FetchParams(follower, BROKER_EPOCH, 0, 0, FETCH_BYTES, FetchIsolation.LOG_END, Optional.empty());
        var request = new FetchRequest.PartitionData(TOPIC_ID, offset, 0, FETCH_BYTES, Optional.empty());
        partition.fetchRecords(params, request, nowMs, FETCH_BYTES, true, true);
    }

    @Override
    void checkIsr() {
        partition.maybeShrinkIsr();
    }

    @Override
    long leo() {
        return log.logEndOffset();
    }

    @Override
    long hw() {
        return log.highWatermark();
    }

    @Override
    boolean isInIsr(int replica) {
        return partition.inSyncReplicaIds().contains(replica);
    }

    @Override
    Follower follower(int replica) {
        if (partition.getReplica(replica).isEmpty()) {
            return null;
        }
        var state = partition.getReplica(replica).get().stateSnapshot();
        return new Follower(state.logEndOffset(), state.lastCaughtUpTimeMs(), state.lastFetchTimeMs(), state.lastFetchLeaderLogEndOffset());
    }

    @Override
    void close() {
        log.close();
    }

    private MemoryRecords oneRecord(long offset) {
        return MemoryRecords.withRecords(offset, Compression.NONE, partition.getLeaderEpoch(), new SimpleRecord(nowMs, new byte[1]));
    }
}
