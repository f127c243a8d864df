import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.TimestampType;

/** The `LogValidator` of one release. */
abstract class Validator {
    static final byte[] VALUE = {1};

    /** Returns the message format in which the release stores records: 1 or 2. */
    abstract int format();

    /** Builds the batch of a case, validates it, and writes Kafka's result to `expect`. */
    abstract void validate(JsonNode input, ObjectNode expect) throws Exception;

    /** Writes the exception of the validator, and the error that a broker sends for `cause`. */
    static void rejected(ObjectNode expect, Exception thrown, Exception cause) {
        Errors error = Errors.forException(cause);
        expect.put("accepted", false)
                .put("exception", thrown.getClass().getSimpleName())
                .put("error", error.name())
                .put("error_code", error.code())
                .put("message", cause.getMessage());
    }

    static ObjectNode describe(ObjectNode record, long offset, long timestamp, TimestampType type) {
        return record.put("offset", offset).put("timestamp", timestamp).put("timestamp_type", type.name);
    }

    static TimestampType typeBit(JsonNode object) {
        return object.required("log_append_time_bit").asBoolean()
                ? TimestampType.LOG_APPEND_TIME
                : TimestampType.CREATE_TIME;
    }

    static String text(JsonNode object, String field) {
        return object.required(field).asText();
    }

    static long number(JsonNode object, String field) {
        return Long.parseLong(text(object, field));
    }
}
