package org.apache.kafka.controller;

import java.util.*;
import java.util.function.Supplier;
import kafka.server.KafkaRaftServer;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.metadata.*;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.internals.LogContext;
import org.apache.kafka.metadata.*;
import org.apache.kafka.server.common.*;
import org.apache.kafka.timeline.SnapshotRegistry;

/**
 * Kafka's real managers of features, settings, brokers and partitions.
 * This class stands in for `QuorumController` and Raft: it commits and replays each record immediately. The clock is fake.
 */
class Managers {
    static final long SESSION_MS = 9000;
    static final String CLUSTER_ID = "cluster";
    static final String MIN_ISR = "min.insync.replicas";
    private static final int NODE_ID = 3000;

    static class Clock implements Time {
        private long nowMs;

        @Override
        public long milliseconds() {
            return nowMs;
        }

        @Override
        public long nanoseconds() {
            return nowMs * 1_000_000;
        }

        @Override
        public void sleep(long ms) {
            nowMs += ms;
        }

        public void waitObject(Object object, Supplier<Boolean> condition, long deadlineMs) {
            throw new AssertionError("the controller never waits");
        }
    }

    final boolean hasElr;
    final Clock clock = new Clock();
    final FeatureControlManager features;
    final ConfigurationControlManager configs;
    final ClusterControlManager cluster;
    final ReplicationControlManager replication;
    /** The topics that exist. */
    final Map<String, Uuid> topicIds = new TreeMap<>();
    /** Deleted topics stay in this map. */
    private final Map<Uuid, String> topicNames = new HashMap<>();
    /** A label for each record of the current step. */
    final List<String> labels = new ArrayList<>();

    long nextOffset = 1;
    /** Stays true if a record cannot be replayed. A real controller then exits. */
    boolean isReplaying;

    Managers(boolean hasElr) {
        this.hasElr = hasElr;
        var registry = new SnapshotRegistry(new LogContext());
        var quorum = new QuorumFeatures(NODE_ID, QuorumFeatures.defaultSupportedFeatureMap(false), List.of(NODE_ID));
        features = new FeatureControlManager.Builder()
                .setSnapshotRegistry(registry)
                .setQuorumFeatures(quorum)
                .build();
        configs = new ConfigurationControlManager.Builder()
                .setSnapshotRegistry(registry)
                .setNodeId(NODE_ID)
                .setFeatureControl(features)
                .setKafkaConfigSchema(KafkaRaftServer.configSchema())
                .build();
        cluster = new ClusterControlManager.Builder()
                .setSnapshotRegistry(registry)
                .setTime(clock)
                .setClusterId(CLUSTER_ID)
                .setSessionTimeoutNs(SESSION_MS * 1_000_000)
                .setFeatureControlManager(features)
                .setBrokerShutdownHandler(this::onRestart)
                .build();
        replication = new ReplicationControlManager.Builder()
                .setSnapshotRegistry(registry)
                .setFeatureControl(features)
                .setClusterControl(cluster)
                .setConfigurationControl(configs)
                .build();

        // A new cluster starts with these records. They get no offsets, because isrlab does not have them.
        features.replay(new FeatureLevelRecord()
                .setName(MetadataVersion.FEATURE_NAME)
                .setFeatureLevel(MetadataVersion.latestProduction().featureLevel()));
        if (hasElr) {
            features.replay(new FeatureLevelRecord()
                    .setName(EligibleLeaderReplicasVersion.FEATURE_NAME)
                    .setFeatureLevel((short) 1));
            configs.replay(new ConfigRecord()
                    .setResourceType(ConfigResource.Type.BROKER.id())
                    .setResourceName("")
                    .setName(MIN_ISR)
                    .setValue("1"));
        }
        cluster.activate();
    }

    private void onRestart(int broker, boolean isClean, List<ApiMessageAndVersion> records) {
        replication.handleBrokerShutdown(broker, isClean, records);
    }

    /** Returns null if the partition does not exist. */
    PartitionRegistration partition(String topic, int number) {
        return topicIds.containsKey(topic) ? replication.getPartition(topicIds.get(topic), number) : null;
    }

    int partitionCount(String topic) {
        int count = 0;
        while (partition(topic, count) != null) {
            count++;
        }
        return count;
    }

    /** Returns −1 if the broker is not registered. */
    long epoch(int broker) {
        BrokerRegistration registration = cluster.registration(broker);
        return registration == null ? -1 : registration.epoch();
    }

    boolean hasSession(int broker) {
        return cluster.heartbeatManager().hasValidSession(broker, epoch(broker));
    }

    /** Returns the brokers with a session, in the order of the hash table that Kafka searches for expired ones. */
    List<Integer> sessionOrder() {
        try {
            var table = BrokerHeartbeatTracker.class.getDeclaredField("contactTimes");
            table.setAccessible(true);
            return ((Map<?, ?>) table.get(cluster.heartbeatManager().tracker()))
                    .keySet().stream()
                            .map(BrokerIdAndEpoch.class::cast)
                            .filter(session -> session.epoch() == epoch(session.id()))
                            .map(BrokerIdAndEpoch::id)
                            .toList();
        } catch (ReflectiveOperationException error) {
            throw new AssertionError(error);
        }
    }

    /** Returns the partitions that `BrokersToElrs` lists for a broker, except for one entry of each that does have it in its ELR. */
    List<String> staleElrEntries(int broker) {
        var stale = new ArrayList<String>();
        var seen = new HashSet<TopicIdPartition>();
        replication.brokersToElrs().partitionsWithBrokerInElr(broker).forEachRemaining(entry -> {
            PartitionRegistration state = replication.getPartition(entry.topicId(), entry.partitionId());
            if (state == null || !Replicas.contains(state.elr, broker) || !seen.add(entry)) {
                stale.add(name(entry.topicId(), entry.partitionId()));
            }
        });
        return stale;
    }

    /** Replays the records of a result, and returns its response. */
    <T> T commit(ControllerResult<T> result) {
        isReplaying = true;
        for (ApiMessageAndVersion record : result.records()) {
            labels.add(replay(record.message()));
            nextOffset++;
        }
        isReplaying = false;
        return result.response();
    }

    /** Replaces the random id of a new topic, so that a script always has the same recording. */
    void fixTopicId(List<ApiMessageAndVersion> records) {
        var id = new Uuid(1, topicNames.size());
        for (ApiMessageAndVersion record : records) {
            if (record.message() instanceof TopicRecord topic) {
                topic.setTopicId(id);
            } else if (record.message() instanceof PartitionRecord partition) {
                partition.setTopicId(id);
            }
        }
    }

    /** Hands a record to its manager, and returns its label. */
    private String replay(ApiMessage message) {
        if (message instanceof RegisterBrokerRecord record) {
            cluster.replay(record, nextOffset);
            return "register_broker " + record.brokerId();
        } else if (message instanceof UnregisterBrokerRecord record) {
            cluster.replay(record);
            return "unregister_broker " + record.brokerId();
        } else if (message instanceof BrokerRegistrationChangeRecord record) {
            cluster.replay(record);
            return "broker_change " + record.brokerId()
                    + (record.fenced() > 0 ? " fence" : record.fenced() < 0 ? " unfence" : " controlled_shutdown");
        } else if (message instanceof ConfigRecord record) {
            configs.replay(record);
            return "config " + record.resourceName() + " " + record.name();
        } else if (message instanceof ClearElrRecord record) {
            replication.replay(record);
            return "clear_elr " + record.topicName();
        } else if (message instanceof TopicRecord record) {
            replication.replay(record);
            topicIds.put(record.name(), record.topicId());
            topicNames.put(record.topicId(), record.name());
            return "topic " + record.name();
        } else if (message instanceof RemoveTopicRecord record) {
            replication.replay(record);
            topicIds.remove(topicNames.get(record.topicId()));
            return "remove_topic " + topicNames.get(record.topicId());
        } else if (message instanceof PartitionRecord record) {
            replication.replay(record);
            return "partition " + name(record.topicId(), record.partitionId());
        } else if (message instanceof PartitionChangeRecord record) {
            replication.replay(record);
            return "partition_change " + name(record.topicId(), record.partitionId());
        }
        throw new AssertionError("the recorder cannot replay " + message);
    }

    private String name(Uuid topicId, int number) {
        return topicNames.get(topicId) + "-" + number;
    }
}
