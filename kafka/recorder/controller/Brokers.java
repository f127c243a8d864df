package org.apache.kafka.controller;

import java.util.*;
import org.apache.kafka.common.message.BrokerHeartbeatRequestData;
import org.apache.kafka.metadata.BrokerRegistration;

/** Fakes the processes of the brokers. They only register and send heartbeats. */
class Brokers {
    static final List<String> FLAWS = List.of("old-epoch", "lagging", "want-fence", "want-shutdown", "timed-out");

    private static class Process {
        long incarnation;
        /** The epoch that this process was given, or −1. */
        long epoch = -1;
        /** The epoch of the process before it. */
        long formerEpoch = -1;
    }

    private final Managers kafka;
    private final Requests requests;
    private final Map<Integer, Process> processes = new HashMap<>();
    /** These renew their sessions while the sessions of others expire. */
    private final Set<Integer> running = new TreeSet<>();

    Brokers(Managers kafka, Requests requests) {
        this.kafka = kafka;
        this.requests = requests;
    }

    private Process process(int broker) {
        return processes.computeIfAbsent(broker, id -> new Process());
    }

    /** Whether the controller has the registration of the broker's latest process. */
    boolean isRegistered(int broker) {
        return process(broker).epoch >= 0 && process(broker).epoch == kafka.epoch(broker);
    }

    /** Registers a new process. Only after a clean shutdown does it know the previous epoch. */
    void start(int broker, boolean wasClean) {
        Process process = process(broker);
        running.remove(broker);
        if (process.epoch >= 0) {
            process.formerEpoch = process.epoch;
        }
        process.epoch = requests.register(broker, ++process.incarnation, wasClean ? process.formerEpoch : -1);
    }

    void registerAgain(int broker) {
        Process process = process(broker);
        process.epoch = requests.register(broker, process.incarnation, -1);
    }

    /** The registration of the previous process arrives late. */
    void registerFormer(int broker) {
        requests.register(broker, process(broker).incarnation - 1, process(broker).formerEpoch);
    }

    void heartbeat(int broker, List<String> flaws) {
        Process process = process(broker);
        var request = new BrokerHeartbeatRequestData()
                .setBrokerId(broker)
                .setBrokerEpoch(flaws.contains("old-epoch") ? process.formerEpoch : process.epoch)
                .setCurrentMetadataOffset(flaws.contains("lagging") ? process.epoch - 1 : kafka.nextOffset - 1)
                .setWantFence(flaws.contains("want-fence"))
                .setWantShutDown(flaws.contains("want-shutdown"));

        running.add(broker);
        if (flaws.contains("timed-out")) {
            requests.timeOut(request);
        } else if (requests.heartbeat(request)) {
            running.remove(broker);
        }
    }

    /** The other brokers read the metadata first, so that a second call can complete the shutdown. */
    void shutDown(int broker) {
        running.remove(broker);
        renewAll();
        heartbeat(broker, List.of("want-shutdown"));
    }

    /** Moves the clock until the sessions of these brokers have expired. The controller has not noticed that yet. */
    void silence(List<Integer> silent) {
        List<Integer> expiring = kafka.sessionOrder().stream()
                .filter(silent::contains)
                .filter(kafka::hasSession)
                .toList();
        // isrlab fences the broker with the oldest heartbeat first. Heartbeats in the order of Kafka's table make both
        // orders the same.
        if (expiring.size() > 1) {
            expiring.forEach(this::renew);
        }
        running.removeAll(silent);
        if (!expiring.isEmpty()) {
            requests.advance(Managers.SESSION_MS / 2);
            renewAll();
            requests.advance(Managers.SESSION_MS / 2 + 1);
        }
    }

    private void renewAll() {
        List.copyOf(running).forEach(this::renew);
    }

    /** Sends a heartbeat that asks for no new state. */
    private void renew(int broker) {
        if (isRegistered(broker)) {
            BrokerRegistration state = kafka.cluster.registration(broker);
            heartbeat(
                    broker,
                    state.fenced()
                            ? List.of("want-fence")
                            : state.inControlledShutdown() ? List.of("want-shutdown") : List.of());
        }
    }
}
