import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.Random;

/**
 * Runs sequences on Kafka's share partition and share coordinator, and prints them with the state after each operation.
 * The argument is a seed. Without it, the sequences are read from standard input.
 */
class Recorder {
    private static final int RANDOM_SEQUENCES = 300;

    public static void main(String[] args) {
        int done = 0;
        // Kafka's metrics start threads, so both paths call exit.
        try {
            if (args.length > 0) {
                var random = new Random(Long.parseLong(args[0]));
                for (; done < RANDOM_SEQUENCES; done++) {
                    System.out.println(new Generator(random).sequence("seed-" + args[0] + "-" + done));
                }
            } else {
                MappingIterator<ObjectNode> input =
                        new ObjectMapper().readerFor(ObjectNode.class).readValues(System.in);
                for (; input.hasNextValue(); done++) {
                    ObjectNode sequence = input.nextValue();
                    var group = new Group(sequence);
                    sequence.required("ops").forEach(op -> group.apply((ObjectNode) op));
                    System.out.println(sequence);
                }
            }
        } catch (Throwable error) {
            System.err.printf("error: sequence %d: %s%n", done + 1, error);
            System.exit(2);
        }
        System.exit(0);
    }
}
