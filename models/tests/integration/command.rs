//! Runs a check in this process, from the arguments of `isrlab check`.

use std::time::Duration;

use isrlab::model_args::ModelArgs;
use isrlab_models::check::ModelCheckResults;

/// The options of the search that [`results`] takes. All others are those of the model.
const SEARCH_OPTIONS: [&str; 6] = [
    "max-states",
    "threads",
    "timeout-s",
    "property",
    "require",
    "quiet",
];

/// Runs a check. `line` is its name, then its options and some options of the search.
pub(crate) fn results(line: &str) -> ModelCheckResults {
    let mut words = line.split_whitespace().peekable();
    let check = words.next().expect("the name of a check");
    let mut options = Vec::new();
    while let Some(option) = words.next() {
        let name = option.strip_prefix("--").expect("an option");
        let value = words.next_if(|word| !word.starts_with("--"));
        options.push((name, value.unwrap_or("true")));
    }
    let (of_search, of_model): (Vec<_>, Vec<_>) = options
        .into_iter()
        .partition(|(name, _)| SEARCH_OPTIONS.contains(name));

    let args = ModelArgs::from_parameters(check, &of_model).expect(line);
    let mut request = args
        .request(|_, _| (), &mut Default::default())
        .expect(line);
    for (name, value) in of_search {
        let number = || value.parse::<u64>().expect("a number");
        match name {
            "max-states" => request.check.limits.max_states = Some(number()),
            "threads" => request.check.threads = Some(number() as usize),
            "timeout-s" => request.check.limits.timeout = Some(Duration::from_secs(number())),
            "property" => request.check.properties.push(value.to_owned()),
            "require" => request.check.gate.require.push(value.to_owned()),
            _ => {}
        }
    }
    request
        .run(&mut |_| ())
        .unwrap_or_else(|error| panic!("{line}: {error}"))
}
