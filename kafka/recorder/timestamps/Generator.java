import com.fasterxml.jackson.databind.node.*;
import java.util.*;
import java.util.stream.LongStream;

/** Draws a topic's settings and a batch in one message format. Most timestamps are at or near a limit. */
record Generator(Random random, int format) {
    private static final long NOW = 1_600_000_000_000L;

    ObjectNode next(String name) {
        long before = limit(), after = format == 1 ? before : limit();
        String codec = codec();
        ObjectNode input = JsonNodeFactory.instance
                .objectNode()
                .put("name", name)
                .put("source_compression", codec)
                .put("target_compression", oneIn(3) ? codec() : codec)
                .put("topic_timestamp_type", oneIn(3) ? "LogAppendTime" : "CreateTime")
                .put("now", NOW)
                .put("offset_counter", pick(0, 100, 1L << 40));
        long[] times = LongStream.generate(() -> timestamp(before, after))
                .limit(random.nextInt(1, 5))
                .toArray();
        long batchTime =
                oneIn(5) ? timestamp(before, after) : Arrays.stream(times).max().getAsLong();
        ArrayNode records = input.putArray("records");
        for (long time : times) {
            records.addObject().put("timestamp", time);
        }
        if (format == 2) {
            input.put("before_max_ms", before)
                    .put("after_max_ms", after)
                    .putObject("batch")
                    .put("base_timestamp", times[0])
                    .put("max_timestamp", batchTime)
                    .put("log_append_time_bit", oneIn(10));
            return input;
        }
        input.put("magic", oneIn(10) ? 0 : 1).put("difference_max_ms", before);
        long firstOffset = oneIn(10) ? 7 : 0;
        for (int i = 0; i < times.length; i++) {
            ((ObjectNode) records.get(i)).put("offset", firstOffset + i).put("log_append_time_bit", oneIn(30));
        }
        if (!codec.equals("none")) {
            input.putObject("wrapper").put("timestamp", batchTime).put("log_append_time_bit", oneIn(10));
        }
        return input;
    }

    /** Without a limit, the sums overflow. That is intended. */
    private long timestamp(long before, long after) {
        if (oneIn(6)) {
            return pick(
                    NOW - before - 1,
                    NOW + after + 1,
                    -1,
                    -2,
                    0,
                    NOW / 1000,
                    NOW * 1000,
                    Long.MIN_VALUE + NOW,
                    Long.MAX_VALUE);
        }
        return pick(NOW, NOW - before, NOW + after, NOW - before / 2, NOW + after / 2);
    }

    private long limit() {
        return pick(0, 1, 1000, 3_600_000, Long.MAX_VALUE);
    }

    /** Only format 2 has zstd. */
    private String codec() {
        return List.of("none", "none", "gzip", "snappy", "lz4", "zstd").get(random.nextInt(format == 2 ? 6 : 5));
    }

    private boolean oneIn(int cases) {
        return random.nextInt(cases) == 0;
    }

    private long pick(long... values) {
        return values[random.nextInt(values.length)];
    }
}
