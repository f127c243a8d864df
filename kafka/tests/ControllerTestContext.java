// The controller's methods are visible only in its package.
package org.apache.kafka.controller;

import static isrlab.Reflection.call;
import static isrlab.Reflection.field;
import static org.apache.kafka.controller.ControllerRequestContextUtil.anonymousContextFor;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.clients.admin.FeatureUpdate.UpgradeType;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.AlterPartitionReassignmentsRequestData.ReassignablePartition;
import org.apache.kafka.common.message.AlterPartitionRequestData;
import org.apache.kafka.common.message.AlterPartitionRequestData.BrokerState;
import org.apache.kafka.common.message.AlterPartitionRequestData.PartitionData;
import org.apache.kafka.common.message.AlterPartitionRequestData.TopicData;
import org.apache.kafka.common.message.BrokerHeartbeatRequestData;
import org.apache.kafka.common.message.BrokerRegistrationRequestData;
import org.apache.kafka.common.message.BrokerRegistrationRequestData.Feature;
import org.apache.kafka.common.message.CreateTopicsResponseData.CreatableTopicResult;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.RecordTestUtils;
import org.apache.kafka.metadata.Replicas;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.kafka.server.common.EligibleLeaderReplicasVersion;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.server.common.TopicIdPartition;
import org.junit.platform.commons.support.ReflectionSupport;

/**
 * A controller with the ELR, brokers 1 to 6 with two log directories each, and the partition orders-0.
 *
 * <p>Kafka's private {@code ReplicationControlTestContext} does the work.
 */
final class ControllerTestContext {
    static final String TOPIC = "orders";
    private static final int BROKER_COUNT = 6;

    final Uuid topicId;
    private final Object kafkaContext;
    private final ReplicationControlManager replicationControl;
    private final ConfigurationControlManager configurationControl;
    private final ClusterControlManager clusterControl;
    private final FeatureControlManager featureControl;
    private final Set<Integer> fencedBrokers = new HashSet<>();

    ControllerTestContext(int minIsr, List<Integer> replicas) throws Exception {
        String builderName = ReplicationControlManagerTest.class.getName() + "$ReplicationControlTestContext$Builder";
        Object builder = ReflectionSupport.newInstance(Class.forName(builderName));
        call(builder, "setMetadataVersion", MetadataVersion.latestProduction());
        call(builder, "setIsElrEnabled", true);
        kafkaContext = call(builder, "build");
        replicationControl = field(kafkaContext, "replicationControl");
        configurationControl = field(kafkaContext, "configurationControl");
        clusterControl = field(kafkaContext, "clusterControl");
        featureControl = field(kafkaContext, "featureControl");

        for (int broker = 1; broker <= BROKER_COUNT; broker++) {
            Object brokerAndDirectories =
                    new Object[] {broker, List.of(firstDirectory(broker), secondDirectory(broker))};
            call(kafkaContext, "registerBrokersWithDirs", brokerAndDirectories);
            unfence(broker);
        }

        int[][] assignment = {Replicas.toArray(replicas)};
        topicId = ((CreatableTopicResult) call(kafkaContext, "createTestTopic", TOPIC, assignment)).topicId();
        setMinIsr(minIsr);
    }

    static Uuid firstDirectory(int broker) {
        return new Uuid(1, broker);
    }

    static Uuid secondDirectory(int broker) {
        return new Uuid(2, broker);
    }

    PartitionRegistration partition() {
        return replicationControl.getPartition(topicId, 0);
    }

    int leader() {
        return partition().leader;
    }

    List<Integer> replicas() {
        return Replicas.toList(partition().replicas);
    }

    Set<Integer> isr() {
        return Replicas.toSet(partition().isr);
    }

    Set<Integer> elr() {
        return Replicas.toSet(partition().elr);
    }

    void fence(int broker) {
        fencedBrokers.add(broker);
        call(kafkaContext, "fenceBrokers", fencedBrokers);
    }

    void unfence(int broker) {
        fencedBrokers.remove(broker);
        call(kafkaContext, "unfenceBrokers", (Object) new Integer[] {broker});
    }

    void registerAfterCrash(int broker) {
        call(kafkaContext, "handleBrokersShutdown", false, new Integer[] {broker});
    }

    /** Registers a fenced broker that found the file of a clean shutdown in each of {@code directories}. */
    void registerAfterCleanShutdown(int broker, List<Uuid> directories) {
        var request = new BrokerRegistrationRequestData()
                .setClusterId(clusterControl.clusterId())
                .setBrokerId(broker)
                .setIncarnationId(Uuid.randomUuid())
                .setLogDirs(directories)
                .setPreviousBrokerEpoch(brokerEpoch(broker));
        var features = featureControl.finalizedFeatures(Long.MAX_VALUE);
        for (var feature : features.featureMap().entrySet()) {
            Feature supported = new Feature()
                    .setName(feature.getKey())
                    .setMinSupportedVersion(feature.getValue())
                    .setMaxSupportedVersion(feature.getValue());
            request.features().add(supported);
        }

        // The epoch stays the same, because Kafka's context always sends heartbeats with the first one.
        var result = clusterControl.registerBroker(request, brokerEpoch(broker), features, true);
        replay(result.records());
    }

    /** Sends the AssignReplicasToDirs request with which a broker reports where its log is. */
    void assignDirectory(int broker, Uuid directory) {
        call(kafkaContext, "assignReplicasToDirs", broker, Map.of(new TopicIdPartition(topicId, 0), directory));
    }

    void failDirectory(int broker, Uuid directory) {
        var heartbeat = new BrokerHeartbeatRequestData()
                .setBrokerId(broker)
                .setBrokerEpoch(brokerEpoch(broker))
                .setCurrentMetadataOffset(1)
                .setOfflineLogDirs(List.of(directory));
        replay(replicationControl.processBrokerHeartbeat(heartbeat, 0).records());
    }

    void deleteTopic() {
        call(kafkaContext, "deleteTopic", anonymousContextFor(ApiKeys.DELETE_TOPICS), topicId);
    }

    void disableElr() {
        String feature = EligibleLeaderReplicasVersion.FEATURE_NAME;
        var result = configurationControl.updateFeatures(
                Map.of(feature, (short) 0), Map.of(feature, UpgradeType.SAFE_DOWNGRADE), false, 0);
        assertEquals(Errors.NONE, result.response().error());
        RecordTestUtils.replayAll(featureControl, result.records());
        replay(result.records());
    }

    List<ApiMessageAndVersion> setMinIsr(int minIsr) {
        return setTopicConfig("min.insync.replicas", Integer.toString(minIsr));
    }

    /** Returns the records of the change. */
    List<ApiMessageAndVersion> setTopicConfig(String key, String value) {
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, TOPIC);
        var change = Map.of(key, Map.entry(OpType.SET, value));
        var result = configurationControl.incrementalAlterConfig(topic, change, false, false);
        assertEquals(Errors.NONE, result.response().error());
        replay(result.records());
        return result.records();
    }

    void reassign(Integer... replicas) {
        alterReassignment(List.of(replicas));
    }

    void cancelReassignment() {
        alterReassignment(null);
    }

    void joinIsr(int broker) {
        Errors error = proposeIsr(partition().partitionEpoch, Replicas.copyWith(partition().isr, broker));

        // A change that completes a reassignment succeeds with one of these two errors.
        if (error != Errors.NEW_LEADER_ELECTED && error != Errors.FENCED_LEADER_EPOCH) assertEquals(Errors.NONE, error);
    }

    /** Sends the AlterPartition request of a leader that has read the metadata up to {@code partitionEpoch}. */
    Errors proposeIsr(int partitionEpoch, int... isr) {
        var change = new PartitionData().setLeaderEpoch(partition().leaderEpoch).setPartitionEpoch(partitionEpoch);
        for (int member : isr) {
            var state = new BrokerState().setBrokerId(member).setBrokerEpoch(brokerEpoch(member));
            change.newIsrWithEpochs().add(state);
        }
        var request = new AlterPartitionRequestData()
                .setBrokerId(leader())
                .setBrokerEpoch(brokerEpoch(leader()))
                .setTopics(List.of(new TopicData().setTopicId(topicId).setPartitions(List.of(change))));

        var result = replicationControl.alterPartition(anonymousContextFor(ApiKeys.ALTER_PARTITION), request);
        replay(result.records());
        var response = result.response().topics().get(0).partitions().get(0);
        return Errors.forCode(response.errorCode());
    }

    private void alterReassignment(List<Integer> replicas) {
        List<ApiMessageAndVersion> records = new ArrayList<>();
        var target = new ReassignablePartition().setReplicas(replicas);
        replicationControl.alterPartitionReassignment(TOPIC, target, records, true);
        replay(records);
    }

    private long brokerEpoch(int broker) {
        return clusterControl.registration(broker).epoch();
    }

    private void replay(List<ApiMessageAndVersion> records) {
        call(kafkaContext, "replay", records);
    }
}
