//! Replays every scenario of the library with `--strict`, and compares the bytes of its files.
//!
//! A changed digest means that the same scenario now gives another result. PNG files are left out, because their bytes
//! depend on how text is rasterised.

use sha2::{Digest, Sha256};
use snapbox::{assert_data_eq, file};

use crate::common::Lab;

#[test]
#[cfg_attr(
    feature = "full",
    ignore = "the snapshot lists the files of the default build"
)]
fn the_library_meets_its_expectations_and_gives_the_same_bytes() {
    let lab = Lab::new();
    let list = lab.run(&["list", "--format", "json"]).code(0).json();
    let mut digests = String::new();
    for scenario in list.as_array().expect("a list") {
        let name = scenario["name"].as_str().expect("a name");
        lab.run(&[
            "replay",
            name,
            "--out",
            name,
            "--threads",
            "2",
            "--strict",
            "--quiet",
        ])
        .code(0);
        for file in lab
            .names(name)
            .iter()
            .filter(|file| !file.ends_with(".png"))
        {
            let path = format!("{name}/{file}");
            digests += &format!("{:x}  {path}\n", Sha256::digest(lab.bytes(&path)));
        }
    }
    assert_data_eq!(digests, file!["../digests.txt"].raw());
}
