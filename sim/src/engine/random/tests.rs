use super::*;

fn first_draws(seed: u64, actor: &str, purpose: &str) -> [u64; 4] {
    let mut stream = Streams::new(seed).stream(actor, purpose);
    std::array::from_fn(|_| stream.next_u64())
}

#[test]
fn the_hash_is_fnv_1a_and_splitmix64() {
    let mut hash = FNV_OFFSET_BASIS;
    fnv1a(&mut hash, b"foobar");
    assert_eq!(hash, 0x8594_4171_f739_67e8);
    // The first output of SplitMix64 with state 0.
    assert_eq!(
        splitmix64_finalizer(0x9e37_79b9_7f4a_7c15),
        0xe220_a839_7b1d_cdaf
    );
}

#[test]
fn streams_differ_by_seed_actor_and_purpose() {
    let draws = [
        first_draws(1, "ab", "c"),
        first_draws(2, "ab", "c"),
        first_draws(1, "a", "bc"),
        first_draws(1, "ab", "d"),
        first_draws(1, "abc", ""),
        first_draws(1, "", "abc"),
    ];
    let distinct: std::collections::BTreeSet<u64> = draws.into_iter().flatten().collect();
    assert_eq!(distinct.len(), 24);
}

#[test]
fn below_is_uniform_and_covers_its_range() {
    let mut stream = Streams::new(7).stream("test", "below");
    let mut counts = [0u32; 6];
    for _ in 0..60_000 {
        counts[stream.below(6) as usize] += 1;
    }
    // Five standard deviations of a binomial(60000, 1/6) are 456.
    assert!(
        counts.iter().all(|count| count.abs_diff(10_000) < 456),
        "{counts:?}"
    );
    // With n = 3 · 2⁶² a quarter of the draws must be thrown away, else the
    // multiples of 3 are twice as likely as others.
    let n = 3 << 62;
    let multiples = (0..30_000)
        .filter(|_| stream.below(n).is_multiple_of(3))
        .count();
    assert!(multiples.abs_diff(10_000) < 409, "{multiples}");
    assert_eq!(stream.below(1), 0);
}

#[test]
#[should_panic(expected = "below 0")]
fn below_zero_is_refused() {
    Streams::new(0).stream("", "").below(0);
}

#[test]
fn unit_draws_stay_in_their_intervals() {
    let mut stream = Streams::new(7).stream("test", "unit");
    let mut sum = 0.0;
    for _ in 0..100_000 {
        let unit = stream.unit();
        let open = stream.unit_open();
        assert!((0.0..1.0).contains(&unit) && open > 0.0 && open <= 1.0);
        sum += unit + open;
    }
    assert!((sum / 200_000.0 - 0.5).abs() < 0.004);
}
