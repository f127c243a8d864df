import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Shows the bug of docs/bugs/removed-directory.md: a replica stays in the ELR after its log directory is removed. */
public class RemovedDirectory {
    static final String TOPIC = "orders";
    static final int RECORDS = 100;

    public static void main(String[] args) {
        LocalCluster.runAndExit(RemovedDirectory::showsBug);
    }

    static boolean showsBug() throws Exception {
        var cluster = LocalCluster.withLogDirectories(1, 2, 1);
        cluster.createTopic(TOPIC, List.of(1, 2, 3), 2);
        cluster.produce(TOPIC, RECORDS, 10);
        cluster.stop(3);
        LocalCluster.await(
                "wrote " + RECORDS + " records, and stopped broker 3",
                () -> cluster.partition(TOPIC).isr().size() == 2);

        Path failed = cluster.directoryOf(2, TOPIC);
        var healthy = new ArrayList<>(cluster.logDirectories(2));
        healthy.remove(failed);
        cluster.failDirectory(failed);
        LocalCluster.await(
                "broker 2's directory has failed, and it is in the ELR",
                () -> cluster.partition(TOPIC).elr().size() == 1);

        // With a large log, broker 1 could also stop later, while broker 2 is still copying.
        cluster.stop(1);
        cluster.stop(2);
        cluster.start(2, "log.dirs=" + healthy.get(0));
        LocalCluster.await(
                "stopped broker 1, and restarted broker 2 without that directory", () -> cluster.isUnfenced(2));

        // If broker 2 was unfenced before it reported its new directory, the next unfencing elects it.
        cluster.start(3);
        LocalCluster.await("started broker 3", () -> cluster.isUnfenced(3));
        cluster.start(1);
        LocalCluster.await(
                "started broker 1, and the ISR is full",
                () -> cluster.partition(TOPIC).isr().size() == 3);

        boolean hasLoss = cluster.reportLoss(TOPIC, RECORDS);
        cluster.printLog(LocalCluster.CONTROLLER, "marked offline", 1);
        cluster.printLog(LocalCluster.CONTROLLER, "using ELR", 1);
        cluster.printLog(1, "below high watermark", 1);
        cluster.printLog(3, "below high watermark", 1);
        return hasLoss;
    }
}
