package org.apache.kafka.controller;

import static org.apache.kafka.controller.ControllerTestContext.firstDirectory;
import static org.apache.kafka.controller.ControllerTestContext.secondDirectory;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.Set;
import org.apache.kafka.common.metadata.PartitionRecord;
import org.apache.kafka.common.metadata.TopicRecord;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.junit.jupiter.api.Test;

/** Each test passes on Kafka 4.4.0, and no fix may break it. */
public class FixHazardsTest {
    /** A fix of stuck-reassignment fails here if it counts removed replicas as added ones. */
    @Test
    public void testReplacedReassignmentKeepsTwoCopies() throws Exception {
        var ctx = new ControllerTestContext(2, List.of(1, 2, 3));
        ctx.fence(2);
        ctx.fence(3);
        ctx.reassign(4, 5, 3);
        ctx.joinIsr(4);

        // Broker 6 replaces both brokers that have the committed records, so Kafka must wait for another copy.
        ctx.reassign(6, 2, 3);
        ctx.joinIsr(6);
        assertEquals(Set.of(1, 4, 6), ctx.isr(), "the ISR");
    }

    /**
     * Shows why the fix of stuck-reassignment needs the fix of reassigned-below-min-isr.
     *
     * <p>Kafka 4.4.0 forgets that broker 4 is being added. It takes the second request for a decrease of the
     * replication factor, and waits. With the correct lists, only a test of {@code min.insync.replicas} makes it wait.
     */
    @Test
    public void testReplacedReassignmentKeepsThreeCopies() throws Exception {
        var ctx = new ControllerTestContext(3, List.of(1, 2, 3));
        ctx.fence(3);
        ctx.reassign(4, 2, 3);
        ctx.reassign(4, 5, 3);

        // Only two of the requested replicas are in sync, so brokers 1 and 2 must stay.
        ctx.joinIsr(4);
        ctx.joinIsr(5);
        assertEquals(Set.of(1, 2, 4, 5), ctx.isr(), "the ISR");

        ctx.unfence(3);
        ctx.joinIsr(3);
        assertEquals(List.of(4, 5, 3), ctx.replicas());
    }

    /** A fix of removed-directory must still trust a replica that moves between two working directories. */
    @Test
    public void testMovedReplicaStaysInElr() throws Exception {
        var ctx = new ControllerTestContext(2, List.of(1, 2));
        ctx.assignDirectory(2, secondDirectory(2));
        ctx.fence(2);
        ctx.unfence(2);

        ctx.assignDirectory(2, firstDirectory(2));
        assertEquals(Set.of(2), ctx.elr(), "the ELR");
    }

    /**
     * Each node counts partition epochs itself, so a fix of stale-min-isr must change the controller and the brokers
     * together. This test fails if only one of {@code ReplicationControlManager} and {@code TopicDelta} has the fix, as
     * in a rolling upgrade.
     */
    @Test
    public void testLeaderCanChangeIsrAfterClearElrRecord() throws Exception {
        var ctx = new ControllerTestContext(1, List.of(1, 2, 3));
        MetadataDelta brokerDelta =
                new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
        brokerDelta.replay(
                new TopicRecord().setName(ControllerTestContext.TOPIC).setTopicId(ctx.topicId));
        brokerDelta.replay(new PartitionRecord()
                .setTopicId(ctx.topicId)
                .setPartitionId(0)
                .setReplicas(List.of(1, 2, 3))
                .setIsr(List.of(1, 2, 3))
                .setLeader(1)
                .setPartitionEpoch(ctx.partition().partitionEpoch));

        for (ApiMessageAndVersion record : ctx.setMinIsr(2)) {
            brokerDelta.replay(record.message());
        }

        MetadataImage brokerImage = brokerDelta.apply(MetadataProvenance.EMPTY);
        int epochOfLeader = brokerImage.topics().getPartition(ctx.topicId, 0).partitionEpoch;
        assertEquals(Errors.NONE, ctx.proposeIsr(epochOfLeader, 1, 2));
    }
}
