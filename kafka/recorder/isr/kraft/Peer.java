import java.util.*;

/** A fake broker. It only provides inputs for broker 1: fetches as its follower, and records as its leader. */
class Peer {
    /** The broker epoch of a process that has not registered yet. */
    static final long UNREGISTERED = -1;

    static final int NO_EPOCH = -1;

    record Fetch(int follower, long brokerEpoch, int leaderEpoch, int offset, int lastFetchedEpoch) {}

    /** The leader epoch of each record. */
    final List<Integer> log = new ArrayList<>();

    long brokerEpoch;
    /** The highest leader epoch in which it has led or followed. It never returns to an earlier one. */
    int leaderEpoch;
    /** A fetch that the network delays, or null. */
    Fetch held;

    Peer(long brokerEpoch) {
        this.brokerEpoch = brokerEpoch;
    }

    /** Returns the number of records that two logs share. */
    static int commonPrefix(List<Integer> one, List<Integer> other) {
        int length = 0;
        while (length < Math.min(one.size(), other.size()) && one.get(length).equals(other.get(length))) {
            length++;
        }
        return length;
    }

    int lastEpoch() {
        return log.isEmpty() ? NO_EPOCH : log.get(log.size() - 1);
    }

    /** Truncates after a response with a diverging epoch. */
    void truncate(int epoch, long endOffset) {
        while (log.size() > endOffset || lastEpoch() > epoch) {
            log.remove(log.size() - 1);
        }
    }

    /** Drops the records that a leader lacks, and copies up to `limit` of its records. */
    void copy(List<Integer> leaderLog, int limit) {
        log.subList(commonPrefix(log, leaderLog), log.size()).clear();
        leaderLog.stream().skip(log.size()).limit(limit).forEach(log::add);
    }
}
