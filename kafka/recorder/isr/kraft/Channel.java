import java.util.*;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.server.common.*;
import org.apache.kafka.server.partition.*;
import org.apache.kafka.server.util.Scheduler;

/** Kafka's `DefaultAlterPartitionManager`, on a fake connection to the controller and with a fake scheduler. */
class Channel {
    final AlterPartitionManager manager;
    /** The request in flight, or null. */
    AlterPartitionRequestData.PartitionData request;
    /** The controller's response to it, or null if the request has not arrived yet. */
    Controller.Decision decision;
    /** The task that repeats a failed request after a backoff, or null. */
    private Runnable retry;

    private ControllerRequestCompletionHandler handler;

    /** `onSend` gets a description of each request. */
    Channel(Consumer<String> onSend) {
        var connection = Broker.stub(NodeToControllerChannelManager.class, (self, method, args) -> {
            request = ((AlterPartitionRequest.Builder) args[0])
                    .build()
                    .data()
                    .topics()
                    .get(0)
                    .partitions()
                    .get(0);
            handler = (ControllerRequestCompletionHandler) args[1];
            onSend.accept(describe(request));
            return null;
        });
        var scheduler = Broker.stub(Scheduler.class, (self, method, args) -> {
            retry = (Runnable) args[1];
            return null;
        });
        manager = new DefaultAlterPartitionManager(connection, scheduler, Broker.ID, () -> Broker.EPOCH);
    }

    /** Delivers the response. */
    void respond() {
        var response = new AlterPartitionResponseData();
        if (decision.error() == Errors.STALE_BROKER_EPOCH) {
            response.setErrorCode(decision.error().code());
        } else {
            var result = new AlterPartitionResponseData.PartitionData()
                    .setErrorCode(decision.error().code());
            Controller.PartitionState state = decision.partition();
            if (state != null) {
                result.setLeaderId(state.leader())
                        .setLeaderEpoch(state.leaderEpoch())
                        .setPartitionEpoch(state.partitionEpoch())
                        .setIsr(state.isr());
            }
            response.topics()
                    .add(new AlterPartitionResponseData.TopicData()
                            .setTopicId(Broker.TOPIC_ID)
                            .setPartitions(List.of(result)));
        }

        request = null;
        decision = null;
        handler.onComplete(
                new ClientResponse(null, null, null, 0, 0, false, null, null, new AlterPartitionResponse(response)));
    }

    boolean backsOff() {
        return retry != null;
    }

    void endBackoff() {
        Runnable task = retry;
        retry = null;
        task.run();
    }

    /** For example, `0/2 1,3@300` has the leader epoch, the partition epoch, and the ISR with the followers' broker epochs. */
    private static String describe(AlterPartitionRequestData.PartitionData request) {
        return request.newIsrWithEpochs().stream()
                .map(member -> member.brokerId() + (member.brokerId() == Broker.ID ? "" : "@" + member.brokerEpoch()))
                .sorted()
                .collect(Collectors.joining(",", request.leaderEpoch() + "/" + request.partitionEpoch() + " ", ""));
    }
}
