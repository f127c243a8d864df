import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import java.io.*;
import java.util.*;

/**
 * Runs scripts on one partition of Kafka 4.4, and prints each with the inputs and the state of broker 1.
 * The argument is a seed. Without it, each line of standard input is a script or a recorded sequence.
 */
class Recorder {
    static final ObjectMapper JSON = new ObjectMapper().setPropertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE);
    private static final int RANDOM_SEQUENCES = 2000;

    /** How often the sequences reached each kind of event. */
    private static final Map<String, Integer> COUNTS = new TreeMap<>();

    public static void main(String[] args) {
        // Kafka's metrics start threads, so both paths call exit.
        try {
            if (args.length > 0) {
                recordRandom(new Random(Long.parseLong(args[0])));
            } else {
                recordInput();
            }
        } catch (Throwable error) {
            System.err.printf("error: sequence %d: %s%n", COUNTS.getOrDefault("sequences", 0) + 1, error);
            System.exit(2);
        }
        System.exit(0);
    }

    static void count(String event) {
        COUNTS.merge(event, 1, Integer::sum);
    }

    private static void recordRandom(Random random) throws IOException {
        for (int i = 0; i < RANDOM_SEQUENCES; i++) {
            var cluster = new Cluster();
            print(cluster, new Generator(random, cluster).run());
        }
        COUNTS.forEach((event, count) -> System.err.printf("%8d %s%n", count, event));
    }

    private static void recordInput() throws IOException {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String script = line.startsWith("{")
                    ? JSON.readTree(line).required("script").asText()
                    : line;
            var cluster = new Cluster();
            for (String command : script.split(";")) {
                cluster.run(command.strip());
            }
            print(cluster, script);
        }
    }

    private static void print(Cluster cluster, String script) throws IOException {
        cluster.close();
        String line = JSON.writeValueAsString(
                JSON.createObjectNode().put("script", script).putPOJO("steps", cluster.steps));
        System.out.writeBytes((line + "\n").getBytes());
        count("sequences");
        // The reader has closed its end, as `head` does.
        if (System.out.checkError()) {
            System.exit(0);
        }
    }
}
