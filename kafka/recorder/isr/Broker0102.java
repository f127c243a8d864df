import static org.mockito.Mockito.mock;

import java.io.File;
import java.util.concurrent.atomic.AtomicBoolean;
import kafka.cluster.Replica;
import kafka.log.*;
import kafka.server.*;
import kafka.utils.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.Record;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.utils.Time;
import scala.Option;
import scala.Tuple2;

/** Drives Kafka 0.10.2. */
class Broker0102 extends Broker010 {
    private final Time time = clock(Time.class);

    @Override
    ReplicaManager newManager(KafkaConfig config, ZkUtils zooKeeper) {
        return new ReplicaManager(
                config, new Metrics(), time, zooKeeper, null, null, new AtomicBoolean(), null, Option.empty());
    }

    @Override
    Replica newLocalReplica(String topic, File folder, int id, LogConfig config) {
        var log = new Log(folder, config, 0, stub(Scheduler.class), time);
        return new Replica(id, manager.getOrCreatePartition(new TopicPartition(topic, 0)), time, 0, Option.apply(log));
    }

    @Override
    void appendAsLeader() {
        partition.appendRecordsToLeader(oneRecord(), 1);
    }

    @Override
    void appendAsFollower() {
        local.log().get().append(oneRecord(), true);
    }

    @Override
    void fetch(int follower, long offset) {
        var request = new Tuple2<>(partition.topicPartition(), new FetchRequest.PartitionData(offset, FETCH_BYTES));
        manager.fetchMessages(0, follower, 0, FETCH_BYTES, false, seq(request), stub(ReplicaQuota.class), mock());
    }

    @Override
    Follower follower(int replica) throws ReflectiveOperationException {
        Replica state = partition.getReplica(replica).get();
        return new Follower(
                state.logEndOffset().messageOffset(),
                state.lastCaughtUpTimeMs(),
                privateField(state, "lastFetchTimeMs"),
                privateField(state, "lastFetchLeaderLogEndOffset"));
    }

    private static long privateField(Replica replica, String name) throws ReflectiveOperationException {
        var field = Replica.class.getDeclaredField(name);
        field.setAccessible(true);
        return field.getLong(replica);
    }

    private static MemoryRecords oneRecord() {
        return MemoryRecords.withRecords(Record.create(new byte[1]));
    }
}
