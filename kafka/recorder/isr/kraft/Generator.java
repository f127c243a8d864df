import java.util.*;
import java.util.stream.*;

/** Runs random commands, and keeps those that apply. Small steps of time make Kafka's comparisons often meet equal values. */
class Generator {
    private static final int COMMANDS = 70;
    /** Ends a sequence in which no command applies any more, as after an exception. */
    private static final int ATTEMPTS = 20 * COMMANDS;

    private record Choice(int weight, Runnable action) {}

    private final Random random;
    private final Cluster cluster;
    private final List<String> script = new ArrayList<>();
    private final List<Choice> choices = new ArrayList<>();

    Generator(Random random, Cluster cluster) {
        this.random = random;
        this.cluster = cluster;

        add(30, () -> run("fetch " + follower() + pick("", "", "", " 1", " 0")));
        add(14, () -> run(pick("append", "append all")));
        add(8, () -> run("wait " + pick(1, 2, 5, 10, 11, 11)));
        add(8, () -> run("check"));
        add(6, () -> run("retry"));
        add(8, () -> run("unfence " + broker()));
        add(4, () -> run("release " + follower()));
        add(16, () -> run("write"));
        add(30, () -> run("follow " + pick(1, broker()) + pick("", "", " 1", " 0")));
        add(10, () -> run("elect 1"));

        // Each sequence has its own delays and kinds of faults, so that rare combinations occur.
        add(pick(3, 10, 30), () -> run(pick("metadata", "metadata", "metadata 1")));
        add(pick(4, 20), () -> run("respond"));
        add(pick(0, 6), () -> run("decide"));
        add(
                pick(0, 3),
                () -> run("refuse "
                        + Cluster.INJECTED_ERRORS.get(pick(0, 1, random.nextInt(Cluster.INJECTED_ERRORS.size())))));
        add(pick(0, 3), () -> run("hold " + follower()));
        add(pick(0, 2, 6), () -> run("fence " + broker()));
        add(pick(0, 0, 2, 6), this::restart);
        add(pick(0, 0, 2, 6), () -> run("elect " + follower()));
        add(pick(0, 0, 3, 8), this::reassign);
        add(pick(0, 1), () -> run("min-isr " + broker()));
    }

    /** Returns the script. */
    String run() {
        run("min-isr " + pick(1, 2, 2, 3));
        int total = choices.stream().mapToInt(Choice::weight).sum();
        for (int attempt = 0; attempt < ATTEMPTS && script.size() < COMMANDS; attempt++) {
            int rest = random.nextInt(total);
            for (Choice choice : choices) {
                rest -= choice.weight();
                if (rest < 0) {
                    choice.action().run();
                    break;
                }
            }
        }
        return String.join("; ", script);
    }

    /** Takes a follower one step towards a new process, or through all of them. */
    private void restart() {
        int id = follower();
        for (String command : pick(
                        "stop",
                        "crash",
                        "wipe",
                        "register",
                        "register unfence",
                        "hold register unfence",
                        "wipe register unfence")
                .split(" ")) {
            run(command + " " + id);
        }
    }

    /** Most targets keep broker 1, because only its steps are compared. */
    private void reassign() {
        var target = IntStream.rangeClosed(1, Controller.BROKERS)
                .filter(id -> random.nextInt(id == Broker.ID ? 8 : 3) > 0)
                .boxed()
                .toList();
        if (!target.isEmpty()) {
            run("reassign " + target.stream().map(String::valueOf).collect(Collectors.joining(",")));
        }
    }

    private void run(String command) {
        if (cluster.run(command)) {
            script.add(command);
        }
    }

    private void add(int weight, Runnable action) {
        choices.add(new Choice(weight, action));
    }

    private int broker() {
        return random.nextInt(1, Controller.BROKERS + 1);
    }

    private int follower() {
        return random.nextInt(2, Controller.BROKERS + 1);
    }

    @SafeVarargs
    private <T> T pick(T... values) {
        return values[random.nextInt(values.length)];
    }
}
