"""The Markdown pages of the repository, with their links and anchors as GitHub reads them."""

import re
import subprocess
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
CONTENTS = ROOT / "docs/README.md"
BLOCK = re.compile(r"^ *```(\w*)[^\n]*\n(.*?)^ *```", re.DOTALL | re.MULTILINE)
CODE = re.compile(r"`([^`]+)`")
LINK = re.compile(r"\]\((?!\w+:)([^)\s]+)\)")


@cache
def files() -> list[Path]:
    """All files that git does not ignore."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    names = subprocess.check_output(command, cwd=ROOT, text=True).split("\0")
    return sorted({ROOT / name for name in names if (ROOT / name).is_file()})


def pages() -> dict[Path, str]:
    return {file: file.read_text("utf-8") for file in files() if file.suffix == ".md"}


def links(text: str) -> list[str]:
    """The links that stay within the repository."""
    return LINK.findall(CODE.sub("", BLOCK.sub("", text)))


def target(page: Path, link: str) -> Path:
    path = link.partition("#")[0]
    return (page.parent / path).resolve() if path else page


@cache
def anchors(page: Path) -> set[str]:
    text = BLOCK.sub("", page.read_text("utf-8"))
    found = set(re.findall(r'<a (?:id|name)="([^"]+)"', text))
    for heading in re.findall(r"^#+ (.*)", text, re.MULTILINE):
        found.add(re.sub(r"[^\w\- ]", "", LINK.sub("", heading).lower()).replace(" ", "-"))
    return found
