import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.*;
import java.util.stream.IntStream;

/**
 * Gives batches to Kafka's `LogValidator`, and prints each with its result.
 * The arguments are a subclass of {@link Validator}, its profile, and a seed. Without a seed, it reads cases from standard input.
 */
class Recorder {
    private static final int RANDOM_CASES = 1000;

    public static void main(String[] args) {
        int cases = 0, rejected = 0;
        try {
            var validator =
                    (Validator) Class.forName(args[0]).getDeclaredConstructor().newInstance();
            Iterator<ObjectNode> inputs;
            if (args.length > 2) {
                var generator = new Generator(new Random(Long.parseLong(args[2])), validator.format());
                inputs = IntStream.range(0, RANDOM_CASES)
                        .mapToObj(i -> generator.next("seed-" + args[2] + "-" + i))
                        .iterator();
            } else {
                inputs = new ObjectMapper().readerFor(ObjectNode.class).readValues(System.in);
            }
            for (; inputs.hasNext(); cases++) {
                ObjectNode input = inputs.next().put("version", args[1]);
                ObjectNode expect = input.putObject("expect");
                validator.validate(input, expect);
                rejected += expect.get("accepted").asBoolean() ? 0 : 1;
                System.out.println(input);
            }
        } catch (Exception error) {
            System.err.printf("error: case %d: %s%n", cases + 1, error);
            System.exit(2);
        }
        System.err.printf("%s: %d batches, %d rejected%n", args[1], cases, rejected);
    }
}
