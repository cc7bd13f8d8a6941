"""Holds the pages against each other and against the program: `check.py PROGRAM`.

Commands are parsed by the program, not carried out; the end-to-end tests run the recipes.
`rehome check` looks up and probes the hosts of a file, so it runs without a network.
"""

import json
import re
import shlex
import subprocess
import sys
import tempfile
import tomllib
import wave
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import counters
from pages import BLOCK, CODE, CONTENTS, ROOT, anchors, links, pages, target

# A check that passes one of these checks nothing.
WRONG = [
    "[a](no-such-page.md)",
    "[a](README.md#no-such-heading)",
    "`rehome no-such-command`",
    "```console\n$ sudo rehome calls \\\n  --no-such-flag\n```",
    "```console\n$ rehome route set 1:2\n```",
    "```toml\nring = { no_such_key = 1 }\n```",
    "```toml\n[ring\n```",
]
# The manual stays shorter than this. To make room for a new topic, cut an old one or a repetition.
WORDS_MAX = 100_000
# A program has written the rest of a page from such a comment on.
GENERATED = re.compile(r"<!--[^>]*(?:do not edit|is generated)")
# The commands and files of these pages are checked like those of the guide.
RECIPES = [ROOT / "README.md", ROOT / "docs/operating/hand-made-sites.md"]
HOSTS = "192.0.2.10 sip.example.net\n192.0.2.1 edge1.example.net\n203.0.113.1 edge2.example.net\n"
ALONE = 'ip link set lo up && mount --bind hosts /etc/hosts && exec "$0" check office.toml'
CERTIFICATE = (
    "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout sip.key"
    " -out sip.pem -subj /CN=sip.example.net -addext subjectAltName=DNS:sip.example.net"
)


def broken_links(page: Path, text: str) -> Iterator[str]:
    for link in links(text):
        file, anchor = target(page, link), link.partition("#")[2]
        if not file.exists() or not file.is_relative_to(ROOT):
            yield f"{link}: no such file"
        elif anchor and file.suffix == ".md" and anchor not in anchors(file):
            yield f"{link}: no such heading"


def commands(text: str) -> Iterator[str]:
    """The arguments of each `rehome`, behind a prompt or within a sentence."""
    lines = [" ".join(code.split()) for code in CODE.findall(BLOCK.sub("", text))]
    lines += re.findall(r"^ *\$ (.*)", text.replace("\\\n", " "), re.MULTILINE)
    for line in lines:
        yield from re.findall(r"(?:^|sudo |-- |-p |; do |&& )rehome (?:-- )?([^#&|;>]+)", line)


def refused_commands(program: Path, text: str) -> Iterator[str]:
    for line in sorted(set(commands(text))):
        # The program reads all that stands before `--help`. Behind the command of `dev`, that
        # word would be the application's, and the application would run.
        words = shlex.split(line)
        if words[0] == "dev":
            yield from (f"{it}: no such file" for it in words[1:2] if not (ROOT / it).exists())
            words = ["dev"]
        if "--" in words:
            words = words[: words.index("--")]
        done = subprocess.run([program, *words, "--help"], capture_output=True, timeout=60)
        if done.returncode != 0:
            yield f"rehome {line}: {done.stderr.decode().strip()}"


def merged(below: Any, above: Any) -> Any:
    if isinstance(below, dict) and isinstance(above, dict):
        return below | {key: merged(below.get(key), value) for key, value in above.items()}
    return above


def entries(table: dict[str, Any]) -> list[str]:
    return [f"{json.dumps(key)} = {inline(value)}" for key, value in table.items()]


def inline(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(entries(value)) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(inline, value)) + "]"
    return json.dumps(value)


def whole_file(block: str) -> str:
    shown = tomllib.loads(block)
    if "site" in shown or "hosts" in shown.get("deployment", {}):
        return block
    base = tomllib.loads((ROOT / "manual/base.toml").read_text("utf-8"))
    for key in ["site", "sip", "storage", "media"] if "deployment" in shown else ["deployment"]:
        del base[key]
    for name in shown.get("web", {}).get("applications", []):
        base.setdefault("application", {})[name] = {"url": "http://127.0.0.1:8000/"}
    return "\n".join(entries(merged(base, shown)))


def lay_out(folder: Path, file: str) -> None:
    """Writes the file, and the passwords, prompts and certificate that it names."""
    (folder / "office.toml").write_text(file, "utf-8")
    (folder / "hosts").write_text(HOSTS)
    (folder / "users.toml").touch()
    (folder / "sounds").mkdir()
    for name in re.findall(r'"([\w-]+\.(?:password|token))"', file):
        (folder / name).write_text("a-password-for-this-check")
    for name in re.findall(r'"([\w-]+\.wav)"', file):
        with wave.open(str(folder / "sounds" / name), "wb") as prompt:
            prompt.setparams((1, 2, 8000, 0, "NONE", ""))
            prompt.writeframes(bytes(1600))
    if "sip.pem" in file:
        subprocess.run(CERTIFICATE.split(), cwd=folder, check=True, capture_output=True)


def refused_files(program: Path, text: str) -> Iterator[str]:
    for block in (block for language, block in BLOCK.findall(text) if language == "toml"):
        try:
            file = whole_file(block)
        except tomllib.TOMLDecodeError as error:
            yield f"{error}, in\n{block}"
            continue
        with tempfile.TemporaryDirectory() as folder:
            lay_out(Path(folder), file)
            command = ["unshare", "--map-root-user", "--net", "--mount", "sh", "-c", ALONE]
            done = subprocess.run([*command, program], cwd=folder, capture_output=True, timeout=60)
        if done.returncode != 0:
            yield f"{(done.stdout + done.stderr).decode()}in\n{block}"


def findings(program: Path, page: Path, text: str) -> list[str]:
    found = list(broken_links(page, text))
    if page in RECIPES or page.parent == ROOT / "docs/guide":
        found += [*refused_commands(program, text), *refused_files(program, text)]
    return [f"{page.relative_to(ROOT)}: {finding}" for finding in found]


def written_words(texts: dict[Path, str]) -> int:
    """Counts the words of `docs/` as `wc -w` does, without decisions and generated text."""
    return sum(
        len(GENERATED.split(text)[0].split())
        for page, text in texts.items()
        if page.is_relative_to(ROOT / "docs") and not page.is_relative_to(ROOT / "docs/decisions")
    )


def main(program: Path) -> int:
    texts = pages()
    with ThreadPoolExecutor() as pool:
        each = pool.map(lambda page: findings(program, page, texts[page]), texts)
        found = [finding for of_page in each for finding in of_page]
    listed = {CONTENTS} | {target(CONTENTS, link) for link in links(texts[CONTENTS])}
    for page in texts:
        if page.is_relative_to(CONTENTS.parent) and not {page, page.parent} & listed:
            found.append(f"docs/README.md does not list {page.relative_to(ROOT)}")
    if counters.PAGE.read_text("utf-8") != counters.reference():
        found.append("docs/reference/counters.md is out of date; run: python3 manual/counters.py")
    found += [f"not noticed: {it}" for it in WRONG if not findings(program, ROOT / "README.md", it)]
    words = written_words(texts)
    if words >= WORDS_MAX:
        found.append(f"docs/ has {words:,} words, and must stay below {WORDS_MAX:,}")
    print(*found, f"{len(texts)} pages, {words:,} words, {len(found)} findings", sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]).resolve()) if len(sys.argv) == 2 else __doc__)
