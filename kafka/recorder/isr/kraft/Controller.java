import java.util.*;
import org.apache.kafka.common.message.AlterPartitionRequestData;
import org.apache.kafka.common.protocol.Errors;

/**
 * A fake controller of one partition. It only provides inputs for broker 1, and nothing is compared with it.
 * It has no ELR, so the last member stays in the ISR. Each method returns false if it does not apply.
 */
class Controller {
    static final int BROKERS = 4;
    static final int NO_LEADER = -1;

    enum Phase {
        ACTIVE,
        STOPPING,
        FENCED
    }

    record Registration(long epoch, Phase phase) {}

    record PartitionState(int leader, int leaderEpoch, int partitionEpoch, List<Integer> replicas, List<Integer> isr) {}

    /** The metadata after a batch of records. */
    record Image(PartitionState partition, Map<Integer, Registration> brokers, int minIsr) {}

    /** The response to an AlterPartition request. `partition` is null after an error. */
    record Decision(Errors error, PartitionState partition) {}

    /** The images that broker 1 has not applied yet, oldest first. */
    final Deque<Image> unapplied = new ArrayDeque<>();

    PartitionState partition = new PartitionState(Broker.ID, 0, 0, List.of(1, 2, 3), List.of(1, 2, 3));
    /** The latest state in which broker 1 was the leader. */
    PartitionState lastLed = partition;

    private final Map<Integer, Registration> brokers = new TreeMap<>();
    private int minIsr = 1;
    /** The replicas at the end of the latest reassignment, and those of them that must still join the ISR. */
    private List<Integer> target = partition.replicas();

    private List<Integer> adding = List.of();

    Controller() {
        for (int id = 1; id <= BROKERS; id++) {
            brokers.put(id, new Registration(100L * id, Phase.ACTIVE));
        }
        publish();
    }

    Registration broker(int id) {
        return brokers.get(id);
    }

    /** Fences or unfences a broker, or begins its controlled shutdown. */
    boolean setPhase(int id, Phase phase) {
        Phase old = broker(id).phase();
        if (phase == old
                || (old == Phase.STOPPING && phase == Phase.ACTIVE)
                || (old == Phase.FENCED && phase == Phase.STOPPING)) {
            return false;
        }
        brokers.put(id, new Registration(broker(id).epoch(), phase));
        boolean leavesIsr = phase != Phase.ACTIVE && partition.isr().size() > 1;
        List<Integer> isr = partition.isr().stream()
                .filter(member -> member != id || !leavesIsr)
                .toList();
        return change(partition.leader(), partition.replicas(), isr);
    }

    /** Registers a new process of a broker, which starts fenced. Returns its broker epoch. */
    long register(int id) {
        setPhase(id, Phase.FENCED);
        brokers.put(id, new Registration(broker(id).epoch() + 1, Phase.FENCED));
        publish();
        return broker(id).epoch();
    }

    /** Elects a member of the ISR, or any replica if the partition has no leader. */
    boolean elect(int id) {
        boolean isUnclean = partition.leader() == NO_LEADER;
        List<Integer> isr = isUnclean ? List.of(id) : partition.isr();
        return id != partition.leader()
                && isActive(id)
                && partition.replicas().contains(id)
                && isr.contains(id)
                && change(id, partition.replicas(), isr);
    }

    boolean reassign(List<Integer> newTarget) {
        if (newTarget.equals(target)) {
            return false;
        }
        var replicas = new LinkedHashSet<>(newTarget);
        replicas.addAll(partition.replicas());
        target = newTarget;
        adding =
                target.stream().filter(id -> !partition.replicas().contains(id)).toList();
        return change(partition.leader(), List.copyOf(replicas), partition.isr());
    }

    boolean setMinIsr(int value) {
        if (value == minIsr) {
            return false;
        }
        minIsr = value;
        publish();
        return true;
    }

    /** Adds a follower to the ISR for a leader other than broker 1. */
    void join(int id) {
        if (isActive(id) && !partition.isr().contains(id)) {
            var isr = new ArrayList<>(partition.isr());
            isr.add(id);
            change(partition.leader(), partition.replicas(), isr);
        }
    }

    /** Handles a request of broker 1. */
    Decision alter(AlterPartitionRequestData.PartitionData request) {
        if (request.leaderEpoch() < partition.leaderEpoch()) {
            return new Decision(Errors.FENCED_LEADER_EPOCH, null);
        }
        if (request.partitionEpoch() < partition.partitionEpoch()) {
            return new Decision(Errors.INVALID_UPDATE_VERSION, null);
        }

        var isr = new ArrayList<Integer>();
        for (var member : request.newIsrWithEpochs()) {
            boolean hasRestarted = member.brokerEpoch() != Peer.UNREGISTERED
                    && member.brokerEpoch() != broker(member.brokerId()).epoch();
            if (!isActive(member.brokerId()) || hasRestarted) {
                return new Decision(Errors.INELIGIBLE_REPLICA, null);
            }
            isr.add(member.brokerId());
        }

        change(partition.leader(), partition.replicas(), isr);
        return partition.leader() == Broker.ID
                ? new Decision(Errors.NONE, partition)
                : new Decision(Errors.NEW_LEADER_ELECTED, null);
    }

    /** Completes a reassignment if it can, replaces a leader that cannot lead, and raises the epochs. Returns true. */
    private boolean change(int wantedLeader, List<Integer> wantedReplicas, List<Integer> wantedIsr) {
        boolean completes = wantedIsr.containsAll(adding) && !Collections.disjoint(wantedIsr, target);
        List<Integer> replicas = completes ? target : wantedReplicas;
        List<Integer> isr =
                wantedIsr.stream().filter(replicas::contains).sorted().toList();
        if (completes) {
            adding = List.of();
        }

        List<Integer> candidates =
                replicas.stream().filter(id -> isr.contains(id) && isActive(id)).toList();
        int leader = candidates.contains(wantedLeader)
                ? wantedLeader
                : candidates.stream().findFirst().orElse(NO_LEADER);
        boolean isNewEpoch = leader != partition.leader() || !replicas.containsAll(partition.replicas());
        if (isNewEpoch || !replicas.equals(partition.replicas()) || !isr.equals(partition.isr())) {
            partition = new PartitionState(
                    leader,
                    partition.leaderEpoch() + (isNewEpoch ? 1 : 0),
                    partition.partitionEpoch() + 1,
                    replicas,
                    isr);
        }
        if (leader == Broker.ID) {
            lastLed = partition;
        }
        publish();
        return true;
    }

    private boolean isActive(int id) {
        return broker(id).phase() == Phase.ACTIVE;
    }

    private void publish() {
        unapplied.add(new Image(partition, new TreeMap<>(brokers), minIsr));
    }
}
