#!/usr/bin/env python3
"""Checks the licences and security advisories of the crates in Cargo.lock, and collects their licence texts."""

import argparse
import hashlib
import json
import re
import subprocess
import sys
import tomllib
from datetime import date
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
AUDIT_RECORD = ROOT / ".cargo/last-audit.toml"

# These licences allow linking into a program under Apache-2.0.
ALLOWED = {"Apache-2.0", "MIT", "BSD-2-Clause", "BSD-3-Clause", "ISC", "Zlib", "Unicode-3.0"}
# Advisories that don't affect Asterism, as {"RUSTSEC-YEAR-NUMBER": "reason"}.
ACCEPTED_ADVISORIES = {}
# A release needs advisories that are at most this old.
MAX_AUDIT_DAYS = 30

LICENCE_FILE = re.compile(r"(licen[cs]e|copying|copyright|notice)(?!.*\.rs$)", re.IGNORECASE)
# RocksDB is used under Apache-2.0, not under its alternative, the GPL. Its Snappy and range locks are not compiled.
ROCKSDB_FILES = ["rocksdb/AUTHORS", "rocksdb/LICENSE.Apache", "rocksdb/LICENSE.leveldb"]
# The licence of these files is their first block comment that mentions one.
ROCKSDB_SOURCES = ["rocksdb/util/xxhash.h", "rocksdb/util/xxph3.h", "rocksdb/util/murmurhash.cc"]
# Crates that are published without their licence text, and a crate of the same repository that has the text.
SIBLINGS = {"tonic-prost": "tonic"}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("check", help="check the licences, and that the locked crates passed an audit")
    commands.add_parser("release", help="check the same, and that the audit is recent")
    commands.add_parser("audit", help="compare with a clone of RustSec's advisory-db").add_argument("database", type=Path)
    commands.add_parser("notices", help="print the licence texts of all code in a program").add_argument("program")
    arguments = parser.parse_args()
    match arguments.command:
        case "check":
            check()
        case "release":
            check()
            exit_on(outdated(tomllib.loads(AUDIT_RECORD.read_text())["database_date"], date.today()))
        case "audit":
            audit(arguments.database.resolve())
        case "notices":
            sys.stdout.buffer.write(notices(arguments.program).encode())


def check():
    problems = [
        f"{crate['name']} {crate['version']} has the licence {crate['license']}; allowed: {', '.join(sorted(ALLOWED))}"
        for crate in crates()
        if not is_satisfied(crate["license"], ALLOWED)
    ]
    record = tomllib.loads(AUDIT_RECORD.read_text())
    if record["crates_sha256"] != locked_digest():
        problems.append("the crates in Cargo.lock changed after the last audit; run: make audit")
    exit_on(problems)
    print(f"dependencies.py: all licences are allowed; no advisory applied on {record['database_date']}")


def audit(database):
    if not any(database.glob("crates/*/RUSTSEC-*.md")):
        exit_on([f"{database} is not a clone of RustSec's advisory-db"])
    day = output("git", "-C", database, "log", "-1", "--format=%cs").strip()
    problems, count = outdated(day, date.today()), 0
    for name, version in locked_crates():
        for file in sorted(database.glob(f"crates/{name}/*.md")):
            count += 1
            header, text = file.read_text(encoding="utf-8").removeprefix("```toml").split("\n```", 1)
            if file.stem not in ACCEPTED_ADVISORIES and applies(tomllib.loads(header), version):
                problems.append(f"{name} {version}: {file.stem}: {text.strip().splitlines()[0].lstrip('# ')}")
    exit_on(problems)
    AUDIT_RECORD.write_text(
        "# `make audit` writes this file if no RustSec advisory applies to Cargo.lock. `make lint` checks the digest.\n"
        f'database_date = "{day}"\ncrates_sha256 = "{locked_digest()}"\n'
    )
    print(f"dependencies.py: none of the {count} advisories for the locked crates applies (database of {day})")


def outdated(day: str, today: date) -> list[str]:
    """The problem, if the advisories of that day are too old.

    >>> [len(outdated(day, date(2027, 1, 31))) for day in ["2027-01-31", "2027-01-01", "2026-12-31"]]
    [0, 0, 1]
    """
    if (today - date.fromisoformat(day)).days <= MAX_AUDIT_DAYS:
        return []
    return [f"the advisories are of {day}; expected at most {MAX_AUDIT_DAYS} days old; run `make audit` with newer ones"]


def notices(program):
    tree = output("cargo", "tree", "--locked", "--package", program, "--edges", "normal,no-proc-macro", "--prefix", "none")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    known = crates()
    index = [f"{program} contains the following code of other authors.", "", "Rust standard library: MIT OR Apache-2.0"]
    users_by_text = {(ROOT / "LICENSE").read_text().strip(): ["Rust standard library"]}
    for crate in known:
        if (crate["name"], f"v{crate['version']}") in linked:
            name = f"{crate['name']} {crate['version']}"
            index.append(f"{name}: {crate['license']}")
            for text in licence_texts(crate, known):
                users_by_text.setdefault(text.strip(), []).append(name)
    rule = "=" * 79
    sections = ["\n".join(["", rule, *dict.fromkeys(users), rule, text]) for text, users in users_by_text.items()]
    return "\n".join(index + sections) + "\n"


def licence_texts(crate, known):
    directory = Path(crate["manifest_path"]).parent

    def read(file):
        return (directory / file).read_text(encoding="utf-8", errors="replace")

    def licence_comment(file):
        return next(comment for comment in re.findall(r"(?s)/\*.*?\*/", read(file)) if "license" in comment.lower())

    if crate["name"] == "librocksdb-sys":
        return [*map(read, ROCKSDB_FILES), *map(licence_comment, ROCKSDB_SOURCES)]
    if files := sorted(file for file in directory.rglob("*") if LICENCE_FILE.match(file.name) and file.is_file()):
        return map(read, files)
    if sibling := SIBLINGS.get(crate["name"]):
        return licence_texts(next(other for other in known if other["name"] == sibling), known)
    if not is_satisfied(crate["license"], {"Apache-2.0"}):
        exit_on([f"{crate['name']} has no licence file; add the crate to SIBLINGS"])
    return [read(ROOT / "LICENSE")]


def is_satisfied(expression, licences):
    """Whether the licences satisfy an SPDX expression.

    >>> [is_satisfied(text, {"MIT"}) for text in ["GPL-3.0/MIT", "MIT OR ISC AND Zlib", "(ISC OR (MIT)) AND MIT"]]
    [True, True, True]
    >>> [is_satisfied(text, {"MIT"}) for text in [None, "MIT-0", "(MIT OR ISC) AND GPL-3.0", "MIT WITH Clause"]]
    [False, False, False, False]
    """
    expression = (expression or "").replace("/", " OR ")
    while group := re.search(r"\(([^()]*)\)", expression):
        expression = expression.replace(group[0], str(is_satisfied(group[1], licences)))
    choices = expression.split(" OR ")
    return any(all(term.strip() in licences | {"True"} for term in choice.split(" AND ")) for choice in choices)


def applies(advisory, version):
    """Whether an advisory applies to a version.

    >>> advisory = {"advisory": {}, "versions": {"patched": [">= 1.2.3, < 1.3", ">= 1.10"], "unaffected": ["< 1"]}}
    >>> [applies(advisory, version) for version in ["0.9.0", "1.2.2", "1.2.3", "1.3.0", "1.10.0"]]
    [False, True, False, True, False]
    """
    safe = advisory["versions"].get("patched", []) + advisory["versions"].get("unaffected", [])
    is_safe = any(all(matches(version, part) for part in requirement.split(",")) for requirement in safe)
    return not is_safe and "withdrawn" not in advisory["advisory"]


def matches(version, comparator):
    """Whether a version matches one comparator of cargo's version requirements.

    >>> [matches("0.3.5+11", text) for text in ["^0.3.1", "0.2.9", "~0.3.6", "= 0.3.5", "> 0.3", "<= 0.3"]]
    [True, False, False, True, False, True]
    >>> [matches("1.0.0-alpha.10", text) for text in [">= 1.0.0", ">= 1", ">= 1.0.0-alpha.9", ">= 1.0.0-beta"]]
    [False, False, True, False]
    """
    operator, bound = re.fullmatch(r"\s*([<>]=?|[=^~]?)\s*(\S+)\s*", comparator).groups()
    (numbers, stage), (bound_numbers, bound_stage) = parse_version(version), parse_version(bound)
    length = len(bound_numbers)
    is_below = (numbers, stage) < (bound_numbers + [0] * (3 - length), bound_stage)
    is_above = (numbers[:length], stage) > (bound_numbers, bound_stage)
    if operator in ("", "^", "~"):
        first_nonzero = next((place for place, number in enumerate(bound_numbers, 1) if number), length)
        fixed = min(2, length) if operator == "~" else first_nonzero
        return not is_below and numbers[:fixed] == bound_numbers[:fixed]
    return ("<" if is_below else ">" if is_above else "=") in operator


def parse_version(version):
    """The numbers of a version, and a key that sorts pre-releases before the release."""
    numbers, _, pre_release = version.partition("+")[0].partition("-")
    parts = [(0, int(part)) if part.isdigit() else (1, part) for part in pre_release.split(".")]
    return [int(number) for number in numbers.split(".")], (not pre_release, parts)


def crates():
    metadata = output("cargo", "metadata", "--locked", "--format-version", "1", "--filter-platform", "host-tuple")
    return [crate for crate in json.loads(metadata)["packages"] if crate["source"]]


def locked_crates():
    packages = tomllib.loads((ROOT / "Cargo.lock").read_text())["package"]
    return sorted((package["name"], package["version"]) for package in packages if "source" in package)


def locked_digest():
    return hashlib.sha256(json.dumps(locked_crates()).encode()).hexdigest()


def output(*command):
    result = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, encoding="utf-8", check=False)
    if result.returncode != 0:
        exit_on([f"{command[0]} failed with exit code {result.returncode}"])
    return result.stdout


def exit_on(problems):
    if problems:
        sys.exit("\n".join(f"dependencies.py: {problem}" for problem in problems))


if __name__ == "__main__":
    main()
