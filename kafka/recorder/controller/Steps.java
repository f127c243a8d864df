package org.apache.kafka.controller;

import java.util.*;
import java.util.function.Consumer;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.controller.errors.EventHandlerExceptionInfo;
import org.apache.kafka.metadata.*;

/** Records the steps of one sequence. A step is a request or a task, with its response, its records and the states that it changes. */
class Steps {
    record Partition(
            int leader,
            int leaderEpoch,
            int partitionEpoch,
            List<Integer> isr,
            List<Integer> elr,
            List<Integer> lastKnownElr,
            LeaderRecoveryState recovery,
            List<Integer> replicas,
            List<Integer> adding,
            List<Integer> removing) {}

    /** The fields with `hb`, and both offsets, are those of `BrokerHeartbeatManager`. */
    record Broker(
            long epoch,
            long incarnation,
            boolean fenced,
            boolean inControlledShutdown,
            boolean hbFenced,
            boolean hbShuttingDown,
            long metadataOffset,
            long shutdownOffset) {}

    /** An unexpected exception, with Kafka's methods on its stack. */
    record Fault(String effect, String message, List<String> methods) {}

    final List<Map<String, Object>> recorded = new ArrayList<>();
    /** One entry for each response and each notable change. The recorder prints their counts. */
    final List<String> reached = new ArrayList<>();

    private final Managers kafka;
    private Map<String, Partition> partitions = Map.of();
    private Map<String, Broker> brokers = Map.of();
    private Map<String, Object> step;

    Steps(Managers kafka) {
        this.kafka = kafka;
    }

    /** Returns a JSON object with these names and values, in this order. */
    static Map<String, Object> fields(Object... pairs) {
        var fields = new LinkedHashMap<String, Object>();
        for (int i = 0; i < pairs.length; i += 2) {
            fields.put((String) pairs[i], pairs[i + 1]);
        }
        return fields;
    }

    /** Runs and records one step. `handler` fills in the response, which this method also returns. */
    Map<String, Object> run(String op, Map<String, Object> args, Consumer<Map<String, Object>> handler) {
        Map<String, Object> response = fields("error", "NONE");
        if (kafka.isReplaying) {
            return response; // The controller has exited.
        }

        step = fields("op", op, "args", args, "ans", response);
        kafka.labels.clear();
        boolean resigns = false;
        try {
            handler.accept(response);
        } catch (RuntimeException thrown) {
            response.put("error", Errors.forException(thrown).name());
            if (kafka.isReplaying) {
                noteFault("exits", thrown);
            } else if (op.startsWith("maybe_")) {
                noteFault("task fails", thrown); // `PeriodicTaskControlManager` keeps the controller active.
            } else if (EventHandlerExceptionInfo.fromInternal(thrown, OptionalInt::empty)
                    .causesFailover()) {
                noteFault("resigns", thrown);
                resigns = true;
            }
        }

        reached.add(op + ": " + response.get("error"));
        recordEffects();
        recorded.add(step);
        if (resigns) {
            failOver();
        }
        return response;
    }

    /** The same managers become active again. They keep the metadata, and forget the heartbeats. */
    void failOver() {
        run("controller_failover", fields(), response -> {
            kafka.cluster.deactivate();
            kafka.cluster.activate();
        });
    }

    /** Adds a field to the current step, unless the list is empty. */
    void note(String field, List<String> values) {
        if (!values.isEmpty()) {
            step.put(field, values);
        }
    }

    void noteFault(String effect, RuntimeException thrown) {
        List<String> methods = Arrays.stream(thrown.getStackTrace())
                .takeWhile(frame -> !frame.getClassName().equals(Requests.class.getName()))
                .filter(frame -> frame.getClassName().startsWith("org.apache.kafka"))
                .map(StackTraceElement::getMethodName)
                .toList();
        step.put("exception", new Fault(effect, thrown.toString(), methods));
        reached.add("exception: " + effect);
    }

    private void recordEffects() {
        step.put("t", kafka.clock.milliseconds());
        step.put("next_offset", kafka.nextOffset);

        // Only a record can change a partition.
        if (!kafka.labels.isEmpty()) {
            step.put("records", sortedLabels());
            Map<String, Partition> newPartitions = readPartitions();
            newPartitions.forEach((name, state) -> count(partitions.getOrDefault(name, state), state));
            noteChanges("partitions", partitions, newPartitions);
            partitions = newPartitions;
        }

        Map<String, Broker> newBrokers = readBrokers();
        noteChanges("brokers", brokers, newBrokers);
        brokers = newBrokers;
    }

    /** Kafka changes partitions in the order of its hash tables, so each run of such records is sorted. */
    private List<String> sortedLabels() {
        var labels = new ArrayList<>(kafka.labels);
        int start = 0;
        for (int end = 0; end <= labels.size(); end++) {
            if (end == labels.size() || !labels.get(end).startsWith("partition_change")) {
                labels.subList(start, end).sort(null);
                start = end + 1;
            }
        }
        return labels;
    }

    /** A removed entry is recorded as null. */
    private <T> void noteChanges(String field, Map<String, T> before, Map<String, T> after) {
        var changes = new TreeMap<String, T>();
        for (String name : before.keySet()) {
            if (!after.containsKey(name)) {
                changes.put(name, null);
            }
        }
        after.forEach((name, state) -> {
            if (!state.equals(before.get(name))) {
                changes.put(name, state);
            }
        });
        if (!changes.isEmpty()) {
            step.put(field, changes);
        }
    }

    private void count(Partition before, Partition after) {
        if (after.leader != before.leader) {
            reached.add(
                    after.leader < 0
                            ? "leader: none"
                            : before.isr.contains(after.leader)
                                    ? "leader: from the ISR"
                                    : before.elr.contains(after.leader)
                                            ? "leader: from the ELR"
                                            : "leader: from neither");
        }
        if (after.replicas.size() < before.replicas.size()) {
            reached.add("reassignment: ended");
        }
    }

    private Map<String, Partition> readPartitions() {
        var all = new HashMap<String, Partition>();
        for (String topic : kafka.topicIds.keySet()) {
            for (int number = kafka.partitionCount(topic) - 1; number >= 0; number--) {
                PartitionRegistration state = kafka.partition(topic, number);
                all.put(
                        topic + "-" + number,
                        new Partition(
                                state.leader,
                                state.leaderEpoch,
                                state.partitionEpoch,
                                Replicas.toList(state.isr),
                                Replicas.toList(state.elr),
                                Replicas.toList(state.lastKnownElr),
                                state.leaderRecoveryState,
                                Replicas.toList(state.replicas),
                                Replicas.toList(state.addingReplicas),
                                Replicas.toList(state.removingReplicas)));
            }
        }
        return all;
    }

    private Map<String, Broker> readBrokers() {
        var all = new HashMap<String, Broker>();
        BrokerHeartbeatManager heartbeats = kafka.cluster.heartbeatManager();
        for (var state : heartbeats.brokers()) {
            BrokerRegistration broker = kafka.cluster.registration(state.id());
            if (broker != null) {
                all.put(
                        String.valueOf(broker.id()),
                        new Broker(
                                broker.epoch(),
                                broker.incarnationId().getLeastSignificantBits(),
                                broker.fenced(),
                                broker.inControlledShutdown(),
                                state.fenced(),
                                state.shuttingDown(),
                                state.metadataOffset(),
                                heartbeats.controlledShutdownOffset(broker.id()).orElse(-1)));
            }
        }
        return all;
    }
}
