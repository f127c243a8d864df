import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.common.config.ConfigResource;

/**
 * Shows the bug of docs/bugs/disabled-elr.md: the controller elects from an ELR that it no longer maintains.
 *
 * <p>With {@code --control}, the feature stays enabled. Broker 3 has no replica, and only answers the clients.
 */
public class DisabledElr {
    static final String TOPIC = "orders";
    static final String FEATURE = "eligible.leader.replicas.version";
    static final int RECORDS = 100;

    public static void main(String[] args) {
        LocalCluster.runAndExit(() -> showsBug(List.of(args).contains("--control")));
    }

    static boolean showsBug(boolean isControl) throws Exception {
        var cluster = LocalCluster.withLogDirectories(1, 1, 1);
        cluster.createTopic(TOPIC, List.of(1, 2), 2);
        cluster.stop(2);
        LocalCluster.await(
                "stopped broker 2, which is in the ELR",
                () -> cluster.partition(TOPIC).elr().size() == 1);

        if (!isControl) {
            disableElr(cluster);
        }
        cluster.setTopicConfig(TOPIC, "min.insync.replicas", "1");

        // The throttle stands in for a large backlog. It lets a follower outside the ISR copy about 1 MB in 10 s.
        var allBrokers = new ConfigResource(ConfigResource.Type.BROKER, "");
        cluster.setConfig(allBrokers, "leader.replication.throttled.rate", "1000");
        cluster.setTopicConfig(TOPIC, "leader.replication.throttled.replicas", "*");
        cluster.produce(TOPIC, RECORDS, 300_000);
        cluster.start(2);
        LocalCluster.await(
                "set min.insync.replicas=1, wrote " + RECORDS + " records, and started broker 2",
                () -> cluster.isUnfenced(2));
        if (cluster.partition(TOPIC).isr().size() != 1) {
            throw new IllegalStateException("broker 2 has already caught up");
        }

        cluster.stop(1);
        LocalCluster.await("stopped broker 1", () -> !cluster.isUnfenced(1));
        cluster.setTopicConfig(TOPIC, "leader.replication.throttled.replicas", "");
        cluster.start(1);
        LocalCluster.await(
                "started broker 1, and the ISR is full",
                () -> cluster.partition(TOPIC).isr().size() == 2);

        boolean hasLoss = cluster.reportLoss(TOPIC, RECORDS);
        cluster.printLog(LocalCluster.CONTROLLER, "removing feature " + FEATURE, 1);
        cluster.printLog(LocalCluster.CONTROLLER, "Removed ELRs from 1 ", 1);
        cluster.printLog(LocalCluster.CONTROLLER, "using ELR", 1);
        cluster.printLog(1, "below high watermark", 1);
        return hasLoss;
    }

    static void disableElr(LocalCluster cluster) throws Exception {
        var downgrade = new FeatureUpdate((short) 0, FeatureUpdate.UpgradeType.SAFE_DOWNGRADE);
        cluster.admin
                .updateFeatures(Map.of(FEATURE, downgrade), new UpdateFeaturesOptions())
                .all()
                .get();
        LocalCluster.await("disabled the ELR", () -> {
            var features = cluster.admin.describeFeatures().featureMetadata().get();
            return !features.finalizedFeatures().containsKey(FEATURE);
        });
    }
}
