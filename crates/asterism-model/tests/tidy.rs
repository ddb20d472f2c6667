//! Rules for all files of the repository.

use std::{
    fs,
    path::{Path, PathBuf},
};

/// The most lines of a source file. Exceptions are listed with their reasons.
const MAX_LINES: usize = 500;
const LONG_FILES: &[(&str, &str)] = &[];

/// Directories that hold no text of ours; the last three are the input and output of fuzzing.
const FOREIGN: &[&str] = &[".git", "target", "node_modules", "seeds", "corpus", "artifacts"];

#[test]
fn no_source_file_is_long_without_a_reason() {
    check(sources(), |file| {
        let lines = file.text.lines().count();
        let is_listed = LONG_FILES.iter().any(|(path, _)| *path == file.path);
        match (lines > MAX_LINES, is_listed) {
            (true, false) => Some(format!(
                "has {lines} lines: which noun wants a file of its own? If none, list it in LONG_FILES with the reason"
            )),
            (false, true) => Some("is not long: take it off LONG_FILES".to_owned()),
            (true, true) | (false, false) => None,
        }
    });
}

#[test]
fn every_source_file_begins_with_what_it_owns() {
    check(sources(), |file| {
        (!file.text.starts_with("//! ")).then(|| {
            "does not begin with `//!`: say what it owns, what it never does, where it stands in the flow"
                .to_owned()
        })
    });
}

/// A crate has one integration test program, so cargo would ignore a file that `main.rs` does not name.
#[test]
fn every_test_module_is_declared() {
    check(files(), |file| {
        let (package, module) = file.path.split_once("/tests/").filter(|_| !file.path.contains("/src/"))?;
        let module = module.strip_suffix("/mod.rs").or(module.strip_suffix(".rs"))?;
        let main = fs::read_to_string(root().join(package).join("tests/main.rs")).unwrap_or_default();
        let is_declared =
            module == "main" || module.contains('/') || main.contains(&format!("mod {module};"));
        (!is_declared).then(|| format!("never runs: add `mod {module};` to tests/main.rs"))
    });
}

#[test]
fn no_unit_test_is_in_a_library_without_tests() {
    check(files(), |file| {
        let (package, _) = file.path.split_once("/src/").filter(|_| file.text.contains("#[test]"))?;
        let manifest = fs::read_to_string(root().join(package).join("Cargo.toml")).ok()?;
        manifest.contains("[lib]\ntest = false").then(|| "its tests never run: move them".to_owned())
    });
}

#[test]
fn nothing_is_left_for_later() {
    // Put together here, so that this file does not find itself.
    let words =
        [["TO", "DO"], ["FIX", "ME"], ["XX", "X"], ["todo", "!("], ["unimplemented", "!("], ["#[ign", "ore"]];
    let words = words.map(|halves| halves.concat());
    check(files(), |file| {
        let word = words.iter().find(|word| has_word(&file.text, word))?;
        Some(format!("has `{word}`: do it, or file an issue and say here what holds today"))
    });
}

#[test]
fn no_file_knows_the_machine_it_was_written_on() {
    let places = [["/wo", "rk/"], ["/ro", "ot/"], ["/ho", "me/"], ["/tmp/", "target"]];
    let places = places.map(|halves| halves.concat());
    check(files(), |file| {
        let place = places.iter().find(|place| file.text.contains(*place))?;
        Some(format!("names `{place}`, which is nowhere else"))
    });
}

#[test]
fn texts_end_with_a_line_and_their_lines_without_blanks() {
    let is_ours = |file: &TextFile| !file.path.contains("/stored_v");
    check(files().into_iter().filter(is_ours).collect(), |file| {
        if !file.text.is_empty() && !file.text.ends_with('\n') {
            return Some("ends in the middle of a line".to_owned());
        }
        let is_prose = [".rs", ".md", ".sh"].iter().any(|end| file.path.ends_with(end));
        let line = file.text.lines().position(|line| line.ends_with([' ', '\t'])).filter(|_| is_prose)?;
        Some(format!("has blanks at the end of line {}", line + 1))
    });
}

/// Lines of documents have at most 120 characters, those of comments 110, unless they can't be broken.
#[test]
fn prose_is_wrapped() {
    check(files(), |file| {
        let (is_document, is_source) = (file.path.ends_with(".md"), file.path.ends_with(".rs"));
        let mut is_code = false;
        let long = file.text.lines().position(|line| {
            let text = line.trim_start();
            let comment = text.trim_start_matches(['/', '!']).trim_start();
            is_code ^= comment.starts_with("```");
            let is_prose = !is_code && !comment.starts_with('|') && !comment.starts_with('<');
            let most = if is_document { 120 } else { 110 };
            let is_ours = is_document || is_source && text.starts_with("//");
            is_ours && is_prose && line.chars().count() > most && can_be_broken(text, most)
        });
        long.map(|line| format!("has a long line {}", line + 1))
    });
}

/// Whether there is a blank after the first words that is neither in code nor in a link.
fn can_be_broken(text: &str, most: usize) -> bool {
    let (mut is_code, mut depth, mut blanks) = (false, 0_u32, 0);
    for c in text.chars().take(most) {
        match c {
            '`' => is_code = !is_code,
            '[' | '(' => depth += 1,
            ']' | ')' => depth = depth.saturating_sub(1),
            ' ' if !is_code && depth == 0 => blanks += 1,
            _ => {}
        }
    }
    blanks > 3
}

/// Links between documents lead to files and headings that exist.
#[test]
fn every_link_in_a_document_leads_somewhere() {
    let root = root();
    check(files().into_iter().filter(|file| file.path.ends_with(".md")).collect(), |file| {
        let links =
            file.text.split("](").skip(1).filter_map(|rest| rest.split_once(')').map(|(link, _)| link));
        let mut local = links.filter(|link| !link.contains("://"));
        let broken = local.find(|link| {
            let (path, heading) = link.split_once('#').unwrap_or((link, ""));
            let from = root.join(&file.path);
            let target = if path.is_empty() { from } else { from.with_file_name(path) };
            let has_heading = || {
                let text = fs::read_to_string(&target).unwrap_or_default();
                headings(&text).any(|known| anchor(known) == heading)
            };
            !target.exists() || !heading.is_empty() && !has_heading()
        });
        broken.map(|link| format!("links to {link}"))
    });
}

/// `OPERATIONS: HEADING` in messages and alerts names a heading of the runbook.
#[test]
fn every_chapter_that_a_message_names_exists() {
    let runbook = fs::read_to_string(root().join("docs/troubleshooting/OPERATIONS.md")).unwrap();
    let known: Vec<&str> = headings(&runbook).collect();
    let names = |file: &TextFile| file.path.ends_with(".yml") || file.path.contains("/src/");
    check(files().into_iter().filter(names).collect(), |file| {
        let mut named = file.text.split("OPERATIONS: ").skip(1);
        let unknown = named.find(|rest| !known.iter().any(|heading| rest.starts_with(heading)));
        unknown.map(|rest| format!("names {:?}", rest.lines().next().unwrap_or_default()))
    });
}

fn headings(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| line.starts_with('#')).map(|line| line.trim_start_matches('#').trim())
}

/// The anchor that GitHub derives from a heading.
fn anchor(heading: &str) -> String {
    let kept = heading.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
    kept.collect::<String>().to_lowercase().replace(' ', "-")
}

/// Reports all violations at once.
pub fn check(files: Vec<TextFile>, rule: impl Fn(&TextFile) -> Option<String>) {
    let broken: Vec<String> =
        files.iter().filter_map(|file| Some(format!("{} {}", file.path, rule(file)?))).collect();
    assert!(broken.is_empty(), "\n{}", broken.join("\n"));
}

/// A file of text, with its path from the repository's root.
pub struct TextFile {
    pub path: String,
    pub text: String,
}

/// The files in a crate's `src`.
pub fn sources() -> Vec<TextFile> {
    let is_source = |file: &TextFile| file.path.contains("/src/") && file.path.ends_with(".rs");
    let sources: Vec<TextFile> = files().into_iter().filter(is_source).collect();
    assert!(sources.len() > 50, "found {} source files only", sources.len());
    sources
}

/// All files that are text.
fn files() -> Vec<TextFile> {
    let root = root();
    let mut found = Vec::new();
    collect(&root, &root, &mut found);
    found
}

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../..").canonicalize().unwrap()
}

fn collect(root: &Path, directory: &Path, found: &mut Vec<TextFile>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        // In a linked worktree `.git` is a file.
        if FOREIGN.contains(&path.file_name().unwrap().to_str().unwrap()) {
            continue;
        }
        if path.is_dir() {
            collect(root, &path, found);
        } else if let Ok(text) = fs::read_to_string(&path) {
            let path = path.strip_prefix(root).unwrap().to_str().unwrap().to_owned();
            found.push(TextFile { path, text });
        }
    }
}

/// Whether the text contains the word as a whole word.
fn has_word(text: &str, word: &str) -> bool {
    let is_part = |c: char| c.is_alphanumeric() || c == '_';
    text.match_indices(word).any(|(at, _)| {
        let before = text[..at].chars().next_back();
        let after = text[at + word.len()..].chars().next();
        let joins_after = word.ends_with(char::is_alphanumeric) && after.is_some_and(is_part);
        !before.is_some_and(is_part) && !joins_after
    })
}
