package org.apache.kafka.controller;

import java.util.*;
import java.util.stream.Collectors;
import org.apache.kafka.metadata.*;

/**
 * Generates and runs one script. It reads Kafka's state, so that most commands have an effect.
 * Each script uses only some kinds of commands. Rare combinations of those kinds are then more likely.
 */
class Generator {
    private static final int MAX_PARTITIONS = 3;

    /** A script has all of these commands or none. A repeated command is drawn more often. */
    private record Group(int percentOfScripts, String commands) {}

    private static final List<Group> GROUPS = List.of(
            new Group(100, "up up up up up down down join join join join"),
            new Group(70, "crash crash crash"),
            new Group(60, "stop stop"),
            new Group(70, "drop drop"),
            new Group(60, "reassign reassign reassign"),
            new Group(60, "reassign reassign cancel cancel"),
            new Group(60, "min-isr min-isr"),
            new Group(40, "hold-join hold-drop deliver deliver"),
            new Group(30, "flawed-proposal flawed-proposal"),
            new Group(30, "flawed-heartbeat flawed-heartbeat"),
            new Group(25, "register-early register-again register-former"),
            new Group(35, "down-together"),
            new Group(10, "wait"),
            new Group(35, "restart"),
            new Group(35, "unclean"),
            new Group(35, "elect"),
            new Group(40, "balance elect-leaderless"),
            new Group(35, "failover"),
            new Group(25, "unregister"),
            new Group(20, "create add"),
            new Group(20, "delete"));

    private final Random random;
    private final Script script;
    private final Managers kafka;
    private final int brokerCount;
    private final int replicationFactor;
    private final List<String> kinds = new ArrayList<>();

    Generator(Random random) {
        this.random = random;
        script = new Script(!oneIn(4));
        kafka = script.kafka;
        brokerCount = random.nextInt(3, Script.BROKERS + 1);
        replicationFactor = random.nextInt(2, 4);
        for (Group group : GROUPS) {
            if (random.nextInt(100) < group.percentOfScripts) {
                kinds.addAll(List.of(group.commands.split(" ")));
            }
        }
    }

    Script generate() {
        if (!kafka.hasElr) {
            run(Script.NO_ELR);
        }
        if (oneIn(3)) {
            run("unclean * true");
        }
        run("min-isr *", pick(List.of(1, 2, 2, 2, 3)));

        int length = random.nextInt(25, 55);
        while (script.commands.size() < length && !kafka.isReplaying) {
            if (kafka.topicIds.isEmpty()) {
                create("a");
                up(broker());
            } else {
                step(pick(kinds), pick(List.copyOf(kafka.topicIds.keySet())));
            }
        }
        return script;
    }

    private void step(String kind, String topic) {
        int number = random.nextInt(kafka.partitionCount(topic));
        String partition = topic + "-" + number;
        PartitionRegistration state = kafka.partition(topic, number);
        String scope = oneIn(3) ? "*" : topic;
        switch (kind) {
            case "up" -> up(broker());
            case "down", "stop" -> run(kind, state.hasLeader() && oneIn(3) ? state.leader : broker());
            case "down-together" -> run("down", brokers(random.nextInt(2, 4)));
            // After `down`, 4,499 ms reach the last moment of the other sessions.
            case "wait" -> run(kind, pick(List.of(1, 4499, 4499, 4500)));
            case "crash", "restart", "register-early", "register-again", "register-former", "unregister" ->
                run(kind, broker());
            case "flawed-heartbeat" -> run("up", broker(), flaws(Brokers.FLAWS));
            case "join", "drop", "hold-join", "hold-drop" -> propose(kind, partition, state, "");
            case "flawed-proposal" -> {
                if (oneIn(5)) {
                    run(pick(List.of("join", "drop")), partition, broker());
                } else {
                    propose(pick(List.of("join", "drop")), partition, state, flaws(Proposal.FLAWS));
                }
            }
            case "deliver" -> runIf(!script.held.isEmpty(), kind);
            case "reassign" ->
                run(kind, partition, brokers(random.nextBoolean() ? replicationFactor : random.nextInt(1, 4)));
            case "cancel" ->
                runIf(state.addingReplicas.length + state.removingReplicas.length > 0 || oneIn(8), kind, partition);
            case "elect" -> run(kind, partition, pick(List.of("preferred", "unclean")));
            case "min-isr" -> run(kind, scope, oneIn(8) ? "default" : random.nextInt(1, 4));
            case "unclean" -> run(kind, scope, pick(List.of("true", "true", "false", "default")));
            case "create" -> runIf(!kafka.topicIds.containsKey("b") || oneIn(4), kind, "b", brokers(replicationFactor));
            case "add" -> runIf(kafka.partitionCount(topic) < MAX_PARTITIONS, kind, topic, brokers(replicationFactor));
            case "delete" -> runIf(oneIn(2), kind, topic);
            default -> run(kind);
        }
    }

    private void create(String topic) {
        run("create", topic, brokers(replicationFactor), oneIn(3) ? brokers(replicationFactor) : "");
    }

    /** Makes a broker active. After a shutdown, that needs a new process; without one, the heartbeat is a late one. */
    private void up(int broker) {
        if (!script.brokers.isRegistered(broker)) {
            run("crash", broker);
        } else if (kafka.cluster.isActive(broker)) {
            return;
        } else if (kafka.cluster.inControlledShutdown(broker) && !oneIn(8)) {
            run("restart", broker);
        }
        run("up", broker);
    }

    /** Adds or drops a follower. Most leaders would not propose one that is not active. */
    private void propose(String kind, String partition, PartitionRegistration state, String flaws) {
        List<Integer> followers = Replicas.toList(state.replicas).stream()
                .filter(replica ->
                        replica != state.leader && Replicas.contains(state.isr, replica) == kind.endsWith("drop"))
                .filter(replica -> kafka.cluster.isActive(replica) || oneIn(9))
                .toList();
        if (state.hasLeader() && !followers.isEmpty()) {
            run(kind, partition, pick(followers), flaws);
        }
    }

    /** Two flaws in one request show the order of Kafka's checks. */
    private String flaws(List<String> all) {
        return oneIn(3) ? pick(all) + " " + pick(all) : pick(all);
    }

    private int broker() {
        return random.nextInt(1, brokerCount + 1);
    }

    private String brokers(int count) {
        var chosen = new LinkedHashSet<Integer>();
        while (chosen.size() < count) {
            chosen.add(broker());
        }
        return chosen.stream().map(String::valueOf).collect(Collectors.joining(","));
    }

    private void run(Object... words) {
        script.run(Arrays.stream(words)
                .map(String::valueOf)
                .collect(Collectors.joining(" "))
                .strip());
    }

    private void runIf(boolean condition, Object... words) {
        if (condition) {
            run(words);
        }
    }

    private boolean oneIn(int count) {
        return random.nextInt(count) == 0;
    }

    private <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
