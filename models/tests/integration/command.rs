//! Runs a check in this process, from the arguments of `isrlab check`.

use isrlab_models::CHECKS;
use isrlab_models::check::{Request, Results};
use isrlab_models::parameter::{Argument, ParameterKind, Values};

/// Runs a check. `line` is its name, then its parameters and some options of the search.
pub fn results(line: &str) -> Results {
    let mut words = line.split_whitespace();
    let name = words.next().expect("the name of a check");
    let check = CHECKS
        .into_iter()
        .find(|check| check.name == name)
        .expect("a known check");
    let mut request = Request {
        values: Values::new(check.parameters),
        ..Request::default()
    };
    while let Some(option) = words.next() {
        let name = option.strip_prefix("--").expect("an option");
        let mut value = || words.next().expect("a value");
        if let Some(parameter) = check
            .parameters
            .iter()
            .find(|parameter| parameter.name == name)
        {
            let argument = match parameter.kind {
                ParameterKind::Number { .. } => {
                    Argument::Number(value().parse().expect("a number"))
                }
                ParameterKind::Names(names) => {
                    let value = value();
                    assert!(
                        parameter.any_text.is_some() || names().contains(&value),
                        "{line}: unknown name {value}"
                    );
                    Argument::Name(value.to_owned())
                }
                ParameterKind::Flag => Argument::Flag,
            };
            request.values.push(parameter, argument);
            continue;
        }
        match name {
            "max-states" => request.limits.max_states = Some(value().parse().expect("a number")),
            "property" => request.properties.push(value().to_owned()),
            "quiet" => {}
            _ => panic!("{line}: unknown option {option}"),
        }
    }
    check
        .run(&request, &mut |_| ())
        .unwrap_or_else(|error| panic!("{line}: {error}"))
}
