import java.util.*;
import org.apache.kafka.clients.admin.*;

/** Creates a topic without Kafka's tools. Takes the servers, its name, replicas such as `1:2,2:1`, and `key=value` pairs. */
public class CreateTopic {
    public static void main(String[] args) throws Exception {
        Map<Integer, List<Integer>> replicas = new TreeMap<>();
        for (String partition : args[2].split(",")) {
            replicas.put(
                    replicas.size(),
                    Arrays.stream(partition.split(":")).map(Integer::valueOf).toList());
        }
        Map<String, String> settings = new TreeMap<>();
        Arrays.stream(args).skip(3).map(pair -> pair.split("=", 2)).forEach(pair -> settings.put(pair[0], pair[1]));
        try (var admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
            admin.createTopics(List.of(new NewTopic(args[1], replicas).configs(settings)))
                    .all()
                    .get();
        }
    }
}
