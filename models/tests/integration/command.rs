//! Runs a check in this process, from the arguments of `isrlab check`.

use isrlab_models::CHECKS;
use isrlab_models::check::{CheckRequest, ModelCheckResults};
use isrlab_models::parameter::{ParameterKind, ParameterValues};

/// Runs a check. `line` is its name, then its parameters and some options of the search.
pub(crate) fn results(line: &str) -> ModelCheckResults {
    let mut words = line.split_whitespace();
    let name = words.next().expect("the name of a check");
    let check = CHECKS
        .into_iter()
        .find(|check| check.name == name)
        .expect("a known check");
    let mut request = CheckRequest {
        values: ParameterValues::new(check.parameters),
        ..CheckRequest::default()
    };
    while let Some(option) = words.next() {
        let name = option.strip_prefix("--").expect("an option");
        let mut value = || words.next().expect("a value");
        if let Some(parameter) = check
            .parameters
            .iter()
            .find(|parameter| parameter.name == name)
        {
            let is_flag = matches!(parameter.kind, ParameterKind::Flag);
            let text = if is_flag { "true" } else { value() };
            request.values.parse(name, text).expect(line);
            continue;
        }
        match name {
            "max-states" => request.limits.max_states = Some(value().parse().expect("a number")),
            "threads" => request.threads = Some(value().parse().expect("a number")),
            "timeout-s" => {
                let seconds = value().parse().expect("a number");
                request.limits.timeout = Some(std::time::Duration::from_secs(seconds));
            }
            "property" => request.properties.push(value().to_owned()),
            "require" => request.gate.require.push(value().to_owned()),
            "quiet" => {}
            _ => panic!("{line}: unknown option {option}"),
        }
    }
    request.values.resolve(|_, _| ()).expect(line);
    check
        .run(&request, &mut |_| ())
        .unwrap_or_else(|error| panic!("{line}: {error}"))
}
