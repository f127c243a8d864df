// The controller's methods are visible only in its package.
package org.apache.kafka.controller;

import java.util.*;
import java.util.function.Consumer;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.metadata.*;
import org.apache.kafka.metadata.*;
import org.apache.kafka.server.common.*;

/**
 * Shows a bug of docs/findings with the controller's own classes, and without a cluster. It is written for Kafka 4.4.
 *
 * The argument names the bug. The program prints the partition after each step. If the bug is present, it prints a
 * line that starts with `BUG`, and exits with 1.
 */
public class ControllerBugs {
    static final Uuid TOPIC = new Uuid(1, 1);
    static final long BROKER_EPOCH = 1;

    public static void main(String[] args) {
        switch (String.join(" ", args)) {
            case "removed-replica-elected" -> new ControllerBugs(1, 2, 3).removedReplicaElected();
            case "reassigned-below-min-isr" -> new ControllerBugs(1, 2, 3).reassignedBelowMinIsr();
            case "stuck-reassignment" -> new ControllerBugs(1, 2).replacedReassignment(1, 2);
            case "deleted-replica" -> new ControllerBugs(1, 2).replacedReassignment(1, 2, 3);
            case "cleared-elr" -> new ControllerBugs(1, 2).clearedElr();
            case "removed-last-leader" -> new ControllerBugs(1, 2).removedLastLeader();
            case "stale-elr-index" -> new ControllerBugs(1, 2).staleElrIndex();
            default -> {
                System.err.println("error: name one bug; accepted are removed-replica-elected, reassigned-below-min-isr, "
                    + "stuck-reassignment, deleted-replica, cleared-elr, removed-last-leader and stale-elr-index");
                System.exit(2);
            }
        }
    }

    void removedReplicaElected() {
        fence(2);
        fence(3);
        reassign(4, 2, 3);
        joinIsr(4);
        boolean isDeleted = !Replicas.contains(partition().replicas, 1);
        reassign(1, 2, 3);
        fence(4);
        failIf(isDeleted && partition().leader == 1, "broker 1 leads, although it has deleted its log");
    }

    void reassignedBelowMinIsr() {
        fence(2);
        fence(3);
        reassign(4, 3);
        joinIsr(4);
        reassign(4, 2, 3);
        failIf(partition().isr.length < 2, "the reassignment has reduced the ISR below min.insync.replicas");
    }

    void replacedReassignment(int... target) {
        reassign(1, 3);
        reassign(target);
        if (Replicas.contains(partition().replicas, 3)) joinIsr(3);
        failIf(!Arrays.equals(partition().replicas, target), "all replicas are in sync, but they are not the requested ones");
    }

    void clearedElr() {
        fence(2);
        fence(1);
        setMinIsr(1);
        unfence(1);
        unfence(2);
        failIf(!partition().hasLeader(), "all brokers are back, but there is no leader");
    }

    void removedLastLeader() {
        setMinIsr(1);
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, "orders");
        var change = Map.of("unclean.leader.election.enable", Map.entry(OpType.SET, "true"));
        step("unclean elections", records -> records.addAll(settings.incrementalAlterConfig(topic, change, false, false).records()));

        fence(4);
        reassign(3, 4);
        joinIsr(3);
        fence(2);
        fence(1);
        var cancellation = new AlterPartitionReassignmentsRequestData.ReassignablePartition().setReplicas(null);
        step("cancel", records -> controller.alterPartitionReassignment("orders", cancellation, records, true));

        try {
            step("1 registers", records -> controller.handleBrokerShutdown(1, false, records));
        } catch (IllegalArgumentException thrown) {
            failIf(true, "the registration throws " + thrown);
        }
    }

    void staleElrIndex() {
        fence(2);
        setMinIsr(1);
        unfence(2);
        joinIsr(2);
        controller.replay(new RemoveTopicRecord().setTopicId(TOPIC));
        System.out.println("delete the topic");

        try {
            // The controller calls this when broker 2 registers after a crash.
            controller.handleBrokerShutdown(2, false, new ArrayList<>());
        } catch (RuntimeException thrown) {
            failIf(true, "the registration throws " + thrown);
        }
    }

    final FeatureControlManager features = new FeatureControlManager.Builder()
        .setQuorumFeatures(new QuorumFeatures(0, QuorumFeatures.defaultSupportedFeatureMap(false), List.of(0))).build();
    final ClusterControlManager brokers = new ClusterControlManager.Builder()
        .setFeatureControlManager(features).setBrokerShutdownHandler((broker, isClean, records) -> { }).build();
    final ConfigurationControlManager settings = new ConfigurationControlManager.Builder()
        .setFeatureControl(features).setKafkaConfigSchema(kafka.server.KafkaRaftServer.configSchema()).build();
    final ReplicationControlManager controller = new ReplicationControlManager.Builder()
        .setFeatureControl(features).setClusterControl(brokers).setConfigurationControl(settings).build();

    /** Creates brokers 1 to 4, and one partition with the ELR and `min.insync.replicas=2`. */
    ControllerBugs(Integer... replicas) {
        features.replay(new FeatureLevelRecord().setName("metadata.version").setFeatureLevel(MetadataVersion.latestProduction().featureLevel()));
        features.replay(new FeatureLevelRecord().setName("eligible.leader.replicas.version").setFeatureLevel((short) 1));
        for (int id = 1; id <= 4; id++) {
            brokers.replay(new RegisterBrokerRecord().setBrokerId(id).setBrokerEpoch(BROKER_EPOCH).setFenced(false).setLogDirs(List.of(Uuid.randomUuid())), id);
        }
        controller.replay(new TopicRecord().setName("orders").setTopicId(TOPIC));
        controller.replay(new PartitionRecord().setTopicId(TOPIC).setPartitionId(0).setReplicas(List.of(replicas)).setIsr(List.of(replicas))
            .setDirectories(Arrays.stream(replicas).map(brokers::defaultDir).toList()).setLeader(1).setLeaderEpoch(0).setPartitionEpoch(0));
        setMinIsr(2);
    }

    void fence(int broker) {
        step("fence " + broker, records -> controller.handleBrokerFenced(broker, records));
    }

    void unfence(int broker) {
        step("unfence " + broker, records -> controller.handleBrokerUnfenced(broker, BROKER_EPOCH, records));
    }

    void reassign(int... replicas) {
        var target = new AlterPartitionReassignmentsRequestData.ReassignablePartition().setReplicas(Replicas.toList(replicas));
        step("reassign to " + target.replicas(), records -> controller.alterPartitionReassignment("orders", target, records, true));
    }

    void setMinIsr(int value) {
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, "orders");
        var change = Map.of("min.insync.replicas", Map.entry(OpType.SET, "" + value));
        step("min.insync.replicas=" + value, records -> records.addAll(settings.incrementalAlterConfig(topic, change, false, false).records()));
    }

    /** Sends the leader's request to add a follower to the ISR. */
    void joinIsr(int broker) {
        var change = new AlterPartitionRequestData.PartitionData().setLeaderEpoch(partition().leaderEpoch).setPartitionEpoch(partition().partitionEpoch);
        for (int id : Replicas.copyWith(partition().isr, broker)) {
            change.newIsrWithEpochs().add(new AlterPartitionRequestData.BrokerState().setBrokerId(id).setBrokerEpoch(BROKER_EPOCH));
        }
        var request = new AlterPartitionRequestData().setBrokerId(partition().leader).setBrokerEpoch(BROKER_EPOCH)
            .setTopics(List.of(new AlterPartitionRequestData.TopicData().setTopicId(TOPIC).setPartitions(List.of(change))));
        var context = new ControllerRequestContext(new RequestHeaderData().setRequestApiVersion(request.highestSupportedVersion()), null, OptionalLong.empty());
        step(broker + " catches up", records -> records.addAll(controller.alterPartition(context, request).records()));
    }

    /** Applies the metadata records that `action` produces. */
    void step(String name, Consumer<List<ApiMessageAndVersion>> action) {
        var records = new ArrayList<ApiMessageAndVersion>();
        action.accept(records);
        for (var record : records) {
            if (record.message() instanceof PartitionChangeRecord change) controller.replay(change);
            else if (record.message() instanceof ClearElrRecord clear) controller.replay(clear);
            else if (record.message() instanceof ConfigRecord setting) settings.replay(setting);
            else brokers.replay((BrokerRegistrationChangeRecord) record.message());
        }
        var state = partition();
        System.out.printf("%-22s replicas %s, adding %s, removing %s, leader %d, ISR %s, ELR %s%n", name, Replicas.toList(state.replicas),
            Replicas.toList(state.addingReplicas), Replicas.toList(state.removingReplicas), state.leader, Replicas.toList(state.isr), Replicas.toList(state.elr));
    }

    PartitionRegistration partition() {
        return controller.getPartition(TOPIC, 0);
    }

    static void failIf(boolean isPresent, String bug) {
        if (isPresent) {
            System.out.println("BUG: " + bug);
            System.exit(1);
        }
    }
}
