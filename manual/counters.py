"""Writes `docs/reference/counters.md` from the doc comments of the counters that a node exports."""

import re
import sys
from collections.abc import Iterator

from pages import ROOT

PAGE = ROOT / "docs/reference/counters.md"
HEAD = """# Counters

<!-- Written by manual/counters.py from the doc comments of the counters; do not edit. -->

These are values of `name` in the metric `rehome_events_total`. They show Rehome's inner workings,
in the words of the [glossary](../glossary.md). A row that begins with "Of" counts a part of a row
above it. [Metrics and alarms](../operating/metrics.md#events) has further counters.
"""
# The title, the prefix of the names, and the file that declares the counters.
SECTIONS = [
    ("Admission of requests", "admission", "admission/src/stats.rs"),
    ("Engines", "engine", "engine/src/stats.rs"),
    ("Replicas", "replica", "replica/src/stats.rs"),
    ("Between sites", "gate", "site-gate/src/input_output.rs"),
    ("Edges", "balancer", "balancer/src/stats.rs"),
    ("Connections", "edge", "edge/src/stats.rs"),
]
STRUCT = re.compile(r"(?ms)^pub struct (?:Stats|GateStats|Counts|Drops) \{$(.*?)^\}")
FIELD = re.compile(r"((?: *///.*\n)+) *pub (\w+): u64,")


def source(path: str) -> str:
    return (ROOT / "crates" / path).read_text("utf-8")


def exported(prefix: str) -> set[str]:
    if prefix == "edge":
        return set(re.findall(r'\("(\w+)", stats\.\1\)', source("node/src/net/streams/report.rs")))
    status = "".join(source("node/src/roles/status.rs").split())
    lists = re.findall(rf'counters!\(map,"{prefix}",[^,]+,(.*?)\);', status)
    return set(re.findall(r"\w+", ",".join(lists)))


def rows(prefix: str, path: str) -> Iterator[str]:
    names = exported(prefix)
    if not names:
        sys.exit(f"no counter {prefix}_* is exported where manual/counters.py looks")
    for comment, name in FIELD.findall("".join(STRUCT.findall(source(path)))):
        if name in names:
            names.remove(name)
            meaning = " ".join(comment.replace("///", "").split())
            yield f"| `{prefix}_{name}` | {meaning} |\n"
    if names:
        sys.exit(f"crates/{path} has no doc comment for the counters {sorted(names)}")


def reference() -> str:
    text = HEAD
    for title, prefix, path in SECTIONS:
        text += f"\n## {title}\n\n| name | counts |\n|---|---|\n" + "".join(rows(prefix, path))
    return text


if __name__ == "__main__":
    PAGE.write_text(reference(), "utf-8")
