package org.apache.kafka.controller;

import java.util.*;
import org.apache.kafka.common.message.AlterPartitionRequestData;
import org.apache.kafka.common.message.AlterPartitionRequestData.*;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.PartitionRegistration;

/** An AlterPartition request for one partition. It has the controller's current epochs, unless a flaw changes them. */
class Proposal {
    static final List<String> FLAWS = List.of(
            "old-broker-epoch",
            "old-leader-epoch",
            "old-partition-epoch",
            "old-member-epoch",
            "future-leader-epoch",
            "future-partition-epoch",
            "no-member-epoch",
            "other-sender",
            "recovering");

    final String topic;
    final AlterPartitionRequestData request = new AlterPartitionRequestData();
    private final PartitionData change = new PartitionData();

    Proposal(Managers kafka, String topic, int number, List<Integer> isr, List<String> flaws) {
        this.topic = topic;
        PartitionRegistration state = kafka.partition(topic, number);
        int sender = flaws.contains("other-sender") ? state.leader % Script.BROKERS + 1 : state.leader;
        request.setBrokerId(sender).setBrokerEpoch(kafka.epoch(sender) - count(flaws, "old-broker-epoch"));
        request.topics()
                .add(new TopicData().setTopicId(kafka.topicIds.get(topic)).setPartitions(List.of(change)));

        change.setPartitionIndex(number)
                .setLeaderEpoch(
                        state.leaderEpoch - count(flaws, "old-leader-epoch") + count(flaws, "future-leader-epoch"))
                .setPartitionEpoch(state.partitionEpoch
                        - count(flaws, "old-partition-epoch")
                        + count(flaws, "future-partition-epoch"))
                .setLeaderRecoveryState(
                        (flaws.contains("recovering") ? LeaderRecoveryState.RECOVERING : LeaderRecoveryState.RECOVERED)
                                .value());
        for (int member : isr) {
            long epoch = kafka.epoch(member) - (member == state.leader ? 0 : count(flaws, "old-member-epoch"));
            change.newIsrWithEpochs()
                    .add(new BrokerState()
                            .setBrokerId(member)
                            .setBrokerEpoch(flaws.contains("no-member-epoch") ? -1 : epoch));
        }
    }

    private static int count(List<String> flaws, String flaw) {
        return Collections.frequency(flaws, flaw);
    }

    Map<String, Object> describe() {
        return Steps.fields(
                "version",
                ApiKeys.ALTER_PARTITION.latestVersion(),
                "broker",
                request.brokerId(),
                "broker_epoch",
                request.brokerEpoch(),
                "topic",
                topic,
                "partition",
                change.partitionIndex(),
                "leader_epoch",
                change.leaderEpoch(),
                "partition_epoch",
                change.partitionEpoch(),
                "recovery",
                LeaderRecoveryState.of(change.leaderRecoveryState()),
                "new_isr",
                change.newIsrWithEpochs().stream()
                        .map(member -> List.of(member.brokerId(), member.brokerEpoch()))
                        .toList());
    }
}
