package org.apache.kafka.controller;

import java.util.*;
import java.util.regex.Pattern;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.metadata.*;

/**
 * Runs commands such as "create a 1,2; down 2; min-isr a 2". Brokers 1 to 4 are active at the start.
 * A command that does not fit the state does nothing, so any part of a script is a script.
 * sim/tests/vectors/controller/README.md describes the commands.
 */
class Script {
    static final int BROKERS = 4;
    static final String NO_ELR = "no-elr";
    /** Only `QuorumController` validates settings, so this also keeps invalid values from the managers. */
    private static final Pattern COMMAND = Pattern.compile(String.join(
                    "|",
                    "no-elr|balance|elect-leaderless|failover|deliver",
                    "wait \\d{1,6}",
                    "down {ids}",
                    "up {id}{flaws}",
                    "(stop|restart|crash|register-early|register-again|register-former|unregister) {id}",
                    "create {topic}( {ids})+",
                    "add {topic} {ids}",
                    "delete {topic}",
                    "min-isr (\\*|{topic}) ([1-9]|default)",
                    "unclean (\\*|{topic}) (true|false|default)",
                    "reassign {partition} {ids}",
                    "cancel {partition}",
                    "elect {partition} (preferred|unclean)",
                    "(hold-)?(join|drop) {partition} {ids}{flaws}")
            .replace("{partition}", "{topic}-\\d{1,3}")
            .replace("{topic}", "[a-z]+")
            .replace("{ids}", "{id}(,{id})*")
            .replace("{id}", "[1-" + BROKERS + "]")
            .replace("{flaws}", "( [a-z-]+)*"));

    final Managers kafka;
    final Steps steps;
    final Brokers brokers;
    final List<String> commands = new ArrayList<>();
    /** The AlterPartition requests that the network holds, oldest first. */
    final Queue<Proposal> held = new ArrayDeque<>();

    private final Requests requests;

    Script(boolean hasElr) {
        kafka = new Managers(hasElr);
        steps = new Steps(kafka);
        requests = new Requests(kafka, steps);
        brokers = new Brokers(kafka, requests);
        for (int broker = 1; broker <= BROKERS; broker++) {
            brokers.start(broker, false);
            brokers.heartbeat(broker, List.of());
        }
    }

    static Script of(String text) {
        List<String> commands = Arrays.stream(text.split(";"))
                .map(String::strip)
                .filter(command -> !command.isEmpty())
                .toList();
        var script = new Script(!commands.contains(NO_ELR));
        commands.forEach(script::run);
        return script;
    }

    @Override
    public String toString() {
        return String.join("; ", commands);
    }

    void run(String command) {
        if (!COMMAND.matcher(command).matches()) {
            throw new IllegalArgumentException("invalid command \"" + command
                    + "\"; accepted are those in sim/tests/vectors/controller/README.md");
        }
        commands.add(command);
        dispatch(List.of(command.split(" ")));
    }

    private void dispatch(List<String> words) {
        switch (words.get(0)) {
            case NO_ELR -> steps.reached.add("sequences without the ELR");
            case "balance" -> requests.balanceLeaders();
            case "elect-leaderless" -> requests.electUncleanLeaders();
            case "failover" -> steps.failOver();
            case "deliver" -> deliver();
            case "wait" -> {
                requests.advance(Integer.parseUnsignedInt(words.get(1)));
                requests.fenceStaleBrokers();
            }
            case "down" -> {
                brokers.silence(ids(words.get(1)));
                requests.fenceStaleBrokers();
            }
            case "create" ->
                requests.createTopic(
                        words.get(1), words.stream().skip(2).map(Script::ids).toList());
            case "add" -> requests.addPartition(words.get(1), ids(words.get(2)));
            case "delete" -> {
                if (kafka.topicIds.containsKey(words.get(1))) {
                    requests.deleteTopic(words.get(1));
                }
            }
            case "min-isr" -> configure(words.get(1), Managers.MIN_ISR, words.get(2));
            case "unclean" -> configure(words.get(1), "unclean.leader.election.enable", words.get(2));
            case "up" -> brokers.heartbeat(id(words.get(1)), flaws(words.subList(2, words.size()), Brokers.FLAWS));
            case "stop" -> brokers.shutDown(id(words.get(1)));
            case "restart", "crash" -> {
                brokers.silence(List.of(id(words.get(1))));
                brokers.start(id(words.get(1)), words.get(0).equals("restart"));
            }
            case "register-early" -> brokers.start(id(words.get(1)), false);
            case "register-again" -> brokers.registerAgain(id(words.get(1)));
            case "register-former" -> brokers.registerFormer(id(words.get(1)));
            case "unregister" -> requests.unregister(id(words.get(1)));
            default -> runOnPartition(words);
        }
    }

    private void configure(String scope, String key, String value) {
        boolean isDeletion = value.equals("default");
        // With the ELR, Kafka refuses to delete the cluster's minimum. isrlab has no such request.
        boolean applies = scope.equals("*")
                ? !(isDeletion && kafka.hasElr && key.equals(Managers.MIN_ISR))
                : kafka.topicIds.containsKey(scope);
        if (applies) {
            requests.configure(scope.equals("*") ? "" : scope, key, isDeletion ? null : value);
        }
    }

    private void runOnPartition(List<String> words) {
        String[] name = words.get(1).split("-");
        String topic = name[0];
        int number = Integer.parseInt(name[1]);
        switch (words.get(0)) {
            case "reassign" -> requests.reassign(topic, number, ids(words.get(2)));
            case "cancel" -> requests.reassign(topic, number, null);
            case "elect" ->
                requests.elect(topic, number, ElectionType.valueOf(words.get(2).toUpperCase(Locale.ROOT)));
            default ->
                propose(
                        words.get(0),
                        topic,
                        number,
                        ids(words.get(2)),
                        flaws(words.subList(3, words.size()), Proposal.FLAWS));
        }
    }

    private void propose(String command, String topic, int number, List<Integer> members, List<String> flaws) {
        PartitionRegistration state = kafka.partition(topic, number);
        if (state == null || !state.hasLeader()) {
            return;
        }

        var isr = new ArrayList<>(Replicas.toList(state.isr));
        isr.removeAll(members);
        if (command.endsWith("join")) {
            isr.addAll(members);
        }
        var proposal = new Proposal(kafka, topic, number, isr, flaws);
        if (command.startsWith("hold-")) {
            held.add(proposal);
        } else {
            requests.alterPartition(proposal);
        }
    }

    private void deliver() {
        Proposal proposal = held.poll();
        if (proposal == null) {
            return;
        }
        // A recording has only the names of topics, so it cannot tell a deleted topic from its successor.
        Uuid id = proposal.request.topics().get(0).topicId();
        if (kafka.topicIds.getOrDefault(proposal.topic, id).equals(id)) {
            requests.alterPartition(proposal);
            steps.reached.add("late ISR changes");
        }
    }

    private static List<String> flaws(List<String> words, List<String> accepted) {
        if (!accepted.containsAll(words)) {
            throw new IllegalArgumentException(
                    "invalid flaw in " + words + "; accepted are " + String.join(", ", accepted));
        }
        return words;
    }

    private static int id(String text) {
        return Integer.parseInt(text);
    }

    private static List<Integer> ids(String text) {
        return Arrays.stream(text.split(",")).map(Script::id).toList();
    }
}
