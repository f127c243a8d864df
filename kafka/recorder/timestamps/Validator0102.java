import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.ByteBuffer;
import kafka.common.LongRef;
import kafka.log.LogValidator$;
import kafka.message.CompressionCodec$;
import org.apache.kafka.common.errors.InvalidTimestampException;
import org.apache.kafka.common.record.*;
import org.apache.kafka.common.record.Record;

/** Kafka 0.10.2.2. Nothing is mocked. */
class Validator0102 extends Validator {
    int format() {
        return Record.MAGIC_VALUE_V1;
    }

    void validate(JsonNode input, ObjectNode expect) {
        var source = CompressionCodec$.MODULE$.getCompressionCodec(text(input, "source_compression"));
        var target = CompressionCodec$.MODULE$.getCompressionCodec(text(input, "target_compression"));
        var type = TimestampType.forName(text(input, "topic_timestamp_type"));
        var counter = new LongRef(number(input, "offset_counter"));
        long now = number(input, "now"), limit = number(input, "difference_max_ms");
        MemoryRecords batch = batch(input);
        try {
            var result = LogValidator$.MODULE$.validateMessagesAndAssignOffsets(
                    batch, counter, now, source, target, false, Record.MAGIC_VALUE_V1, type, limit);
            expect.put("accepted", true)
                    .put("max_timestamp", result.maxTimestamp())
                    .put("message_size_maybe_changed", result.messageSizeMaybeChanged());
            for (LogEntry entry : result.validatedRecords().shallowEntries()) {
                stored(expect, entry);
            }
        } catch (InvalidTimestampException | IllegalArgumentException thrown) {
            rejected(expect, thrown, thrown);
        }
        expect.put("offset_counter", counter.value());
    }

    private static MemoryRecords batch(JsonNode input) {
        byte magic = (byte) number(input, "magic");
        var codec = CompressionType.forName(text(input, "source_compression"));
        var builder = MemoryRecords.builder(ByteBuffer.allocate(1024), magic, codec, TimestampType.CREATE_TIME);
        for (JsonNode sent : input.required("records")) {
            Record record = Record.create(magic, 0, VALUE);
            setTimestamp(record, sent);
            builder.appendUnchecked(number(sent, "offset"), record);
        }
        MemoryRecords batch = builder.build();
        if (codec != CompressionType.NONE) {
            LogEntry wrapper = batch.shallowEntries().iterator().next();
            setTimestamp(wrapper.record(), input.required("wrapper"));
        }
        return batch;
    }

    /** Changes the bytes, because Kafka's builder refuses negative timestamps. Format 0 has no timestamp. */
    private static void setTimestamp(Record record, JsonNode sent) {
        if (record.magic() > 0) {
            record.buffer()
                    .putLong(Record.TIMESTAMP_OFFSET, number(sent, "timestamp"))
                    .put(
                            Record.ATTRIBUTES_OFFSET,
                            Record.computeAttributes(record.magic(), record.compressionType(), typeBit(sent)))
                    .putInt(Record.CRC_OFFSET, (int) record.computeChecksum());
        }
    }

    private static void stored(ObjectNode expect, LogEntry outer) {
        ObjectNode shallow = add(expect, "shallow", outer.offset(), outer.record())
                .put("compression", outer.record().compressionType().name);
        for (LogEntry entry : outer) {
            add(expect, "records", entry.offset(), entry.record());
            if (outer.isCompressed()) {
                // Without its wrapper, a message shows its own timestamp.
                add(shallow, "inner", entry.offset(), new Record(entry.record().buffer()));
            }
        }
    }

    private static ObjectNode add(ObjectNode parent, String list, long offset, Record record) {
        return describe(parent.withArray(list).addObject(), offset, record.timestamp(), record.timestampType());
    }
}
