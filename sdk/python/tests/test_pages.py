"""The code that the pages show is taken from the examples, which the end-to-end tests run."""

import re
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
SUFFIXES = {"python": "py", "typescript": "ts", "toml": "toml"}
# The languages that are compared in each page.
PAGES = {
    "README.md": "python|typescript",
    "docs/applications.md": "python|typescript|toml",
    "docs/applications-agents.md": "python",
    "docs/applications-subscriptions.md": "python",
    "sdk/python/README.md": "python",
    "sdk/typescript/README.md": "typescript",
}


def without_blank_lines(text: str) -> str:
    return re.sub(r"\n+", "\n", text)


class Pages(unittest.TestCase):
    def test_each_block_of_code_is_part_of_an_example(self) -> None:
        seen = set()
        for page, languages in PAGES.items():
            text = (ROOT / page).read_text("utf-8")
            for language, block in re.findall(rf"```({languages})\n(.*?)```", text, re.DOTALL):
                files = ROOT.glob(f"sdk/*/examples/**/*.{SUFFIXES[language]}")
                examples = "".join(without_blank_lines(file.read_text("utf-8")) for file in files)
                is_there = without_blank_lines(block) in examples
                self.assertTrue(is_there, f"{page} shows what no example has:\n{block}")
                seen.add(language)
        self.assertEqual(seen, set(SUFFIXES))
