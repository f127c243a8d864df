package kafka.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.Mockito.doAnswer;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.when;

import java.lang.reflect.Constructor;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import kafka.server.ReplicaManager;
import kafka.server.metadata.BrokerMetadataPublisher;
import kafka.server.metadata.DynamicConfigPublisher;
import org.apache.kafka.common.DirectoryId;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.metadata.ConfigRecord;
import org.apache.kafka.common.metadata.TopicRecord;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.server.common.RequestLocal;
import org.apache.kafka.server.storage.log.FetchIsolation;
import org.apache.kafka.server.storage.log.FetchParams;
import org.apache.kafka.storage.internals.log.AppendOrigin;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import org.apache.kafka.storage.internals.log.VerificationGuard;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import scala.Option;

/** Each test fails on Kafka 4.4.0. Its name starts with the name of a bug in docs/bugs, or of an ISR rule. */
public class LeaderBugsTest extends AbstractPartitionTest {
    private static final int MAX_BYTES = 1024;
    private static final short ACKS_ALL = -1;

    private final int leader = brokerId();
    private final int second = leader + 1;
    private final int third = leader + 2;

    @BeforeEach
    public void unfenceFollowers() {
        for (int follower : List.of(second, third)) {
            when(metadataCache().getAliveBrokerEpoch(follower)).thenReturn(Optional.of(defaultBrokerEpoch(follower)));
        }
    }

    @Test
    public void testForgottenProposal() {
        makeLeader(0, 0, leader);
        setMinIsr(2);
        fetch(third, 0);
        alterPartitionManager().completeIsrUpdate(1);
        fetch(second, 0);
        assertEquals(Set.of(leader, second, third), maximalIsr());

        // The record of the first change arrives while the second is in flight. The controller can still accept it.
        makeLeader(0, 1, leader, third);
        time().sleep(partition().replicaLagTimeMaxMs() + 1);
        produce();
        fetch(third, 1);
        assertCommitWaitsFor(second);

        alterPartitionManager().completeIsrUpdate(2);
        assertEquals(Set.of(leader, second, third), partition().partitionState().isr());
    }

    @Test
    public void testStaleFetchOffset() {
        makeLeader(0, 0, leader, second, third);
        setMinIsr(2);
        produce();
        fetch(third, 1);

        // The second broker leads epoch 1, so the third truncates the record.
        // This broker reads both elections together.
        makeLeader(2, 2, leader, third);
        assertCommitWaitsFor(third);
    }

    /** This is the first path of the bug. {@code ControllerBugsTest} has the second. */
    @Test
    public void testStaleMinIsr() throws Exception {
        makeLeader(0, 0, leader, second);
        produce();

        // One update raises the setting from 1 to 2, and then moves the follower to the ELR.
        String topic = topicPartition().topic();
        MetadataDelta delta =
                new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
        delta.replay(new TopicRecord().setName(topic).setTopicId(topicId().get()));
        delta.replay(new ConfigRecord()
                .setResourceType(ConfigResource.Type.TOPIC.id())
                .setResourceName(topic)
                .setName("min.insync.replicas")
                .setValue("2"));

        // The publisher chooses the order of these two steps.
        ReplicaManager replicaManager = mock(ReplicaManager.class);
        doAnswer(invocation -> makeLeader(0, 1, leader)).when(replicaManager).applyDelta(any(), any());
        DynamicConfigPublisher configPublisher = mock(DynamicConfigPublisher.class);
        doAnswer(invocation -> setMinIsr(2)).when(configPublisher).onMetadataUpdate(any(), any());

        var publisher = newWithMocks(BrokerMetadataPublisher.class, logManager(), replicaManager, configPublisher);
        publisher._firstPublish_$eq(false);
        publisher.onMetadataUpdate(delta, delta.apply(MetadataProvenance.EMPTY), null);

        assertEquals(Set.of(leader), partition().partitionState().isr());
        assertEquals(2, log().config().minInSyncReplicas);
        assertEquals(0, log().highWatermark(), "the high watermark below min.insync.replicas");
    }

    @Test
    public void testCaughtUpJoin() {
        makeLeader(0, 0, leader, third);
        produce();
        fetch(third, 1);
        produce();

        // The follower reaches the high watermark, but it has never been caught up. The next shrink would remove it.
        time().sleep(partition().replicaLagTimeMaxMs() + 1);
        fetch(second, 1);
        assertEquals(Set.of(leader, third), maximalIsr(), "the maximal ISR");

        fetch(second, 2);
        assertEquals(Set.of(leader, second, third), maximalIsr());
    }

    /** The record must be committed when the follower has a copy, and no earlier. */
    private void assertCommitWaitsFor(int follower) {
        assertEquals(0, log().highWatermark(), "the high watermark before the follower has the record");
        fetch(follower, 1);
        assertEquals(1, log().highWatermark());
    }

    private boolean makeLeader(int leaderEpoch, int partitionEpoch, int... isr) {
        PartitionRegistration registration = new PartitionRegistration.Builder()
                .setReplicas(new int[] {leader, second, third})
                .setDirectories(DirectoryId.unassignedArray(3))
                .setIsr(isr)
                .setLeader(leader)
                .setLeaderRecoveryState(LeaderRecoveryState.RECOVERED)
                .setLeaderEpoch(leaderEpoch)
                .setPartitionEpoch(partitionEpoch)
                .build();
        return partition().makeLeader(registration, false, offsetCheckpoints(), topicId(), Option.empty());
    }

    private LogConfig setMinIsr(int minIsr) {
        return log().updateConfig(new LogConfig(Map.of("min.insync.replicas", minIsr)));
    }

    private void produce() {
        var record = new SimpleRecord(time().milliseconds(), new byte[1]);
        var records = MemoryRecords.withRecords(Compression.NONE, record);
        partition()
                .appendRecordsToLeader(
                        records,
                        AppendOrigin.CLIENT,
                        ACKS_ALL,
                        RequestLocal.noCaching(),
                        VerificationGuard.SENTINEL,
                        (short) 0);
    }

    private void fetch(int follower, long offset) {
        long brokerEpoch = defaultBrokerEpoch(follower);
        var params = new FetchParams(follower, brokerEpoch, 0, 0, MAX_BYTES, FetchIsolation.LOG_END, Optional.empty());
        var leaderEpoch = Optional.of(partition().getLeaderEpoch());
        var request = new FetchRequest.PartitionData(topicId().get(), offset, 0, MAX_BYTES, leaderEpoch);
        partition().fetchRecords(params, request, time().milliseconds(), MAX_BYTES, true, true);
    }

    private Set<Integer> maximalIsr() {
        return partition().partitionState().maximalIsr();
    }

    private UnifiedLog log() {
        return partition().localLogOrException();
    }

    /** Calls the only constructor with the given arguments, and with mocks for its other parameters. */
    private static <T> T newWithMocks(Class<T> type, Object... given) throws Exception {
        Constructor<?> constructor = type.getConstructors()[0];
        List<Object> arguments = new ArrayList<>();
        for (Class<?> parameter : constructor.getParameterTypes()) {
            Optional<Object> match =
                    Arrays.stream(given).filter(parameter::isInstance).findAny();
            arguments.add(match.orElseGet(() -> mock(parameter)));
        }
        return type.cast(constructor.newInstance(arguments.toArray()));
    }
}
