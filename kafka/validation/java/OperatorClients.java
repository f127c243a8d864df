import java.io.DataInputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.AlterPartitionReassignmentsRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.*;

/**
 * Adds an operator to `Clients`. It takes commands of the form `FAULT ACTION TOPIC PARTITION [NUMBERS]`, and prints
 * `admin 0 FAULT MS ERRORS` for each response. It first applies the dynamic `broker.settings`, such as throttles.
 *
 * It sends Kafka's own requests directly to the KRaft controller, once. Kafka's `Admin` would go through a broker, which
 * a fault may have stopped or cut off, and would retry until a later time.
 */
public class OperatorClients extends Clients {
    static final int TIMEOUT_MS = 5_000;

    public static void main(String[] args) throws Exception {
        configure(args[0]);
        // This loads the classes, here and in the controller. The topic does not exist.
        for (String action : List.of("reassign", "elect-preferred", "set-min-isr")) {
            send(request(action, new TopicPartition("isrlab-warm-up", 0), List.of(1)));
        }
        for (var words = new StringTokenizer(load.getProperty("broker.settings")); words.hasMoreTokens(); ) {
            String broker = words.nextToken();
            String[] setting = words.nextToken().split("=");
            String errors = send(configChange(ConfigResource.Type.BROKER, broker, setting[0], setting[1]));
            if (!errors.isEmpty()) {
                throw new IOException("failed to set " + setting[0] + ": " + errors);
            }
        }
        run(new CountDownLatch(0), words -> {
            var numbers = Arrays.stream(words).skip(4).map(Integer::valueOf).toList();
            var request = request(words[1], new TopicPartition(words[2], Integer.parseInt(words[3])), numbers);
            print("admin", 0, Long.parseLong(words[0]), " " + send(request));
        });
        exit();
    }

    static AbstractRequest request(String action, TopicPartition partition, List<Integer> numbers) {
        return switch (action) {
            case "reassign" -> reassignment(partition, numbers);
            case "cancel" -> reassignment(partition, null);
            case "elect-preferred" ->
                new ElectLeadersRequest.Builder(ElectionType.PREFERRED, List.of(partition), TIMEOUT_MS).build();
            case "elect-unclean" ->
                new ElectLeadersRequest.Builder(ElectionType.UNCLEAN, List.of(partition), TIMEOUT_MS).build();
            case "set-min-isr" ->
                configChange(ConfigResource.Type.TOPIC, partition.topic(), "min.insync.replicas", "" + numbers.get(0));
            default -> throw new IllegalArgumentException(action);
        };
    }

    static AbstractRequest reassignment(TopicPartition partition, List<Integer> replicas) {
        var target = new AlterPartitionReassignmentsRequestData.ReassignablePartition();
        target.setPartitionIndex(partition.partition()).setReplicas(replicas);
        var topic = new AlterPartitionReassignmentsRequestData.ReassignableTopic()
                .setName(partition.topic())
                .setPartitions(List.of(target));
        return new AlterPartitionReassignmentsRequest.Builder(
                        new AlterPartitionReassignmentsRequestData().setTopics(List.of(topic)))
                .build();
    }

    static AbstractRequest configChange(ConfigResource.Type type, String name, String key, String value) {
        var resource = new ConfigResource(type, name);
        var change = new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET);
        return new IncrementalAlterConfigsRequest.Builder(List.of(resource), Map.of(resource, List.of(change)), false)
                .build();
    }

    /** Returns the names of the errors in the response, or the reason why there is no response. */
    static String send(AbstractRequest request) {
        var header = new RequestHeader(request.apiKey(), request.version(), "operator", 0);
        ByteBuffer buffer = request.serializeWithHeader(header);
        byte[] frame = ByteBuffer.allocate(4 + buffer.remaining())
                .putInt(buffer.remaining())
                .put(buffer)
                .array();
        try (var socket = new Socket(load.getProperty("controller.host"), (int) number("controller.port"))) {
            socket.setSoTimeout(TIMEOUT_MS);
            socket.getOutputStream().write(frame);
            var input = new DataInputStream(socket.getInputStream());
            var response = AbstractResponse.parseResponse(ByteBuffer.wrap(input.readNBytes(input.readInt())), header);
            var errors = response.errorCounts().keySet().stream().filter(error -> error != Errors.NONE);
            return String.join(" ", errors.map(Errors::name).toList());
        } catch (IOException error) {
            return error.toString();
        }
    }
}
