"""Writes `src/emergency/table.rs` from the metadata of libphonenumber.

Run it after `pip install --upgrade phonenumbers`, and review the difference.
"""

import re
import textwrap
from pathlib import Path

import phonenumbers

TABLE = Path(__file__).parent / "src/emergency/table.rs"
HEAD = f"""\
//! The emergency numbers of each region. `generate.py` writes this file.
//!
//! The data is that of libphonenumber {phonenumbers.__version__}, as the Python package `phonenumbers` has it.
//! Copyright (C) The Libphonenumber Authors, under the Apache License, Version 2.0.

/// Each row has a region of ISO 3166-1, its country code, and its numbers. Of the regions that
/// share a country code, the main one comes first.
#[rustfmt::skip]
pub(super) const REGIONS: &[(&str, &str, &str)] = &[
"""


def emergency_numbers(region: str) -> list[str]:
    """The metadata has a pattern, so each row of digits of a possible length is tried."""
    metadata = phonenumbers.PhoneMetadata.short_metadata_for_region(region)
    if metadata is None or metadata.emergency is None:
        return []
    pattern = re.compile(metadata.emergency.national_number_pattern or "")
    found: list[str] = []
    for length in metadata.emergency.possible_length:
        candidates = (str(value).zfill(length) for value in range(10**length))
        found.extend(filter(pattern.fullmatch, candidates))
    return found


def main() -> None:
    rows = []
    for code, regions in sorted(phonenumbers.COUNTRY_CODE_TO_REGION_CODE.items()):
        for region in regions:
            lines = textwrap.wrap(" ".join(emergency_numbers(region)), width=76)
            if lines:
                numbers = " \\\n        ".join(lines)
                rows.append(f'    ("{region}", "{code}", "{numbers}"),\n')
    TABLE.write_text(HEAD + "".join(rows) + "];\n", "utf-8")


if __name__ == "__main__":
    main()
