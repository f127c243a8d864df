import static org.mockito.Mockito.*;

import java.io.File;
import java.util.*;
import kafka.cluster.*;
import kafka.log.*;
import kafka.server.*;
import kafka.utils.ZkUtils;
import org.apache.kafka.common.requests.PartitionState;
import scala.Tuple2;
import scala.collection.JavaConversions;
import scala.collection.Seq;

/** The calls that Kafka 0.10.1 and 0.10.2 share. */
abstract class Broker010 extends Broker {
    // A manager has threads and is slow to stop, so sequences with equal settings share one.
    private final Map<Map<String, ?>, ReplicaManager> managers = new HashMap<>();
    ReplicaManager manager;
    Partition partition;
    Replica local;

    abstract ReplicaManager newManager(KafkaConfig config, ZkUtils zooKeeper);

    abstract Replica newLocalReplica(String topic, File folder, int id, LogConfig config);

    @Override
    void create(String topic, File folder, int id, long lagMs) {
        ZkUtils zooKeeper = stub(ZkUtils.class);
        when(zooKeeper.conditionalUpdatePersistentPath(any(), any(), anyInt(), any()))
                .thenReturn(new Tuple2<>(true, 0));
        manager = managers.computeIfAbsent(
                Map.of(
                        "broker.id",
                        id,
                        "replica.lag.time.max.ms",
                        lagMs,
                        "replica.fetch.wait.max.ms",
                        0,
                        "log.dirs",
                        folder.getParent(),
                        "zookeeper.connect",
                        ""),
                settings -> newManager(new KafkaConfig(settings, false), zooKeeper));
        local = newLocalReplica(topic, folder, id, new LogConfig(Map.of()));
        partition = local.partition();
        partition.addReplicaIfNotExists(local);
    }

    @Override
    void elect(int leader, int epoch, List<Integer> isr, List<Integer> replicas) {
        var state = new PartitionState(0, leader, epoch, isr, 0, new HashSet<>(replicas));
        if (leader == local.brokerId()) {
            partition.makeLeader(0, state, 0);
        } else {
            partition.makeFollower(0, state, 0);
        }
    }

    /** Kafka takes this minimum in its fetcher thread, which does not run here. */
    @Override
    void followHighWatermark(long leaderHw) {
        local.highWatermark_$eq(new LogOffsetMetadata(Math.min(leo(), leaderHw), -1, -1));
    }

    @Override
    void checkIsr() {
        partition.maybeShrinkIsr(manager.config().replicaLagTimeMaxMs());
    }

    @Override
    long leo() {
        return local.logEndOffset().messageOffset();
    }

    @Override
    long hw() {
        return local.highWatermark().messageOffset();
    }

    @Override
    boolean isInIsr(int replica) {
        return partition.inSyncReplicas().contains(partition.getReplica(replica).get());
    }

    @Override
    void close() {
        local.log().get().close();
    }

    static <T> Seq<T> seq(T element) {
        return JavaConversions.asScalaBuffer(List.of(element));
    }
}
