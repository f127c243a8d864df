//! A result folder depends on the values in its files of settings.

use std::fs;

use isrlab_runner::Plan;
use isrlab_runner::folder::{Folder, Manifest, Replace};
use isrlab_scenarios::{OutsideFiles, Scenario};
use isrlab_settings::import;

#[test]
fn a_refusal_to_continue_names_the_file_that_changed() {
    let lab = tempfile::tempdir().unwrap();
    let path = |name| lab.path().join(name);
    let scenario = "title = 'T'\nduration = '1s'\nbrokers = 1\ntopic = [{ name = 't', replicas = [1] }]\n\
                    producer = [{ name = 'p', arrivals = { kind = 'recorded', file = 'load.csv' } }]\n";
    let files = [
        ("s.toml", scenario, "seed = 2"),
        ("load.csv", "time_ms\n1\n", "2"),
        (
            "server.properties",
            "num.replica.fetchers=2\n",
            "replica.lag.time.max.ms=9000",
        ),
    ];
    let claim = || {
        let scenario = Scenario::from_path(path("s.toml"), OutsideFiles::Refuse).unwrap();
        let scenario = import(&scenario, &[path("server.properties")]).unwrap();
        let manifest = Manifest::of(&Plan::replay(scenario, "s.toml"), String::new());
        Folder::claim(&path("o"), manifest, Replace::SameResults)
    };
    for (name, text, _) in files {
        fs::write(path(name), text).unwrap();
    }
    fs::write(claim().unwrap().parts().unwrap().join("0.json"), "").unwrap();

    for (name, text, addition) in files {
        fs::write(path(name), format!("{text}{addition}")).unwrap();
        let error = claim().unwrap_err().to_string();
        for (other, ..) in files {
            assert_eq!(error.contains(other), other == name, "{error}");
        }
        fs::write(path(name), text).unwrap();
    }
    claim().unwrap();
}
