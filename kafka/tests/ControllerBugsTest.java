package org.apache.kafka.controller;

import static org.apache.kafka.controller.ControllerTestContext.firstDirectory;
import static org.apache.kafka.controller.ControllerTestContext.secondDirectory;
import static org.apache.kafka.metadata.LeaderConstants.NO_LEADER;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** Each test fails on Kafka 4.4.0. Its name starts with the name of a bug in docs/bugs. */
public class ControllerBugsTest {
    @Test
    public void testRemovedReplicaElected() throws Exception {
        var ctx = new ControllerTestContext(2, List.of(1, 2, 3));
        ctx.fence(2);
        ctx.fence(3);

        // Broker 1 stops being a replica, so it deletes its log.
        ctx.reassign(4, 2, 3);
        ctx.joinIsr(4);
        assumeFalse(ctx.replicas().contains(1), "the fix of reassigned-below-min-isr closes this path");

        ctx.reassign(1, 2, 3);
        ctx.fence(4);
        assertEquals(NO_LEADER, ctx.leader(), "the leader while no active broker has the records");

        ctx.unfence(3);
        assertEquals(3, ctx.leader());
    }

    /** Unlike the test above, this path does not depend on reassigned-below-min-isr. */
    @Test
    public void testRemovedReplicaElectedAfterCancellation() throws Exception {
        var ctx = new ControllerTestContext(2, List.of(1, 2));
        ctx.fence(2);
        ctx.reassign(1, 3, 4);
        ctx.joinIsr(3);

        // Broker 3 stops being a replica, so it deletes its log.
        ctx.cancelReassignment();
        assertEquals(List.of(1, 2), ctx.replicas());

        ctx.reassign(1, 3);
        ctx.fence(1);
        assertEquals(NO_LEADER, ctx.leader(), "the leader while no active broker has the records");

        ctx.unfence(1);
        assertEquals(1, ctx.leader());
    }

    @Test
    public void testRemovedDirectory() throws Exception {
        var ctx = new ControllerTestContext(2, List.of(1, 2, 3));
        ctx.assignDirectory(2, secondDirectory(2));
        ctx.fence(3);
        ctx.failDirectory(2, secondDirectory(2));
        assertEquals(Set.of(2), ctx.elr());

        // The operator restarts broker 2 without the failed directory. The broker creates an empty log in the other.
        ctx.fence(2);
        ctx.registerAfterCleanShutdown(2, List.of(firstDirectory(2)));
        ctx.assignDirectory(2, firstDirectory(2));
        ctx.unfence(2);

        ctx.fence(1);
        assertEquals(NO_LEADER, ctx.leader(), "the leader while no active broker has the records");

        ctx.unfence(1);
        assertEquals(1, ctx.leader());
    }

    @Test
    public void testDisabledElr() throws Exception {
        var ctx = new ControllerTestContext(2, List.of(1, 2, 3));
        ctx.fence(3);
        ctx.fence(2);
        assertEquals(Set.of(2), ctx.elr());

        // From now on, broker 1 commits records without broker 2.
        ctx.disableElr();
        ctx.setMinIsr(1);

        ctx.unfence(2);
        ctx.fence(1);
        assertEquals(NO_LEADER, ctx.leader(), "the leader while no active broker has the records");
    }

    @Test
    public void testClearedElr() throws Exception {
        var ctx = new ControllerTestContext(2, List.of(1, 2));
        ctx.fence(2);
        ctx.fence(1);
        assertEquals(Set.of(1, 2), ctx.elr());

        ctx.setMinIsr(1);
        ctx.unfence(1);
        ctx.unfence(2);
        assertEquals(1, ctx.leader(), "the leader after all brokers have returned");
    }

    /** This is the second path of the bug. {@code LeaderBugsTest} has the first. */
    @Test
    public void testStaleMinIsrWithOldProposal() throws Exception {
        var ctx = new ControllerTestContext(1, List.of(1, 2));
        int epochOfLeader = ctx.partition().partitionEpoch;
        ctx.setMinIsr(2);

        // The leader has not read the new setting, so it would commit without broker 2.
        ctx.proposeIsr(epochOfLeader, 1);
        assertEquals(Set.of(), ctx.elr(), "the ELR");
    }

    @Test
    public void testReassignedBelowMinIsr() throws Exception {
        var ctx = new ControllerTestContext(2, List.of(1, 2, 3));
        ctx.fence(2);
        ctx.fence(3);
        ctx.reassign(4, 3);
        ctx.joinIsr(4);

        // Broker 4 is the only requested replica in the ISR, so broker 1 must stay.
        ctx.reassign(4, 2, 3);
        assertEquals(Set.of(1, 4), ctx.isr(), "the ISR");

        ctx.unfence(3);
        ctx.joinIsr(3);
        assertEquals(List.of(4, 2, 3), ctx.replicas());
    }

    @Test
    public void testRemovedLastLeader() throws Exception {
        var ctx = new ControllerTestContext(1, List.of(1, 2));
        ctx.setTopicConfig("unclean.leader.election.enable", "true");
        ctx.fence(4);
        ctx.reassign(3, 4);
        ctx.joinIsr(3);

        // The cancellation removes broker 3, which is the last leader.
        ctx.fence(2);
        ctx.fence(1);
        ctx.cancelReassignment();
        assertDoesNotThrow(() -> ctx.registerAfterCrash(1));

        ctx.unfence(1);
        assertEquals(1, ctx.leader());
    }

    @Test
    public void testStaleElrIndex() throws Exception {
        var ctx = new ControllerTestContext(2, List.of(1, 2));
        ctx.fence(2);
        assertEquals(Set.of(2), ctx.elr());

        // The change clears the ELR, but not the index `brokersToElrs`. Broker 2's return does not repair the index.
        ctx.setMinIsr(1);
        ctx.unfence(2);
        ctx.joinIsr(2);

        ctx.deleteTopic();
        assertDoesNotThrow(() -> ctx.registerAfterCrash(2));
    }

    @Test
    public void testStaleDirectoryIndex() throws Exception {
        var ctx = new ControllerTestContext(2, List.of(1, 2));
        ctx.assignDirectory(2, secondDirectory(2));
        ctx.fence(2);
        ctx.fence(1);
        assertEquals(Set.of(), ctx.isr());

        // With an empty ISR, the deletion leaves the partition in the index `directoriesToPartitions`.
        ctx.deleteTopic();
        ctx.unfence(2);
        assertDoesNotThrow(() -> ctx.failDirectory(2, secondDirectory(2)));
    }

    @Test
    public void testStuckReassignment() throws Exception {
        var ctx = new ControllerTestContext(2, List.of(1, 2));
        ctx.reassign(1, 3);

        // Both requested replicas are in sync, so there is nothing to wait for.
        ctx.reassign(1, 2);
        assertEquals(List.of(1, 2), ctx.replicas(), "the replicas");
    }

    @Test
    public void testStuckReassignmentDeletesRequestedReplica() throws Exception {
        var ctx = new ControllerTestContext(2, List.of(1, 2));
        ctx.reassign(1, 3);

        // The first request removes broker 2, but the second keeps it.
        ctx.reassign(1, 2, 3);
        ctx.joinIsr(3);
        assertEquals(List.of(1, 2, 3), ctx.replicas(), "the replicas");
    }
}
