//! Links and paths in pages, sources and scenarios lead to files and headings that exist.

use std::fs;
use std::path::{Path, PathBuf};

use crate::common::{SKIPPED_FOLDERS, files, root};

/// Returns the Markdown files in `folder` and below.
pub(crate) fn pages(folder: &Path) -> Vec<PathBuf> {
    let mut pages = files(folder);
    pages.retain(|path| path.extension().is_some_and(|extension| extension == "md"));
    assert!(!pages.is_empty());
    pages
}

/// Returns the text of a page without its fenced code blocks.
fn prose(page: &Path) -> String {
    fs::read_to_string(page)
        .unwrap()
        .split("\n```")
        .step_by(2)
        .collect()
}

/// Returns the anchor that GitHub gives to a heading.
pub(crate) fn anchor(heading: &str) -> String {
    let text = heading
        .trim_start_matches('#')
        .trim()
        .to_lowercase()
        .replace(' ', "-");
    text.chars()
        .filter(|&c| c.is_alphanumeric() || c == '-' || c == '_')
        .collect()
}

/// Returns the target file and the fragment of each relative link.
fn links(page: &Path) -> Vec<(PathBuf, String)> {
    let mut links = Vec::new();
    for rest in prose(page).split("](").skip(1) {
        let link = rest.split(')').next().unwrap();
        let (file, fragment) = link.split_once('#').unwrap_or((link, ""));
        if file.is_empty() {
            links.push((page.to_owned(), fragment.to_owned()));
        } else if !file.contains("://") {
            links.push((page.parent().unwrap().join(file), fragment.to_owned()));
        }
    }
    links
}

fn resolves(target: &Path, fragment: &str) -> bool {
    let is_heading = |line: &str| line.starts_with('#') && anchor(line) == fragment;
    target.exists() && (fragment.is_empty() || prose(target).lines().any(is_heading))
}

fn is_path_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || "/._-".contains(c)
}

#[test]
fn relative_links_resolve() {
    let mut broken = Vec::new();
    for page in pages(root()) {
        for (target, fragment) in links(&page) {
            if !resolves(&target, &fragment) {
                broken.push(format!(
                    "{}: {}#{fragment}",
                    page.display(),
                    target.display()
                ));
            }
        }
    }
    assert!(broken.is_empty(), "broken links: {broken:#?}");
}

/// The book is published without the repository, and mdBook renames `README.md` to `index.html`.
#[test]
fn the_book_has_every_page_and_links_only_to_itself() {
    let book = root().join("docs").canonicalize().unwrap();
    let summary = book.join("SUMMARY.md");
    let chapters = links(&summary);
    let mut errors = Vec::new();
    for page in pages(&book).into_iter().filter(|page| *page != summary) {
        if !chapters.iter().any(|(chapter, _)| *chapter == page) {
            errors.push(format!("{} is not in SUMMARY.md", page.display()));
        }
        for (target, _) in links(&page) {
            let is_inside = target
                .canonicalize()
                .is_ok_and(|path| path.starts_with(&book));
            if !is_inside || target != page && target.ends_with("README.md") {
                errors.push(format!("{} links to {}", page.display(), target.display()));
            }
        }
    }
    assert!(errors.is_empty(), "{errors:#?}");
}

#[test]
fn pages_that_any_file_names_exist() {
    let mut missing = Vec::new();
    for file in files(root()) {
        // The results of an earlier version name the pages of that version.
        if file.starts_with(root().join("cli/tests/stored")) {
            continue;
        }
        let Ok(text) = fs::read_to_string(&file) else {
            continue;
        };
        for (start, _) in text.match_indices("docs/") {
            let name = text[start..]
                .split(|c| !is_path_character(c) && c != '#')
                .next()
                .unwrap()
                .trim_end_matches('.');
            let (path, fragment) = name.split_once('#').unwrap_or((name, ""));
            if path.ends_with(".md") && !resolves(&root().join(path), fragment) {
                missing.push(format!("{}: {name}", file.display()));
            }
        }
    }
    assert!(missing.is_empty(), "missing pages: {missing:#?}");
}

/// A span is a path if it names a Rust file in a folder, or if its first folder exists.
/// It is relative to the top of the repository, or to the page.
#[test]
fn paths_in_backticks_exist() {
    let mut missing = Vec::new();
    for page in pages(root()) {
        let exists = |path: &str| root().join(path).exists() || page.with_file_name(path).exists();
        for span in prose(&page).split('`').skip(1).step_by(2) {
            let Some((folder, _)) = span.split_once('/') else {
                continue;
            };
            let is_generated = span
                .split('/')
                .any(|folder| SKIPPED_FOLDERS.contains(&folder));
            let is_path = span.chars().all(is_path_character)
                && !folder.is_empty()
                && (exists(folder) || span.ends_with(".rs"));
            if is_path && !is_generated && !span.contains("NAME") && !exists(span) {
                missing.push(format!("{}: {span}", page.display()));
            }
        }
    }
    assert!(missing.is_empty(), "missing paths: {missing:#?}");
}
