"""Writes the types of both packages, and the reference tables, from schema.json.

With --check nothing is written, and the exit status is 1 if a file is out of date.
"""

import json
import sys
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Schema = dict[str, Any]

SDK = Path(__file__).resolve().parent
TYPES: dict[str, Schema] = json.loads((SDK / "schema.json").read_text("utf-8"))["$defs"]
NEWER = ("barred",)
# What Python has for a field that is absent and cannot be null.
EMPTY = {"bool": "False", "int": "0", "str": '""'}
NOTICE = "Written by sdk/generate.py from sdk/schema.json; do not edit."
# How each language spells a type.
SPELLINGS = {
    "any": {"py": "Any", "ts": "unknown", "md": "any JSON"},
    "null": {"py": "None", "ts": "null", "md": "null"},
    "string": {"py": "str", "ts": "string", "md": "string"},
    "integer": {"py": "int", "ts": "number", "md": "integer"},
    "boolean": {"py": "bool", "ts": "boolean", "md": "boolean"},
    "const": {"py": 'Literal["{}"]', "ts": '"{}"', "md": '`"{}"`'},
    "list": {"py": "list[{}]", "ts": "{}[]", "md": "list of {}"},
    "tuple": {"py": "tuple[{}]", "ts": "[{}]", "md": "[{}]"},
    "map": {"py": "dict[str, {}]", "ts": "Record<string, {}>", "md": "object of {}"},
    "or": {"py": " | ", "ts": " | ", "md": " or "},
}


@dataclass
class Field:
    name: str
    schema: Schema
    required: bool


def fields(schema: Schema) -> list[Field]:
    required = schema.get("required", [])
    # Newer fields come last, so that the positional arguments of a release keep their meaning.
    names = dict.fromkeys([*required, *sorted(schema["properties"], key=NEWER.__contains__)])
    return [Field(name, schema["properties"][name], name in required) for name in names]


def description(schema: Schema) -> str:
    return " ".join(schema.get("description", "").split())


def referred(schema: Schema) -> str:
    return str(schema["$ref"]).rpartition("/")[2]


def tag(variant: Schema) -> str:
    return str(variant["properties"]["type"]["const"])


def is_enum(schema: Schema) -> bool:
    return "oneOf" in schema and "const" in schema["oneOf"][0]


def variants(name: str) -> dict[str, Schema]:
    """The variants of a tagged union, by their names in the packages."""
    named = {}
    for variant in TYPES[name]["oneOf"]:
        plain = tag(variant).title().replace("_", "")
        suffix = "Action" if name == "Action" else "Event" if plain in TYPES else ""
        named[plain + suffix] = variant
    return named


def needed(part: object) -> Iterator[str]:
    """The names of the types that `part` needs, each after those that it needs itself."""
    if isinstance(part, list):
        for item in part:
            yield from needed(item)
    elif isinstance(part, dict):
        yield from needed(list(part.values()))
        if "$ref" in part:
            yield from needed(TYPES[referred(part)])
            yield referred(part)


OUTGOING = list(dict.fromkeys(needed({"$ref": "Outcome"})))
INCOMING = [name for name in dict.fromkeys(needed({"$ref": "Step"})) if name not in OUTGOING]


def spell(schema: Schema, language: str) -> str:
    words = {kind: spellings[language] for kind, spellings in SPELLINGS.items()}
    match schema:
        case {"$ref": _}:
            name = referred(schema)
            return f"[{name}](#{name.lower()})" if language == "md" else name
        case {"const": value}:
            return words["const"].format(value)
        case {"anyOf": choices}:
            return words["or"].join(spell(choice, language) for choice in choices)
        case {"type": [*kinds]}:
            return words["or"].join(words[kind] for kind in kinds)
        case {"prefixItems": items}:
            return words["tuple"].format(", ".join(spell(item, language) for item in items))
        case {"items": item}:
            return words["list"].format(spell(item, language))
        case {"additionalProperties": value}:
            return words["map"].format(spell(value, language))
    return words[schema.get("type", "any")]


def docstring(schema: Schema, indent: str = "    ") -> list[str]:
    text = description(schema) and f'"""{description(schema)}"""'
    return textwrap.wrap(text, 100, initial_indent=indent, subsequent_indent=indent)


def python_reader(schema: Schema, value: str) -> str:
    """The expression that makes a field of a dataclass from its JSON."""
    match schema:
        case {"anyOf": [inner, {"type": "null"}]}:
            return f"{value} and {python_reader(inner, value)}"
        case {"items": {"prefixItems": _}}:
            return f"[tuple(item) for item in {value}]"
        case {"$ref": _} if referred(schema) in INCOMING and not is_enum(TYPES[referred(schema)]):
            name = referred(schema)
            reader = f"read_{name.lower()}" if "oneOf" in TYPES[name] else f"{name}.read"
            return f"{reader}({value})"
    return value


def python_typed_dict(name: str, schema: Schema) -> Iterator[str]:
    yield from [f"class {name}(TypedDict):", *docstring(schema), ""]
    for field in fields(schema):
        kind = spell(field.schema, "py")
        yield f"    {field.name}: {kind if field.required else f'NotRequired[{kind}]'}"
        yield from docstring(field.schema)


def python_dataclass(name: str, schema: Schema) -> Iterator[str]:
    own = [field for field in fields(schema) if field.name != "type"]
    base = "(HasHeaders)" if "headers" in schema["properties"] else ""
    yield from ["@dataclass(frozen=True)", f"class {name}{base}:", *docstring(schema), ""]
    if "type" in schema["properties"]:
        yield f'    type: ClassVar[str] = "{tag(schema)}"'
    for field in own:
        kind = spell(field.schema, "py")
        # With a default, a new field breaks no test that makes such a value itself.
        default = "" if field.required else f" = {EMPTY.get(kind)}"
        yield from [f"    {field.name}: {kind}{default}", *docstring(field.schema)]
    yield from ["", "    @classmethod", f"    def read(cls, data: Any) -> {name}:"]
    yield "        return cls(" if own else "        return cls()"
    for field in own:
        value = f'data["{field.name}"]' if field.required else f'data.get("{field.name}")'
        if not field.required and (empty := EMPTY.get(spell(field.schema, "py"))):
            value = f'data.get("{field.name}", {empty})'
        yield f"            {field.name}={python_reader(field.schema, value)},"
    if own:
        yield "        )"


def python_reader_of_union(name: str) -> Iterator[str]:
    yield from [f"def read_{name.lower()}(data: Any) -> {name}:", '    match data["type"]:']
    for variant, schema in variants(name).items():
        yield from [f'        case "{tag(schema)}":', f"            return {variant}.read(data)"]
    yield '    return Newer(data["type"])'


def python_blocks() -> Iterator[str]:
    yield textwrap.dedent(f'''\
        """What Rehome sends, as dataclasses, and what it is answered, as typed dictionaries.

        {NOTICE}
        """

        from __future__ import annotations

        from dataclasses import dataclass
        from typing import TYPE_CHECKING, Any, ClassVar, Literal, TypedDict

        from ._base import HasHeaders, Newer

        if TYPE_CHECKING:
            from typing_extensions import NotRequired''')
    for name in OUTGOING + INCOMING:
        schema = TYPES[name]
        write = python_typed_dict if name in OUTGOING else python_dataclass
        if is_enum(schema):
            values = [f'    "{value["const"]}",' for value in schema["oneOf"]]
            yield "\n".join([f"{name} = Literal[", *values, "]", *docstring(schema, "")])
        elif "oneOf" in schema:
            yield from ("\n".join(write(*variant)) for variant in variants(name).items())
            members = [*variants(name), *(["Newer"] if name in INCOMING else [])]
            union = f"{name} = {' | '.join(members)}"
            if len(union) > 100:
                union = f"{name} = (\n    " + "\n    | ".join(members) + "\n)"
            yield "\n".join([union, *docstring(schema, "")])
            if name in INCOMING:
                yield "\n".join(python_reader_of_union(name))
        else:
            yield "\n".join(write(name, schema))


def comment(schema: Schema, indent: str = "") -> list[str]:
    lines = textwrap.wrap(description(schema), 90)
    if len(lines) > 1:
        return [f"{indent}/**", *(f"{indent} * {line}" for line in lines), f"{indent} */"]
    return [f"{indent}/** {line} */" for line in lines]


def typescript_interface(name: str, schema: Schema) -> Iterator[str]:
    yield from [*comment(schema), f"export interface {name} {{"]
    for field in fields(schema):
        yield from comment(field.schema, "  ")
        yield f"  {field.name}{'' if field.required else '?'}: {spell(field.schema, 'ts')};"
    yield "}"


def typescript_blocks() -> Iterator[str]:
    yield f"// {NOTICE}"
    for name in OUTGOING + INCOMING:
        schema = TYPES[name]
        if "oneOf" not in schema:
            yield "\n".join(typescript_interface(name, schema))
            continue
        if is_enum(schema):
            members = [spell(value, "ts") for value in schema["oneOf"]]
        else:
            members = list(variants(name))
            yield from ("\n".join(typescript_interface(*it)) for it in variants(name).items())
        union = f"export type {name} = {' | '.join(members)};"
        if len(union) > 100:
            union = "\n  | ".join([f"export type {name} =", *members]) + ";"
        yield "\n".join([*comment(schema), union])
    events = [f'  "{tag(event)}",' for event in variants("Happened").values()]
    yield "\n".join(['export const EVENTS: readonly Happened["type"][] = [', *events, "];"])


def markdown_rows(schema: Schema) -> Iterator[list[str]]:
    def cells(field: Field) -> list[str]:
        kind = spell(field.schema, "md") + ("" if field.required else ", optional")
        return [f"`{field.name}`", kind, description(field.schema)]

    if is_enum(schema):
        yield ["value", "meaning"]
        yield from ([spell(value, "md"), description(value)] for value in schema["oneOf"])
    elif "oneOf" in schema:
        yield ["`type`", "meaning", "other fields"]
        for variant in schema["oneOf"]:
            others = [
                "{} ({}): {}".format(*cells(it)) for it in fields(variant) if it.name != "type"
            ]
            yield [f"`{tag(variant)}`", description(variant), "<br>".join(others)]
    else:
        yield ["field", "type", "meaning"]
        yield from map(cells, fields(schema))


def markdown_blocks() -> Iterator[str]:
    yield "# Events and actions of applications"
    yield f"<!-- {NOTICE} -->"
    yield "These are the types of [the application protocol](../applications-http.md)."
    for name in dict.fromkeys(["Step", "Outcome", "Happened", "Action", *sorted(TYPES)]):
        head, *rows = markdown_rows(TYPES[name])
        yield from [f"## {name}", textwrap.fill(description(TYPES[name]), 100)]
        yield "\n".join(f"| {' | '.join(row)} |" for row in [head, ["---"] * len(head), *rows])


def main() -> None:
    page = SDK.parent / "docs/reference/application-types.md"
    files = {
        SDK / "python/src/rehome/protocol.py": "\n\n\n".join(python_blocks()) + "\n",
        SDK / "typescript/src/protocol.ts": "\n\n".join(typescript_blocks()) + "\n",
        page: "\n\n".join(markdown_blocks()) + "\n",
    }
    for file, text in files.items():
        if "--check" not in sys.argv:
            file.write_text(text, "utf-8")
        elif file.read_text("utf-8") != text:
            sys.exit(f"{file} is out of date; run: python3 sdk/generate.py")


if __name__ == "__main__":
    main()
