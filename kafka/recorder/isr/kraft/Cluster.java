import java.io.IOException;
import java.util.*;
import java.util.regex.Pattern;
import org.apache.kafka.common.protocol.Errors;

/**
 * Runs the commands of a script on the real {@link Broker}, the fake {@link Controller} and the fake {@link Peer}s.
 * Each command that reaches the real broker becomes a step of the recording.
 */
class Cluster {
    /** The errors that a script can inject. The controller produces the others by itself. */
    static final List<String> INJECTED_ERRORS = List.of(
            "UNKNOWN_SERVER_ERROR",
            "STALE_BROKER_EPOCH",
            "OPERATION_NOT_ATTEMPTED",
            "UNKNOWN_TOPIC_ID",
            "UNKNOWN_TOPIC_OR_PARTITION",
            "INVALID_REQUEST");

    private static final Pattern COMMAND = Pattern.compile(String.join(
            "|",
            "check|decide|respond|retry|write",
            "append( all)?",
            "wait \\d{1,3}",
            "metadata( [1-9])?",
            "min-isr [1-4]",
            "fetch [2-4]( \\d)?",
            "follow [1-4]( \\d)?",
            "(hold|release|stop|crash|wipe|register) [2-4]",
            "(fence|unfence|elect) [1-4]",
            "reassign [1-4](,[1-4])*",
            "refuse (" + String.join("|", INJECTED_ERRORS) + ")"));

    /** `expect` has the broker's outputs, and the fields of its state that have changed. */
    record Step(String command, Map<String, Object> input, Map<String, String> expect) {}

    record Metadata(
            Controller.PartitionState partition, Map<Integer, Controller.Registration> brokers, Integer minIsr) {}

    record Replicate(int leader, List<Integer> log, int records, int highWatermark) {}

    private interface Action {
        void run() throws IOException;
    }

    final List<Step> steps = new ArrayList<>();
    final Controller controller = new Controller();
    private final Broker broker = new Broker();
    /** By broker id. The entry of broker 1 mirrors the log of the real broker, so that the others can copy from it. */
    private final Map<Integer, Peer> peers = new TreeMap<>();

    private Map<String, String> state = Map.of();
    private String command = "start";
    private boolean hasThrown;

    Cluster() {
        for (int id = 1; id <= Controller.BROKERS; id++) {
            peers.put(id, new Peer(controller.broker(id).epoch()));
        }
        applyMetadata(1);
    }

    /** Returns false if the command does not apply, and so has no effect. */
    boolean run(String command) {
        if (!COMMAND.matcher(command).matches()) {
            throw new IllegalArgumentException(
                    "invalid command \"" + command + "\"; accepted are those in sim/tests/vectors/isr/README.md");
        }
        this.command = command;
        String[] words = command.split(" ");
        boolean applies = !hasThrown && dispatch(words);

        // A fake broker deletes a removed replica immediately.
        peers.forEach((id, peer) -> {
            if (id == Broker.ID
                    ? broker.partition == null
                    : !controller.partition.replicas().contains(id)) {
                peer.log.clear();
            }
        });
        return applies;
    }

    void close() throws IOException {
        broker.deleteReplica();
    }

    private boolean dispatch(String[] words) {
        Channel channel = broker.channel;
        boolean hasReplica = broker.partition != null;
        boolean isUndecided = channel.request != null && channel.decision == null;
        return switch (words[0]) {
            case "wait" -> step("wait", number(words, 1), () -> broker.nowMs += number(words, 1));
            case "append" -> hasReplica && append(words.length > 1 ? -1 : 1);
            case "check" -> hasReplica && step("check", null, broker.partition::maybeShrinkIsr);
            case "metadata" -> applyMetadata(number(words, 1));
            case "fetch" -> hasReplica && fetch(number(words, 1), number(words, 2));
            case "hold" -> hold(number(words, 1));
            case "release" -> hasReplica && release(peers.get(number(words, 1)));

            case "decide" -> isUndecided && decide(controller.alter(channel.request));
            case "refuse" -> isUndecided && decide(new Controller.Decision(Errors.valueOf(words[1]), null));
            case "respond" -> channel.request != null && respond();
            case "retry" -> channel.backsOff() && step("retry", null, channel::endBackoff);

            case "fence" -> controller.setPhase(number(words, 1), Controller.Phase.FENCED);
            case "unfence" ->
                isRegistered(number(words, 1)) && controller.setPhase(number(words, 1), Controller.Phase.ACTIVE);
            case "stop" ->
                isRegistered(number(words, 1)) && controller.setPhase(number(words, 1), Controller.Phase.STOPPING);
            case "crash", "wipe" -> crash(peers.get(number(words, 1)), words[0].equals("wipe"));
            case "register" -> register(number(words, 1));
            case "elect" -> controller.elect(number(words, 1));
            case "reassign" ->
                controller.reassign(Arrays.stream(words[1].split(","))
                        .map(Integer::valueOf)
                        .distinct()
                        .toList());
            case "min-isr" -> controller.setMinIsr(number(words, 1));

            case "write" -> write();
            case "follow" -> follow(number(words, 1), number(words, 2));
            default -> throw new AssertionError(words[0]);
        };
    }

    /** Runs an action on the real broker, and records it. An exception ends the sequence. Returns true. */
    private boolean step(String kind, Object input, Action action) {
        var expect = new LinkedHashMap<String, String>();
        try {
            action.run();
        } catch (IOException | RuntimeException error) {
            expect.put("exception", error.toString());
            hasThrown = true;
        }
        expect.putAll(broker.takeOutputs());

        Map<String, String> previous = state;
        state = broker.state();
        state.forEach((field, value) -> {
            if (!value.equals(previous.getOrDefault(field, ""))) {
                expect.put(field, value);
            }
        });
        steps.add(new Step(command, Collections.singletonMap(kind, input), expect));
        Recorder.count("steps");
        return true;
    }

    private boolean append(int acks) {
        return step("append", acks, () -> {
            if (broker.append(acks)) {
                peers.get(Broker.ID).log.add(broker.partition.getLeaderEpoch());
            }
        });
    }

    /** Gives broker 1 up to `limit` batches of records together. It acts only on the image after the last. */
    private boolean applyMetadata(int limit) {
        if (controller.unapplied.isEmpty()) {
            return false;
        }
        for (int skipped = Math.min(limit, controller.unapplied.size()) - 1; skipped > 0; skipped--) {
            controller.unapplied.remove();
        }
        Controller.Image next = controller.unapplied.remove();

        // The input has only what has changed.
        Controller.Image old = broker.image == null ? new Controller.Image(null, Map.of(), 0) : broker.image;
        var brokers = new TreeMap<>(next.brokers());
        brokers.entrySet().removeAll(old.brokers().entrySet());
        var partition = next.partition().equals(old.partition()) ? null : next.partition();
        Integer minIsr = next.minIsr() == old.minIsr() ? null : next.minIsr();
        return step("metadata", new Metadata(partition, brokers, minIsr), () -> broker.apply(next));
    }

    /** Returns a follower's fetch for the latest epoch of broker 1, or null if it does not follow in that epoch. */
    private Peer.Fetch nextFetch(int id) {
        Peer peer = peers.get(id);
        Controller.PartitionState led = controller.lastLed;
        if (peer.leaderEpoch > led.leaderEpoch()
                || !led.replicas().contains(id)
                || !controller.partition.replicas().contains(id)) {
            return null;
        }
        peer.leaderEpoch = led.leaderEpoch();
        return new Peer.Fetch(id, peer.brokerEpoch, peer.leaderEpoch, peer.log.size(), peer.lastEpoch());
    }

    private boolean fetch(int id, int limit) {
        Peer.Fetch fetch = nextFetch(id);
        return fetch != null
                && step("fetch", fetch, () -> {
                    Broker.Fetched response = broker.fetch(fetch);
                    if (response != null && response.diverging() != null) {
                        peers.get(id)
                                .truncate(
                                        response.diverging().epoch(),
                                        response.diverging().endOffset());
                    } else if (response != null) {
                        peers.get(id).copy(peers.get(Broker.ID).log, limit);
                    }
                });
    }

    private boolean hold(int id) {
        Peer peer = peers.get(id);
        if (peer.held != null) {
            return false;
        }
        peer.held = nextFetch(id);
        return peer.held != null;
    }

    /** Delivers a delayed fetch. Its sender has given up, and does not get the response. */
    private boolean release(Peer peer) {
        Peer.Fetch fetch = peer.held;
        peer.held = null;
        return fetch != null && step("fetch", fetch, () -> broker.fetch(fetch));
    }

    private boolean decide(Controller.Decision decision) {
        broker.channel.decision = decision;
        return true;
    }

    private boolean respond() {
        Channel channel = broker.channel;
        if (channel.decision == null) {
            decide(controller.alter(channel.request));
        }
        boolean isLate = state.get("pending").isEmpty();
        Recorder.count("AlterPartition responses " + (isLate ? "after" : "before") + " the metadata: "
                + channel.decision.error().name());
        return step("respond", channel.decision, channel::respond);
    }

    private boolean isRegistered(int id) {
        return peers.get(id).brokerEpoch != Peer.UNREGISTERED;
    }

    /** Replaces the process of a fake broker. The controller does not notice that yet. */
    private boolean crash(Peer peer, boolean losesDisk) {
        peer.brokerEpoch = Peer.UNREGISTERED;
        if (losesDisk) {
            peer.log.clear();
        }
        return true;
    }

    private boolean register(int id) {
        peers.get(id).brokerEpoch = controller.register(id);
        return true;
    }

    /** Returns the controller's leader if that is a running fake broker, and null otherwise. */
    private Peer fakeLeader() {
        int id = controller.partition.leader();
        if (id == Controller.NO_LEADER || id == Broker.ID || !isRegistered(id)) {
            return null;
        }
        peers.get(id).leaderEpoch = controller.partition.leaderEpoch();
        return peers.get(id);
    }

    private boolean write() {
        Peer leader = fakeLeader();
        return leader != null && leader.log.add(leader.leaderEpoch);
    }

    /** Lets a broker truncate and copy from a fake leader. It joins the ISR if it then has all records. */
    private boolean follow(int id, int limit) {
        Controller.PartitionState partition = controller.partition;
        boolean knowsEpoch = id != Broker.ID
                || (broker.partition != null && broker.partition.getLeaderEpoch() == partition.leaderEpoch());
        if (!knowsEpoch || id == partition.leader() || !partition.replicas().contains(id) || fakeLeader() == null) {
            return false;
        }

        List<Integer> leaderLog = peers.get(partition.leader()).log;
        Peer follower = peers.get(id);
        int shared = Peer.commonPrefix(follower.log, leaderLog);
        int highWatermark = partition.isr().stream()
                .mapToInt(member -> Peer.commonPrefix(peers.get(member).log, leaderLog))
                .min()
                .orElseThrow();
        follower.leaderEpoch = partition.leaderEpoch();
        follower.copy(leaderLog, limit);
        if (id == Broker.ID) {
            var input = new Replicate(
                    partition.leader(), List.copyOf(leaderLog), follower.log.size() - shared, highWatermark);
            step("replicate", input, () -> broker.replicate(shared, follower.log, highWatermark));
        }

        if (follower.log.equals(leaderLog) && isRegistered(id)) {
            controller.join(id);
        }
        return true;
    }

    /** Returns a numeric argument. One that is omitted is a limit, and means all. */
    private static int number(String[] words, int index) {
        return index < words.length ? Integer.parseInt(words[index]) : Integer.MAX_VALUE;
    }
}
