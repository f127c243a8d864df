import static org.mockito.Mockito.*;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.*;
import java.io.*;
import java.nio.ByteBuffer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.internals.*;
import org.apache.kafka.storage.internals.log.*;

/** Kafka 4.4.0. Only the clock and the metrics are mocked. */
class Validator44 extends Validator {
    private static final byte MAGIC = RecordBatch.MAGIC_VALUE_V2;

    int format() {
        return MAGIC;
    }

    void validate(JsonNode input, ObjectNode expect) throws IOException {
        Time clock = mock(Time.class);
        when(clock.milliseconds()).thenReturn(number(input, "now"));
        Compression source = Compression.of(text(input, "source_compression")).build();
        Compression target = Compression.of(text(input, "target_compression")).build();
        var validator = new LogValidator(
                batch(input, source),
                new TopicPartition("topic", 0),
                clock,
                source.type(),
                target,
                false,
                MAGIC,
                TimestampType.forName(text(input, "topic_timestamp_type")),
                number(input, "before_max_ms"),
                number(input, "after_max_ms"),
                0,
                AppendOrigin.CLIENT);
        var counter = PrimitiveRef.ofLong(number(input, "offset_counter"));
        var metrics = mock(LogValidator.MetricsRecorder.class);
        try {
            accepted(expect, validator.validateMessagesAndAssignOffsets(counter, metrics, BufferSupplier.NO_CACHING));
        } catch (RecordValidationException thrown) {
            rejected(expect, thrown, thrown.invalidException());
            for (var error : thrown.recordErrors()) {
                expect.withArray("record_errors")
                        .addObject()
                        .put("index", error.batchIndex)
                        .put("message", error.message);
            }
        } catch (IllegalArgumentException thrown) {
            rejected(expect, thrown, thrown);
        }
        expect.put("offset_counter", counter.value);
    }

    /** Kafka's builder refuses negative timestamps and wrong headers, so this writes the parts one by one. */
    private static MemoryRecords batch(JsonNode input, Compression codec) throws IOException {
        JsonNode header = input.required("batch"), records = input.required("records");
        long base = number(header, "base_timestamp");
        var bytes = new ByteBufferOutputStream(1024);
        bytes.position(DefaultRecordBatch.RECORD_BATCH_OVERHEAD);
        try (var out = new DataOutputStream(codec.wrapForOutput(bytes, MAGIC))) {
            for (int i = 0; i < records.size(); i++) {
                DefaultRecord.writeTo(
                        out,
                        i,
                        number(records.get(i), "timestamp") - base,
                        null,
                        ByteBuffer.wrap(VALUE),
                        new Header[0]);
            }
        }
        ByteBuffer buffer = bytes.buffer().flip();
        DefaultRecordBatch.writeHeader(
                buffer.duplicate(),
                0,
                records.size() - 1,
                buffer.limit(),
                MAGIC,
                codec.type(),
                typeBit(header),
                0,
                number(header, "max_timestamp"),
                RecordBatch.NO_PRODUCER_ID,
                RecordBatch.NO_PRODUCER_EPOCH,
                RecordBatch.NO_SEQUENCE,
                false,
                false,
                false,
                RecordBatch.NO_PARTITION_LEADER_EPOCH,
                records.size());
        // `writeHeader` refuses a negative base too. The checksum is now wrong, but the validator does not read it.
        buffer.putLong(DefaultRecordBatch.LAST_OFFSET_DELTA_OFFSET + Integer.BYTES, base);
        return MemoryRecords.readableRecords(buffer);
    }

    private static void accepted(ObjectNode expect, LogValidator.ValidationResult result) {
        expect.put("accepted", true)
                .put("max_timestamp", result.maxTimestampMs())
                .put("message_size_maybe_changed", result.messageSizeMaybeChanged());
        for (MutableRecordBatch batch : result.validatedRecords().batches()) {
            batch.forEach(it -> describe(
                    expect.withArray("records").addObject(), it.offset(), it.timestamp(), batch.timestampType()));
            ArrayNode inner = expect.withArray("batches")
                    .addObject()
                    .put("base_offset", batch.baseOffset())
                    .put("last_offset", batch.lastOffset())
                    .put("base_timestamp", ((DefaultRecordBatch) batch).baseTimestamp())
                    .put("max_timestamp", batch.maxTimestamp())
                    .put("timestamp_type", batch.timestampType().name)
                    .put("compression", batch.compressionType().name)
                    .putArray("inner_timestamps");
            // A header with LogAppendTime hides the records' own timestamps.
            batch.setMaxTimestamp(TimestampType.CREATE_TIME, batch.maxTimestamp());
            batch.forEach(it -> inner.add(it.timestamp()));
        }
    }
}
