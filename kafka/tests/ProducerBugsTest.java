package org.apache.kafka.clients.producer.internals;

import static isrlab.Reflection.call;
import static isrlab.Reflection.field;
import static org.junit.jupiter.api.Assertions.assertEquals;

import org.apache.kafka.clients.MockClient;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.requests.ProduceRequest;
import org.apache.kafka.common.utils.MockTime;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Each test fails on Kafka 4.4.0. Its name starts with the name of a bug in docs/bugs. */
public class ProducerBugsTest {
    private final SenderTest senderTest = new SenderTest();

    @BeforeEach
    public void setUpIdempotentProducer() {
        senderTest.setup();
        call(senderTest, "setupWithTransactionState", call(senderTest, "createTransactionManager"));
        call(senderTest, "prepareAndReceiveInitProducerId", 1L, Errors.NONE);
    }

    @AfterEach
    public void tearDown() {
        senderTest.tearDown();
    }

    @Test
    public void testExpiredFirstAttempt() throws Exception {
        Sender sender = field(senderTest, "sender");
        MockClient client = field(senderTest, "client");
        MockTime time = field(senderTest, "time");
        TopicPartition partition = field(senderTest, "tp0");
        int deliveryTimeoutMs = field(senderTest, "DELIVERY_TIMEOUT_MS");

        // The first batch expires during its first attempt.
        call(senderTest, "appendToAccumulator", partition);
        sender.runOnce();
        time.sleep(deliveryTimeoutMs);
        sender.runOnce();

        // The leader rejects that batch, so it has never stored the sequence number 0.
        senderTest.sendIdempotentProducerResponse(0, partition, Errors.NOT_ENOUGH_REPLICAS, -1);
        sender.runOnce();

        call(senderTest, "appendToAccumulator", partition);
        sender.runOnce();
        var request =
                (ProduceRequest) client.requests().element().requestBuilder().build();
        var topicData = request.data().topicData().iterator().next();
        var records = (MemoryRecords) topicData.partitionData().get(0).records();
        assertEquals(0, records.firstBatch().baseSequence(), "the sequence number of the next batch");
    }
}
