package org.apache.kafka.controller;

import static org.apache.kafka.controller.Steps.fields;

import java.util.*;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.StaleBrokerEpochException;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.metadata.*;

/** Builds Kafka's requests, and calls the managers as `QuorumController` does. Each method records one step. */
class Requests {
    private final Managers kafka;
    private final Steps steps;

    Requests(Managers kafka, Steps steps) {
        this.kafka = kafka;
        this.steps = steps;
    }

    void advance(long ms) {
        steps.run("advance", fields(), response -> kafka.clock.sleep(ms));
    }

    /** Returns the broker's epoch, or −1 after an error. */
    long register(int broker, long incarnation, long previousEpoch) {
        var request = new BrokerRegistrationRequestData()
                .setBrokerId(broker)
                .setClusterId(Managers.CLUSTER_ID)
                .setIncarnationId(new Uuid(broker, incarnation))
                .setPreviousBrokerEpoch(previousEpoch)
                .setLogDirs(List.of(new Uuid(broker, 0)));
        request.listeners()
                .add(new BrokerRegistrationRequestData.Listener()
                        .setName("PLAINTEXT")
                        .setHost("localhost")
                        .setPort(9092));
        FinalizedControllerFeatures features = kafka.features.finalizedFeatures(Long.MAX_VALUE);
        features.featureMap().forEach((name, level) -> request.features()
                .add(new BrokerRegistrationRequestData.Feature()
                        .setName(name)
                        .setMinSupportedVersion(level)
                        .setMaxSupportedVersion(level)));

        var args = fields("broker", broker, "incarnation", incarnation, "previous_broker_epoch", previousEpoch);
        return (long) steps.run("register_broker", args, response -> {
                    steps.note("stale_elr_entries", kafka.staleElrEntries(broker));
                    response.put(
                            "broker_epoch",
                            kafka.commit(kafka.cluster.registerBroker(request, kafka.nextOffset, features, true))
                                    .epoch());
                })
                .getOrDefault("broker_epoch", -1L);
    }

    void unregister(int broker) {
        steps.run("unregister_broker", fields("broker", broker), response -> {
            steps.note("stale_elr_entries", kafka.staleElrEntries(broker));
            kafka.commit(kafka.replication.unregisterBroker(broker));
        });
    }

    /** Returns whether the broker may shut down. */
    boolean heartbeat(BrokerHeartbeatRequestData request) {
        int broker = request.brokerId();
        return (boolean) steps.run("heartbeat", describe(request), response -> {
                    kafka.cluster.trackBrokerHeartbeat(broker, request.brokerEpoch());
                    long registeredAt = kafka.cluster
                            .registerBrokerRecordOffset(broker)
                            .orElseThrow(() -> new StaleBrokerEpochException("not registered"));
                    BrokerHeartbeatReply reply =
                            kafka.commit(kafka.replication.processBrokerHeartbeat(request, registeredAt));
                    if (reply.inControlledShutdown()) {
                        kafka.cluster
                                .heartbeatManager()
                                .maybeUpdateControlledShutdownOffset(broker, kafka.nextOffset - 1);
                    }
                    response.putAll(fields(
                            "is_caught_up",
                            reply.isCaughtUp(),
                            "is_fenced",
                            reply.isFenced(),
                            "in_controlled_shutdown",
                            reply.inControlledShutdown(),
                            "should_shut_down",
                            reply.shouldShutDown()));
                })
                .getOrDefault("should_shut_down", false);
    }

    void timeOut(BrokerHeartbeatRequestData request) {
        steps.run("heartbeat_timed_out_in_queue", describe(request), response -> {
            kafka.cluster.trackBrokerHeartbeat(request.brokerId(), request.brokerEpoch());
            kafka.replication.processExpiredBrokerHeartbeat(request);
        });
    }

    private static Map<String, Object> describe(BrokerHeartbeatRequestData request) {
        var args = fields(
                "broker",
                request.brokerId(),
                "broker_epoch",
                request.brokerEpoch(),
                "current_metadata_offset",
                request.currentMetadataOffset(),
                "want_fence",
                request.wantFence(),
                "want_shut_down",
                request.wantShutDown());
        args.values().removeIf(Boolean.FALSE::equals);
        return args;
    }

    void fenceStaleBrokers() {
        steps.run("maybe_fence_stale", fields(), response -> {
            boolean hasMore = true;
            while (hasMore) {
                hasMore = kafka.commit(kafka.replication.maybeFenceOneStaleBroker());
            }
            List<Integer> fenced = kafka.labels.stream()
                    .filter(label -> label.endsWith(" fence"))
                    .map(label -> Integer.valueOf(label.split(" ")[1]))
                    .toList();
            response.put("fenced", fenced);
            steps.reached.add("sessions that expire together: " + fenced.size());
        });
    }

    void balanceLeaders() {
        steps.run(
                "maybe_balance_partition_leaders",
                fields(),
                response -> response.put("more", kafka.commit(kafka.replication.maybeBalancePartitionLeaders())));
    }

    void electUncleanLeaders() {
        steps.run(
                "maybe_elect_unclean_leaders",
                fields(),
                response -> response.put("more", kafka.commit(kafka.replication.maybeElectUncleanLeaders())));
    }

    void createTopic(String name, List<List<Integer>> assignments) {
        var topic = new CreateTopicsRequestData.CreatableTopic()
                .setName(name)
                .setNumPartitions(-1)
                .setReplicationFactor((short) -1);
        for (List<Integer> replicas : assignments) {
            topic.assignments()
                    .add(new CreateTopicsRequestData.CreatableReplicaAssignment()
                            .setPartitionIndex(topic.assignments().size())
                            .setBrokerIds(replicas));
        }
        var request = new CreateTopicsRequestData();
        request.topics().add(topic);

        steps.run("create_topic", fields("topic", name, "assignments", assignments, "configs", fields()), response -> {
            var result = kafka.replication.createTopics(context(ApiKeys.CREATE_TOPICS), request, Set.of(name), false);
            kafka.fixTopicId(result.records());
            response.put("error", error(kafka.commit(result).topics().find(name).errorCode()));
        });
    }

    void addPartition(String topic, List<Integer> replicas) {
        int count = kafka.partitionCount(topic) + 1;
        var request = new CreatePartitionsRequestData.CreatePartitionsTopic()
                .setName(topic)
                .setCount(count)
                .setAssignments(
                        List.of(new CreatePartitionsRequestData.CreatePartitionsAssignment().setBrokerIds(replicas)));
        steps.run(
                "create_partitions",
                fields("topic", topic, "count", count, "assignments", List.of(replicas)),
                response -> {
                    var results = kafka.commit(
                            kafka.replication.createPartitions(context(ApiKeys.CREATE_PARTITIONS), List.of(request)));
                    response.put("error", error(results.get(0).errorCode()));
                });
    }

    void deleteTopic(String topic) {
        Uuid id = kafka.topicIds.get(topic);
        steps.run("delete_topic", fields("topic", topic), response -> {
            var results = kafka.commit(kafka.replication.deleteTopics(context(ApiKeys.DELETE_TOPICS), List.of(id)));
            response.put("error", results.get(id).error().name());
        });
    }

    /** An empty `topic` means the cluster's default. A null `value` deletes the setting. */
    void configure(String topic, String key, String value) {
        var resource =
                new ConfigResource(topic.isEmpty() ? ConfigResource.Type.BROKER : ConfigResource.Type.TOPIC, topic);
        Map.Entry<OpType, String> change =
                new AbstractMap.SimpleEntry<>(value == null ? OpType.DELETE : OpType.SET, value);
        steps.run("alter_config", fields("name", topic, "key", key, "value", value), response -> {
            var results = kafka.commit(
                    kafka.configs.incrementalAlterConfigs(Map.of(resource, Map.of(key, change)), false, false));
            response.put("error", results.get(resource).error().name());
        });
    }

    void alterPartition(Proposal proposal) {
        steps.run("alter_partition", proposal.describe(), response -> {
            var results =
                    kafka.commit(kafka.replication.alterPartition(context(ApiKeys.ALTER_PARTITION), proposal.request));
            var reply = results.topics().get(0).partitions().get(0);
            response.put("error", error(reply.errorCode()));
            if (reply.errorCode() == Errors.NONE.code()) {
                response.putAll(fields(
                        "leader",
                        reply.leaderId(),
                        "leader_epoch",
                        reply.leaderEpoch(),
                        "partition_epoch",
                        reply.partitionEpoch(),
                        "isr",
                        reply.isr(),
                        "recovery",
                        LeaderRecoveryState.of(reply.leaderRecoveryState())));
            }
        });
    }

    void elect(String topic, int number, ElectionType type) {
        var request = new ElectLeadersRequestData().setElectionType(type.value);
        request.topicPartitions()
                .add(new ElectLeadersRequestData.TopicPartitions()
                        .setTopic(topic)
                        .setPartitions(List.of(number)));
        steps.run("elect_leaders", fields("type", type, "partitions", List.of(List.of(topic, number))), response -> {
            var results = kafka.commit(kafka.replication.electLeaders(request)).replicaElectionResults();
            String error = error(results.get(0).partitionResult().get(0).errorCode());
            response.putAll(fields("error", error, "results", fields(topic + "-" + number, error)));
        });
    }

    /** Null `replicas` cancel the reassignment. */
    void reassign(String topic, int number, List<Integer> replicas) {
        var target = new AlterPartitionReassignmentsRequestData.ReassignablePartition()
                .setPartitionIndex(number)
                .setReplicas(replicas);
        var request = new AlterPartitionReassignmentsRequestData();
        request.topics()
                .add(new AlterPartitionReassignmentsRequestData.ReassignableTopic()
                        .setName(topic)
                        .setPartitions(List.of(target)));

        steps.run(
                "alter_partition_reassignments",
                fields("topic", topic, "partition", number, "replicas", replicas),
                response -> {
                    short code = kafka.commit(kafka.replication.alterPartitionReassignments(request))
                            .responses()
                            .get(0)
                            .partitions()
                            .get(0)
                            .errorCode();
                    response.put("error", error(code));
                    if (code == Errors.UNKNOWN_SERVER_ERROR.code()) {
                        // Kafka has caught an exception, so provoke it again.
                        try {
                            kafka.replication.alterPartitionReassignment(topic, target, new ArrayList<>(), true);
                        } catch (RuntimeException thrown) {
                            steps.noteFault("request fails", thrown);
                        }
                    }
                });
    }

    private static ControllerRequestContext context(ApiKeys api) {
        return new ControllerRequestContext(
                new RequestHeaderData().setRequestApiVersion(api.latestVersion()), null, OptionalLong.empty());
    }

    private static String error(short code) {
        return Errors.forCode(code).name();
    }
}
