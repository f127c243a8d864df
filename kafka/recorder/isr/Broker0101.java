import static org.mockito.Mockito.mock;

import java.io.File;
import java.util.concurrent.atomic.AtomicBoolean;
import kafka.api.PartitionFetchInfo;
import kafka.cluster.Replica;
import kafka.common.TopicAndPartition;
import kafka.log.*;
import kafka.message.*;
import kafka.server.*;
import kafka.utils.*;
import org.apache.kafka.common.metrics.Metrics;
import scala.Option;
import scala.Tuple2;

/** Drives Kafka 0.10.1. */
class Broker0101 extends Broker010 {
    private final Time time = clock(Time.class);

    @Override
    ReplicaManager newManager(KafkaConfig config, ZkUtils zooKeeper) {
        return new ReplicaManager(
                config, new Metrics(), time, time, zooKeeper, null, null, new AtomicBoolean(), null, Option.empty());
    }

    @Override
    Replica newLocalReplica(String topic, File folder, int id, LogConfig config) {
        var log = new Log(folder, config, 0, stub(Scheduler.class), time);
        return new Replica(id, manager.getOrCreatePartition(topic, 0), time, 0, Option.apply(log));
    }

    @Override
    void appendAsLeader() {
        partition.appendMessagesToLeader(oneRecord(), 1);
    }

    @Override
    void appendAsFollower() {
        local.log().get().append(oneRecord(), true);
    }

    @Override
    void fetch(int follower, long offset) {
        var request =
                new Tuple2<>(new TopicAndPartition(partition.topic(), 0), new PartitionFetchInfo(offset, FETCH_BYTES));
        manager.fetchMessages(0, follower, 0, FETCH_BYTES, false, seq(request), stub(ReplicaQuota.class), mock());
    }

    @Override
    Follower follower(int replica) {
        Replica state = partition.getReplica(replica).get();
        return new Follower(state.logEndOffset().messageOffset(), state.lastCaughtUpTimeMs(), null, null);
    }

    private static ByteBufferMessageSet oneRecord() {
        return new ByteBufferMessageSet(seq(new Message(new byte[1])));
    }
}
