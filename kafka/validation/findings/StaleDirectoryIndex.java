import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;

/** Shows the bug of docs/bugs/stale-directory-index.md: a directory fails that once held a deleted topic. */
public class StaleDirectoryIndex {
    static final String EVENT = "processBrokerHeartbeat";

    /** How long the controller gets to move the leadership out of the failed directory. */
    static final Duration WATCH = Duration.ofSeconds(60);

    public static void main(String[] args) {
        LocalCluster.runAndExit(StaleDirectoryIndex::showsBug);
    }

    static boolean showsBug() throws Exception {
        var cluster = LocalCluster.withLogDirectories(1, 2);

        // A broker picks the directory with the fewest partitions, so `orders` shares a directory with `scratch`.
        cluster.createTopic("scratch", List.of(2), 1);
        cluster.createTopic("filler", List.of(2), 1);
        cluster.createTopic("orders", List.of(2, 1), 1);
        Path directory = cluster.directoryOf(2, "scratch");
        if (!directory.equals(cluster.directoryOf(2, "orders"))) {
            throw new IllegalStateException("scratch and orders are in different directories");
        }
        // Broker 2 reports the directories in the background, and no client can see when it has finished.
        Thread.sleep(5000);

        cluster.stop(2);
        LocalCluster.await(
                "stopped broker 2, so that scratch has an empty ISR",
                () -> cluster.partition("scratch").isr().isEmpty());
        cluster.deleteTopic("scratch");
        cluster.start(2);
        LocalCluster.await(
                "deleted scratch, and started broker 2",
                () -> cluster.partition("orders").isr().size() == 2);
        LocalCluster.await("broker 2 leads orders", () -> {
            cluster.admin
                    .electLeaders(ElectionType.PREFERRED, Set.of(new TopicPartition("orders", 0)))
                    .partitions()
                    .get();
            return cluster.leader("orders") == 2;
        });

        cluster.failDirectory(directory);
        LocalCluster.await(
                "broker 2's directory has failed", () -> cluster.hasLogged(2, "Stopped serving replicas in dir"));
        boolean hasNewLeader = LocalCluster.holdsWithin(WATCH, () -> cluster.leader("orders") == 1);

        long resignations = cluster.resignations(EVENT);
        String outcome =
                hasNewLeader ? "broker 1 leads orders" : "orders got no new leader in " + WATCH.toSeconds() + " s";
        cluster.printResult("the controller resigned " + resignations + " times, and " + outcome);
        cluster.printLog(LocalCluster.CONTROLLER, "Replayed RemoveTopicRecord", 1);
        cluster.printLog(2, "Stopped serving replicas in dir", 1);
        cluster.printLog(LocalCluster.CONTROLLER, "marked offline", 1);
        cluster.printLog(LocalCluster.CONTROLLER, "controller fault: " + EVENT, 5);
        cluster.printLog(2, "couldn't communicate offline log dir", 1);
        if (resignations == 0 && !hasNewLeader) {
            throw new IllegalStateException("orders got no new leader for another reason");
        }
        return resignations > 0;
    }
}
