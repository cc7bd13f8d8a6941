"""Writes commands.md from the help texts of a program, and admin-api.md from openapi.json.

With --check nothing is written, and the exit status is 1 if a page is out of date.
"""

import argparse
import json
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Schema = dict[str, Any]

ROOT = Path(__file__).resolve().parent.parent
API: Schema = json.loads((ROOT / "crates/admin-api/openapi.json").read_text("utf-8"))
NOTICE = "<!-- Written by sdk/reference.py from {}; do not edit. -->"
# An option that so many commands have, with the same text, is explained once.
COMMON_FROM = 12


@dataclass
class Command:
    name: str
    about: str
    usage: list[str]
    options: list[tuple[str, str]]
    # What follows the options, such as examples.
    rest: str


def prose(text: str) -> str:
    """One line, in which Markdown takes nothing outside backticks for a tag or emphasis."""
    parts = " ".join(text.split()).split("`")
    parts[::2] = [re.sub(r"([<*])", r"\\\1", part) for part in parts[::2]]
    return "`".join(parts)


def sentence(text: str) -> str:
    return prose(text).removesuffix(".") + "."


def table(head: list[str], rows: Iterable[Iterable[str]]) -> str:
    lines = [head, ["---"] * len(head), *rows]
    return "\n".join(
        "| " + " | ".join(cell.replace("|", "\\|") for cell in line) + " |" for line in lines
    )


def entries(text: str) -> Iterator[tuple[str, str]]:
    """Clap indents a name by 2 or 6 columns, and puts its meaning beside or deeper below it."""
    for entry in re.split(r"^(?:  | {6})(?=\S)", text, flags=re.MULTILINE)[1:]:
        name, _, meaning = entry.partition("  ")
        yield name.strip(), prose(meaning)


def commands(program: Path, words: list[str]) -> Iterator[Command]:
    # Without an environment or a terminal, the width and the colours are the same everywhere.
    text = subprocess.run(
        ["rehome", *words, "--help"] if words else ["rehome", "commands"],
        executable=program,
        env={},
        input="",
        capture_output=True,
        encoding="utf-8",
        check=True,
    ).stdout
    about, _, text = text.partition("Usage: ")
    usage, *blocks = re.split(r"\n\n(?=\S)", text)
    options: list[tuple[str, str]] = []
    below, rest = [], []
    for block in blocks:
        if block.startswith(("Arguments:", "Options:", "Fields (")):
            options += [(f"`{name}`", it) for name, it in entries(block) if name != "-h, --help"]
        elif block.startswith("Commands:") or not words:
            below += [name for name, _ in entries(block) if name != "help"]
        else:
            rest.append(block.rstrip())
    forms = [line.strip() for line in usage.splitlines()]
    yield Command(" ".join(["rehome", *words]), about, forms, options, "\n\n".join(rest))
    for word in below:
        yield from commands(program, [*words, word])


def command_blocks(program: Path) -> Iterator[str]:
    found = list(commands(program, []))
    counts = Counter(option for command in found for option in command.options)
    common = [option for option, count in counts.items() if count >= COMMON_FROM]
    everywhere = [option for option in common if counts[option] == len(found)]
    yield from ["# Commands", NOTICE.format("the program's help texts")]
    first = [command.name.split()[1] for command in found if command.name.count(" ") == 1]
    yield ", ".join(f"[`{word}`](#rehome-{word})" for word in first)
    yield "## Common options"
    yield table(["option", "meaning"], dict(common).items())
    yield f"Every command takes {' and '.join(['`--help`', *dict(everywhere)])}."
    for command in found:
        yield f"{'###' if command.name.count(' ') > 1 else '##'} `{command.name}`"
        yield sentence(command.about)
        yield "```text\n" + "\n".join([*command.usage, "", command.rest]).strip() + "\n```"
        if own := [option for option in command.options if option not in common]:
            yield table(["argument", "meaning"], own)
        if shared := [it[0] for it in command.options if it in common and it not in everywhere]:
            yield f"Common options: {', '.join(shared)}."


def type_name(schema: Schema) -> str:
    if "$ref" in schema:
        return f"`{schema['$ref'].rpartition('/')[2]}`"
    if "enum" in schema:
        return " or ".join(f"`{json.dumps(word)}`" for word in schema["enum"])
    if "items" in schema:
        return f"list of {type_name(schema['items'])}"
    if forms := schema.get("oneOf", schema.get("anyOf")):
        return " or ".join(map(type_name, forms))
    kind = schema.get("type", "any JSON")
    return kind if isinstance(kind, str) else " or ".join(kind)


def content(message: Schema) -> str:
    return " or ".join(
        type_name(it.get("schema", {})) if media == "application/json" else f"`{media}`"
        for media, it in message.get("content", {}).items()
    )


def item(name: str, facts: list[str], described: Schema) -> str:
    told, meaning = ", ".join(filter(None, facts)), prose(described.get("description", ""))
    return f"- {name}" + (f" ({told})" if told else "") + (f": {meaning}" if meaning else "")


def route_items(operation: Schema) -> Iterator[str]:
    for it in operation.get("parameters", []):
        need = "required" if it.get("required") and it["in"] != "path" else ""
        yield item(f"`{it['name']}`", [it["in"], type_name(it["schema"]), need], it)
    if body := operation.get("requestBody"):
        yield item("Body", [content(body)], body)
        schema = body["content"].get("application/json", {}).get("schema", {})
        if "$ref" in schema:
            schema = API["components"]["schemas"][schema["$ref"].rpartition("/")[2]]
        for name, it in schema.get("properties", {}).items():
            need = "required" if name in schema.get("required", []) else ""
            yield "  " + item(f"`{name}`", [type_name(it), need], it)
    for status, it in operation["responses"].items():
        if status != "default":
            yield item(f"**{status}**", [content(it)], it)


def api_blocks() -> Iterator[str]:
    yield from ["# Admin API", NOTICE.format("crates/admin-api/openapi.json")]
    yield prose(API["info"]["description"])
    yield (
        "`GET /v1/openapi.json` gives the OpenAPI document, with the fields of each type that is "
        "named here. A request that fails gets an `ErrorReply`, which says why. Each route names "
        "the lowest [role](../security.md#who-may-do-what) that opens it, which is `x-role` in "
        "that document. The tokens of [tenants](../guide/tenants.md) and of "
        "[applications](../applications.md#the-way-in) open only their own routes."
    )
    for path, methods in sorted(API["paths"].items()):
        for method, operation in methods.items():
            yield f"## `{method.upper()} {path}`"
            about = [operation["summary"], operation.get("description")]
            if operation.get("security") in ([], [{}]):
                about.append("It needs no token")
            elif "{route}" in path:
                about.append("Role: that of the route which is passed on")
            else:
                about.append(f"Role: `{operation['x-role']}`")
            yield " ".join(map(sentence, filter(None, about)))
            yield "\n".join(route_items(operation))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="a build of rehome from this checkout")
    parser.add_argument("--check", action="store_true")
    arguments = parser.parse_args()
    program = arguments.program.resolve()
    for name, blocks in [("commands.md", command_blocks(program)), ("admin-api.md", api_blocks())]:
        page, text = ROOT / "docs/reference" / name, "\n\n".join(blocks) + "\n"
        if not arguments.check:
            page.write_text(text, "utf-8")
        elif page.read_text("utf-8") != text:
            sys.exit(f"{page} is out of date; run: python3 sdk/reference.py {program}")


if __name__ == "__main__":
    main()
