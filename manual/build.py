"""Builds the site into target/manual/site.

Pages link to files outside docs/, which MkDocs does not follow. So it gets a copy of all pages and
of what they link to, laid out as in the repository.
"""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from pages import CONTENTS, ROOT, files, links, pages, target

OUT = ROOT / "target/manual"


def place(file: Path) -> Path:
    copy = OUT / "pages" / file.relative_to(ROOT)
    copy.parent.mkdir(parents=True, exist_ok=True)
    return copy


def list_folder(folder: Path) -> None:
    """Gives a folder the list of files that a repository's browser would show."""
    text = f"# {folder.relative_to(ROOT)}\n\n"
    for file in files():
        if file.parent == folder and not file.name.startswith(".") and file.stem != "index":
            text += f"- [{file.name}]({file.name})\n"
            if file.suffix != ".md":
                shutil.copy(file, place(file))
    place(folder / "README.md").write_text(text, "utf-8")


def copy_page(page: Path, text: str) -> None:
    for link in links(text):
        file = target(page, link)
        if file.is_dir():
            text = text.replace(f"]({link})", f"]({link.rstrip('/')}/README.md)")
            if not (file / "README.md").exists():
                list_folder(file)
        elif file.suffix != ".md":
            shutil.copy(file, place(file))
    if page.parent.name == "guide":
        text = "---\nsearch: {boost: 3}\n---\n" + text
    place(page).write_text(text, "utf-8")


def navigation() -> list[Any]:
    """The headings and lists of the page of contents."""
    levels: list[list[Any]] = [[{"Rehome": "README.md"}, {"Contents": "docs/README.md"}]]
    for line in place(CONTENTS).read_text("utf-8").splitlines():
        if heading := re.match(r"#(#+) (.*)", line):
            levels[len(heading[1]) :] = [[]]
            levels[-2].append({heading[2]: levels[-1]})
        elif entry := re.match(r"- \[(.*?)\]\((.*?)\)", line):
            levels[-1].append({entry[1]: str(target(CONTENTS, entry[2]).relative_to(ROOT))})
    return levels[0]


def main() -> int:
    shutil.rmtree(OUT, ignore_errors=True)
    for page, text in pages().items():
        copy_page(page, text)
    shutil.copy(ROOT / "manual/style.css", OUT / "pages")
    settings = (ROOT / "manual/mkdocs.yml").read_text("utf-8")
    (OUT / "mkdocs.yml").write_text(f"{settings}nav: {json.dumps(navigation())}\n", "utf-8")
    return subprocess.call([sys.executable, "-m", "mkdocs", "build", "--strict"], cwd=OUT)


if __name__ == "__main__":
    sys.exit(main())
