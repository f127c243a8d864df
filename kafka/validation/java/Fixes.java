import java.security.MessageDigest;
import java.util.*;
import javassist.*;
import javassist.expr.*;

/**
 * Applies fixes that docs/bugs proposes to the classes of Kafka 4.4.0. Kafka's distribution has Javassist.
 *
 *     java -cp "$KAFKA/libs/*" Fixes.java FOLDER NAME...
 *
 * Put FOLDER before Kafka on the class path. If a fix does not fit, the program writes nothing, and exits with 2.
 * In the inserted code, $0 is the receiver, $1 the first argument, $_ the result, and $proceed the replaced call.
 */
public class Fixes {
    /** A class, with the start of its SHA-256 hash in 4.4.0. On other code, a fix could compile and still be wrong. */
    enum Target {
        PARTITION("kafka.cluster.Partition", "f4e8cd88908e10c5"),
        PUBLISHER("kafka.server.metadata.BrokerMetadataPublisher", "230164725c7e9d13"),
        TOPIC_DELTA("org.apache.kafka.image.TopicDelta", "51212785d6f5acf4"),
        BUILDER("org.apache.kafka.controller.PartitionChangeBuilder", "16e1cc5071795bab"),
        CONTROLLER("org.apache.kafka.controller.ReplicationControlManager", "88692b4c76bd5f9c"),
        SENDER("org.apache.kafka.clients.producer.internals.Sender", "c3232e97fabf0f7a");
        final String className, hash;

        Target(String className, String hash) {
            this.className = className;
            this.hash = hash;
        }

        CtMethod method(String name) throws Exception {
            try (var file = ClassLoader.getSystemResourceAsStream(className.replace('.', '/') + ".class")) {
                var sha256 = MessageDigest.getInstance("SHA-256");
                if (file == null
                        || !HexFormat.of()
                                .formatHex(sha256.digest(file.readAllBytes()))
                                .startsWith(hash)) {
                    refuse("the fix does not fit " + className + "; expected the unchanged class of Kafka 4.4.0");
                }
            }
            CHANGED.add(POOL.get(className));
            return POOL.getMethod(className, name);
        }
    }

    static final ClassPool POOL = ClassPool.getDefault();
    static final Set<CtClass> CHANGED = new HashSet<>();
    /**
     * The part of `Partition.makeLeader` that holds the lock.
     * Its first arguments are the partition and the new metadata.
     */
    static final String MAKE_LEADER = "$anonfun$makeLeader$1";

    public static void main(String[] args) throws Exception {
        if (args.length < 2) refuse("expected an output folder, and the names of fixes");
        POOL.importPackage("java.util");
        for (String name : List.of(
                "common.config",
                "controller",
                "metadata",
                "server.partition",
                "server.replica",
                "storage.internals.log")) {
            POOL.importPackage("org.apache.kafka." + name);
        }

        // Alone, the fix of stuck-reassignment lets a reassignment complete with an ISR of 2 when the minimum is 3.
        Set<String> names = new TreeSet<>(List.of(args).subList(1, args.length));
        if (names.contains("stuck-reassignment")) names.add("reassigned-below-min-isr");

        for (String name : names) {
            switch (name) {
                case "caught-up-join" -> joinOnlyCaughtUp();
                case "expired-first-attempt" -> resolveFirstAttempts();
                case "forgotten-proposal" -> keepProposal();
                case "reassigned-below-min-isr" -> awaitMinIsr();
                case "removed-directory" -> distrustRecreatedReplicas();
                case "removed-last-leader" -> skipRemovedLastLeader();
                case "removed-replica-elected" -> keepOnlyReplicasEligible();
                case "stale-directory-index" -> updateDirectoryIndex();
                case "stale-elr-index" -> updateElrIndex();
                case "stale-fetch-offset" -> forgetFetchOffsets();
                case "stale-min-isr" -> {
                    raiseMinIsrFirst();
                    raiseAllPartitionEpochs();
                }
                case "stuck-reassignment" -> replaceBothLists();
                default ->
                    refuse("no fix for " + name + "; accepted are caught-up-join, expired-first-attempt, "
                            + "forgotten-proposal, reassigned-below-min-isr, removed-directory, removed-last-leader, "
                            + "removed-replica-elected, stale-directory-index, stale-elr-index, stale-fetch-offset, "
                            + "stale-min-isr and stuck-reassignment");
            }
        }
        for (CtClass changed : CHANGED) changed.writeFile(args[0]);
    }

    /** A follower joins the ISR only if it was caught up within `replica.lag.time.max.ms`. */
    static void joinOnlyCaughtUp() throws Exception {
        Target.PARTITION.method("isFollowerInSync").insertAfter("""
            long sinceCaughtUpMs = time.milliseconds() - $1.stateSnapshot().lastCaughtUpTimeMs();
            $_ = $_ && sinceCaughtUpMs <= replicaLagTimeMaxMs;""");
    }

    /**
     * An expired batch makes its partition unresolved if it has a sequence number, even during its first attempt.
     * A transactional producer is exempt: it must abort anyway, and would lose its `TransactionAbortableException`.
     */
    static void resolveFirstAttempts() throws Exception {
        replaceCalls(
                Target.SENDER.method("failExpiredBatches"),
                "inRetry",
                "$_ = $proceed() || $0.hasSequence() && !transactionManager.isTransactional();");
    }

    /** Metadata whose epochs the leader already has leave its open proposal in place. */
    static void keepProposal() throws Exception {
        replaceCalls(Target.PARTITION.method(MAKE_LEADER), "updateAssignmentAndIsr", """
            PartitionRegistration metadata = partitionRegistration$1;
            boolean isKnown = metadata.leaderEpoch == $0.leaderEpoch && metadata.partitionEpoch == $0.partitionEpoch;
            PartitionState before = $0.partitionState;
            $proceed($$);
            if (isKnown && before.isInflight()) $0.partitionState = before;""");
    }

    /**
     * A leader that has missed an epoch forgets the followers' offsets.
     * `makeLeader` then sets their times as usual.
     */
    static void forgetFetchOffsets() throws Exception {
        Target.PARTITION.method(MAKE_LEADER).insertBefore("""
            if ($1.isLeader() && $2.partitionEpoch >= $1.partitionEpoch && $2.leaderEpoch > $1.leaderEpoch + 1) {
                Iterator followers = $1.remoteReplicasMap.values().iterator();
                while (followers.hasNext()) ((Replica) followers.next()).resetReplicaState(0L, -1L, true, false);
            }""");
    }

    /** A broker applies a higher `min.insync.replicas` before the partition changes of the same update. */
    static void raiseMinIsrFirst() throws Exception {
        Target.PUBLISHER.method("onMetadataUpdate").insertBefore("""
            if ($1.configsDelta() != null) {
                String key = "min.insync.replicas";
                Map defaults = new HashMap($2.configs().configMapForResource(new ConfigResource(ConfigResource.Type.BROKER, "")));
                defaults.putAll($2.configs().configMapForResource(new ConfigResource(ConfigResource.Type.BROKER, "" + brokerId)));

                Iterator logs = logManager.allLogs().iterator();
                while (logs.hasNext()) {
                    UnifiedLog log = (UnifiedLog) logs.next();
                    ConfigResource topic = new ConfigResource(ConfigResource.Type.TOPIC, log.topicPartition().topic());
                    String value = (String) $2.configs().configMapForResource(topic).getOrDefault(key, defaults.get(key));
                    if (value != null && Integer.parseInt(value.trim()) > log.config().minInSyncReplicas) {
                        Map raised = log.config().originals();
                        raised.put(key, value);
                        log.updateConfig(new LogConfig(raised, log.config().overriddenConfigs));
                    }
                }
            }""");
    }

    /**
     * A `ClearElrRecord` raises the epoch of each partition that it concerns, on the controller and on the brokers.
     * Both skip a partition that has neither an ELR nor a last known leader, so their test always gets such a leader.
     */
    static void raiseAllPartitionEpochs() throws Exception {
        for (CtMethod clear :
                List.of(Target.CONTROLLER.method("removeTopicElrs"), Target.TOPIC_DELTA.method("maybeClearElr"))) {
            clear.instrument(new ExprEditor() {
                @Override
                public void edit(FieldAccess read) throws CannotCompileException {
                    if (read.getFieldName().equals("lastKnownElr")) read.replace("$_ = new int[1];");
                }
            });
        }
    }

    /** Only a replica stays in the ELR. */
    static void keepOnlyReplicasEligible() throws Exception {
        Target.BUILDER.method("maybePopulateTargetElr").insertAfter("""
            targetElr = new ArrayList(targetElr);
            targetElr.retainAll(targetReplicas);
            targetElr.retainAll(Replicas.toList(partition.replicas));""");
    }

    /**
     * The last known leader must be a replica.
     * This test comes first, because the method throws for any other broker.
     */
    static void skipRemovedLastLeader() throws Exception {
        Target.BUILDER.method("canElectLastKnownLeader").insertBefore("""
            if (partition.lastKnownElr.length == 1) {
                int last = partition.lastKnownElr[0];
                if (!Replicas.contains(partition.replicas, last) || !targetReplicas.contains(Integer.valueOf(last))) return false;
            }""");
    }

    /**
     * A reassignment stays open until `min.insync.replicas` of the remaining replicas, or all of them, are in the ISR.
     */
    static void awaitMinIsr() throws Exception {
        Target.BUILDER.method("completeReassignmentIfNeeded").insertBefore("""
            List remaining = new ArrayList(targetReplicas);
            remaining.removeAll(targetRemoving);
            int needed = Math.min(minISR, remaining.size());
            remaining.retainAll(targetIsr);
            if (remaining.size() < needed) return;""");
    }

    /** Clearing the ELR of a partition also removes that partition from the index `brokersToElrs`. */
    static void updateElrIndex() throws Exception {
        replaceCalls(Target.CONTROLLER.method("removeTopicElrs"), "merge", """
            $_ = $proceed($$);
            brokersToElrs.update($1.topicId(), $1.partitionId(), $0.elr, $_.elr);""");
    }

    /**
     * A reassignment always sets both lists.
     * An earlier added replica stays an added one only if the new target has it.
     */
    static void replaceBothLists() throws Exception {
        replaceCalls(Target.CONTROLLER.method("changePartitionReassignment"), "build", """
            Set added = new TreeSet(Replicas.toList(part.addingReplicas));
            added.addAll(reassignment.adding());
            added.removeAll(reassignment.removing());
            $0.setTargetAdding(new ArrayList(added)).setTargetRemoving(reassignment.removing());
            $_ = $proceed();""");
    }

    /**
     * A replica leaves the ELR when it moves out of a directory that its broker no longer has.
     * Until then, it cannot be elected.
     */
    static void distrustRecreatedReplicas() throws Exception {
        replaceCalls(Target.CONTROLLER.method("handleAssignReplicasToDirs"), "setDirectory", """
            if (!clusterControl.hasOnlineDir($1, partitionRegistration.directory($1))) {
                $0.setUncleanShutdownReplicas(Collections.singletonList(Integer.valueOf($1)));
            }
            $_ = $proceed($$);""");
    }

    /** Deleting a topic removes each partition from the index `directoriesToPartitions`, even if its ISR is empty. */
    static void updateDirectoryIndex() throws Exception {
        CtClass[] record = {POOL.get("org.apache.kafka.common.metadata.RemoveTopicRecord")};
        CtMethod replay = Target.CONTROLLER.method("replay").getDeclaringClass().getDeclaredMethod("replay", record);
        replaceCalls(replay, "getValue", """
            $_ = $proceed();
            updatePartitionDirectories(record.topicId(), partitionId, ((PartitionRegistration) $_).directories, null);""");
    }

    static void replaceCalls(CtMethod caller, String callee, String code) throws CannotCompileException {
        caller.instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                if (call.getMethodName().equals(callee)) call.replace(code);
            }
        });
    }

    static void refuse(String reason) {
        System.err.println("error: " + reason);
        System.exit(2);
    }
}
