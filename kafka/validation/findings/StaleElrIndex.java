import java.util.List;

/** Shows the bug of docs/bugs/stale-elr-index.md: a crashed broker cannot register after a topic was deleted. */
public class StaleElrIndex {
    static final String TOPIC = "orders";
    static final String EVENT = "registerBroker";

    public static void main(String[] args) {
        LocalCluster.runAndExit(StaleElrIndex::showsBug);
    }

    static boolean showsBug() throws Exception {
        var cluster = LocalCluster.withLogDirectories(1, 1);
        cluster.createTopic(TOPIC, List.of(1, 2), 2);
        cluster.stop(2);
        LocalCluster.await(
                "stopped broker 2, which is in the ELR",
                () -> cluster.partition(TOPIC).elr().size() == 1);

        cluster.setTopicConfig(TOPIC, "min.insync.replicas", "1");
        LocalCluster.await(
                "set min.insync.replicas=1, and the ELR is empty",
                () -> cluster.partition(TOPIC).elr().isEmpty());
        cluster.start(2);
        LocalCluster.await(
                "started broker 2, which is in the ISR",
                () -> cluster.partition(TOPIC).isr().size() == 2);

        cluster.deleteTopic(TOPIC);
        cluster.kill(2);
        LocalCluster.await(
                "deleted orders, and killed broker 2, whose session has expired", () -> !cluster.isUnfenced(2));
        cluster.start(2);
        Process broker = cluster.process(2);
        LocalCluster.await(
                "started broker 2, and waited until it was unfenced or had exited",
                () -> !broker.isAlive() || cluster.isUnfenced(2));

        long resignations = cluster.resignations(EVENT);
        String outcome = broker.isAlive() ? "is unfenced" : "exited with " + broker.exitValue();
        cluster.printResult("the controller resigned " + resignations + " times, and broker 2 " + outcome);
        cluster.printLog(LocalCluster.CONTROLLER, "Removed ELRs from 1 ", 1);
        cluster.printLog(LocalCluster.CONTROLLER, "Replayed RemoveTopicRecord", 1);
        cluster.printLog(LocalCluster.CONTROLLER, "controller fault: " + EVENT, 6);
        cluster.printLog(2, "unable to register with the controller quorum", 1);
        if (resignations > 0) {
            tryWorkaround(cluster);
        } else if (!broker.isAlive()) {
            throw new IllegalStateException("broker 2 exited for another reason");
        }
        return resignations > 0;
    }

    /** A restart helps only if the controller loads a snapshot, and so does not replay the {@code ClearElrRecord}. */
    static void tryWorkaround(LocalCluster cluster) throws Exception {
        System.out.println();
        cluster.stop(LocalCluster.CONTROLLER);
        long earlier = cluster.resignations(EVENT);
        cluster.start(LocalCluster.CONTROLLER, "metadata.log.max.snapshot.interval.ms=1000");
        cluster.start(2);
        LocalCluster.await(
                "restarted the controller without a snapshot, and broker 2 made it resign again",
                () -> cluster.resignations(EVENT) > earlier);
        cluster.kill(2);

        LocalCluster.await(
                "the controller has written a snapshot",
                () -> cluster.hasLogged(LocalCluster.CONTROLLER, "Successfully wrote snapshot"));
        cluster.stop(LocalCluster.CONTROLLER);
        cluster.start(LocalCluster.CONTROLLER);
        cluster.start(2);
        LocalCluster.await(
                "restarted the controller from the snapshot, and broker 2 is unfenced", () -> cluster.isUnfenced(2));
    }
}
