// Most methods of the controller's managers are visible only in their package.
package org.apache.kafka.controller;

import com.fasterxml.jackson.databind.*;
import java.io.*;
import java.util.*;

/**
 * Runs scripts on the managers of Kafka's KRaft controller, and prints each with the state after every step.
 * The arguments are the release and a seed. Without the seed, each line of standard input is a script or a recorded sequence.
 */
class Recorder {
    private static final int RANDOM_SEQUENCES = 2000;
    private static final ObjectMapper JSON =
            new ObjectMapper().setPropertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE);

    private static int done;

    public static void main(String[] args) {
        // Kafka's metrics start threads, so each path calls exit.
        try {
            if (args.length > 1) {
                recordRandom(args[0], new Random(Long.parseLong(args[1])));
            } else {
                recordInput(args[0]);
            }
        } catch (Throwable error) {
            System.err.printf("error: sequence %d: %s%n", done + 1, error);
            System.exit(2);
        }
        System.exit(0);
    }

    private static void recordRandom(String release, Random random) throws IOException {
        var reached = new TreeMap<String, Integer>();
        while (done < RANDOM_SEQUENCES) {
            Script script = new Generator(random).generate();
            print(release, script);
            script.steps.reached.forEach(event -> reached.merge(event, 1, Integer::sum));
        }
        reached.forEach((event, count) -> System.err.printf("%7d %s%n", count, event));
    }

    private static void recordInput(String release) throws IOException {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            print(
                    release,
                    Script.of(
                            line.startsWith("{")
                                    ? JSON.readTree(line).required("script").asText()
                                    : line));
        }
    }

    private static void print(String release, Script script) throws IOException {
        System.out.writeBytes(JSON.writeValueAsBytes(Steps.fields(
                "script",
                script.toString(),
                "variant",
                "released",
                "metadata_version",
                release,
                "elr",
                script.kafka.hasElr,
                "session_timeout_ms",
                Managers.SESSION_MS,
                "steps",
                script.steps.recorded)));
        System.out.println();
        done++;
        if (System.out.checkError()) {
            System.exit(0); // The reader has closed the pipe.
        }
    }
}
