import static org.mockito.Mockito.*;

import java.util.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.internals.LogContext;
import org.apache.kafka.coordinator.common.runtime.*;
import org.apache.kafka.coordinator.share.*;
import org.apache.kafka.coordinator.share.metrics.ShareCoordinatorMetrics;
import org.apache.kafka.server.share.SharePartitionKey;
import org.apache.kafka.server.share.persister.*;
import org.apache.kafka.timeline.SnapshotRegistry;

/** Drives Kafka's {@code ShareCoordinatorShard} for one share partition. Its records are committed immediately. */
class Coordinator {
    static final String GROUP = "group";
    static final Uuid TOPIC = new Uuid(1, 1);

    private final ShareCoordinatorShard shard;
    private long records;

    /** Begins with a snapshot that has no delivery complete count, like one from before KIP-1226. */
    Coordinator(int stateEpoch, long startOffset, List<PersisterStateBatch> batches) {
        var config = new ShareCoordinatorConfig(new AbstractConfig(ShareCoordinatorConfig.CONFIG_DEF, Map.of(), false));
        shard = new ShareCoordinatorShard.Builder(config)
                .withSnapshotRegistry(new SnapshotRegistry(new LogContext()))
                .withCoordinatorMetrics(mock(ShareCoordinatorMetrics.class, RETURNS_MOCKS))
                .withTopicPartition(new TopicPartition("__share_group_state", 0))
                .withTime(mock(Time.class))
                .build();
        var topic = mock(CoordinatorMetadataImage.TopicMetadata.class);
        when(topic.partitionCount()).thenReturn(1);
        var image = mock(CoordinatorMetadataImage.class);
        when(image.topicMetadata(TOPIC)).thenReturn(Optional.of(topic));
        shard.onLoaded(image);
        var snapshot = new ShareGroupOffset.Builder()
                .setStateEpoch(stateEpoch)
                .setStartOffset(startOffset)
                .setDeliveryCompleteCount(-1)
                .setStateBatches(batches)
                .build();
        replay(ShareCoordinatorRecordHelpers.newShareSnapshotRecord(GROUP, TOPIC, 0, snapshot));
    }

    ReadShareGroupStateResponseData read(int leaderEpoch) {
        var partition = new ReadShareGroupStateRequestData.PartitionData().setLeaderEpoch(leaderEpoch);
        var topic = new ReadShareGroupStateRequestData.ReadStateData()
                .setTopicId(TOPIC)
                .setPartitions(List.of(partition));
        return commit(shard.readStateAndMaybeUpdateLeaderEpoch(
                new ReadShareGroupStateRequestData().setGroupId(GROUP).setTopics(List.of(topic))));
    }

    WriteShareGroupStateResponseData write(PartitionStateBatchData write) {
        var batches = write.stateBatches().stream().map(batch -> new WriteShareGroupStateRequestData.StateBatch()
                .setFirstOffset(batch.firstOffset())
                .setLastOffset(batch.lastOffset())
                .setDeliveryState(batch.deliveryState())
                .setDeliveryCount(batch.deliveryCount()));
        var partition = new WriteShareGroupStateRequestData.PartitionData()
                .setLeaderEpoch(write.leaderEpoch())
                .setStateEpoch(write.stateEpoch())
                .setStartOffset(write.startOffset())
                .setDeliveryCompleteCount(write.deliveryCompleteCount())
                .setStateBatches(batches.toList());
        var topic = new WriteShareGroupStateRequestData.WriteStateData()
                .setTopicId(TOPIC)
                .setPartitions(List.of(partition));
        return commit(shard.writeState(
                new WriteShareGroupStateRequestData().setGroupId(GROUP).setTopics(List.of(topic))));
    }

    /** Resets the group's offset in a new state epoch. */
    void alter(long startOffset) {
        var partition = new InitializeShareGroupStateRequestData.PartitionData()
                .setStateEpoch(state().stateEpoch() + 1)
                .setStartOffset(startOffset);
        var topic = new InitializeShareGroupStateRequestData.InitializeStateData()
                .setTopicId(TOPIC)
                .setPartitions(List.of(partition));
        commit(shard.initializeState(
                new InitializeShareGroupStateRequestData().setGroupId(GROUP).setTopics(List.of(topic))));
    }

    ShareGroupOffset state() {
        return Reflection.call(shard, "getShareStateMapValue", SharePartitionKey.getInstance(GROUP, TOPIC, 0));
    }

    private <T> T commit(CoordinatorResult<T, CoordinatorRecord> result) {
        result.records().forEach(this::replay);
        return result.response();
    }

    private void replay(CoordinatorRecord record) {
        shard.replay(records++, -1, (short) -1, record);
    }
}
