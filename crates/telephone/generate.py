"""Writes `src/region/regions.txt` and `examples.txt` from the metadata of libphonenumber.

Run it after `pip install --upgrade phonenumbers`, and review the difference. `src/region.rs` and
`src/rules.rs` say what each field means.
"""

import re
from pathlib import Path

import phonenumbers
from phonenumbers import PhoneMetadata, PhoneNumberFormat, PhoneNumberType

FOLDER = Path(__file__).parent / "src/region"
HEAD = f"""\
# generate.py writes this file from the data of libphonenumber {phonenumbers.__version__}.
# Copyright (C) The Libphonenumber Authors, under the Apache License, Version 2.0.
"""
CLASSES = {
    "fixed": ("fixed_line", PhoneNumberType.FIXED_LINE),
    "mobile": ("mobile", PhoneNumberType.MOBILE),
    "toll_free": ("toll_free", PhoneNumberType.TOLL_FREE),
    "premium": ("premium_rate", PhoneNumberType.PREMIUM_RATE),
    "shared_cost": ("shared_cost", PhoneNumberType.SHARED_COST),
    "personal": ("personal_number", PhoneNumberType.PERSONAL_NUMBER),
}
OTHERS = ["voip", "pager", "uan", "voicemail"]

# libphonenumber lacks these codes, and counts most of Germany's televoting as shared cost.
ADDED = {
    "AT": {"carrier": r"10\d\d"},
    "CA": {"carrier": r"101\d{4}", "short_free": "711"},
    "CH": {"carrier": r"10[78]\d\d"},
    "DE": {"carrier": r"010(0\d\d|[1-9]\d)", "premium": r"137\d{7}", "short_premium": r"118\d\d"},
    "GB": {"short_premium": r"118\d{3}"},
    "US": {"carrier": r"101\d{4}", "short_free": "711"},
}
# The emergency numbers that libphonenumber lacks. Android's list of emergency numbers (eccdata,
# revision 3) names all of them but Italy's coast guard.
FURTHER_EMERGENCY = {
    "AT": "128 140",
    "BR": "185",
    "CH": "143 145 147 1414",
    "CI": "185",
    "CM": "118 119",
    "DZ": "1548",
    "EC": "115",
    "ES": "061 062 080 091 092 1006",
    "FR": "115 119 191 196 197",
    "GA": "177",
    "GN": "122 1717",
    "GQ": "113 115",
    "HT": "115 116",
    "IQ": "130",
    "IT": "1530",
    "JP": "118",
    "KR": "122",
    "LA": "1190 1191 1195",
    "LS": "121 122 123",
    "LY": "1515",
    "MA": "150 190",
    "MM": "191 192",
    "MR": "117 118",
    "PA": "104",
    "PE": "110",
    "RS": "192 193 194",
    "RU": "104",
    "SA": "998",
    "SB": "988",
    "SD": "333",
    "SN": "15",
    "SZ": "933",
    "TK": "111",
    "TL": "110",
    "UY": "104 105 106",
    "UZ": "101 102 103",
    "VU": "111 113",
}
# The one number for police, ambulance and fire, where that list and libphonenumber agree on it.
MAIN_EMERGENCY = {
    "000": "AU",
    "111": "NZ",
    "112": "AT AZ BE BG BI CH CY CZ DE DK EE ES FI FO FR GE GL GR HR HU IE IN IS IT KP KW LB LI LT "
    "LU LV MC MT NL PL PT RO RU SE SI SK TZ ZA",
    "117": "CF",
    "123": "CO",
    "199": "YE",
    "888": "SO",
    "911": "AG AI AR AS AW BM BZ CA CR DM DO EC FM GD GU JO KY LR MH MP MX PH PR PW PY TC TV US UY "
    "VC VE VG VI WS",
    "919": "BS",
    "991": "ET",
    "999": "BD BH CK FK GB HK KE MO MY NU SS",
    "9999": "OM",
}
# libphonenumber lists 112 in these regions because mobile phones translate it. Trunks do not.
MOBILE_112 = {"AU", "CA", "US"}
# The public services that libphonenumber lacks, or takes for codes of single carriers or for SMS.
PUBLIC_CODES = {
    "AT": "14[127]|1450",
    "CA": "[235]11",
    "NL": r"113|140\d{2,3}",
    "NZ": "105|1737",
    "US": "[235]11",
}
# Directory enquiries and operators connect their callers to any number, past all bars. In most
# countries they begin with 118, and long codes that do not begin with 1 are paid services.
NOT_PUBLIC = r"118\d{0,3}|[2-9]\d{4,5}"
ENQUIRIES = {
    "AU": r"12\d{2,4}",
    "BE": r"1[2-4]\d\d",
    "BR": "102",
    "CA": "411",
    "CH": r"10[78]\d\d",
    "CN": "114",
    "ES": r"10[357]\d{1,2}",
    "GB": "100|15[35]|195",
    "IL": "1?144",
    "JP": "104",
    "NL": r"18\d\d",
    "NO": r"18\d\d",
    "SG": "100",
    "US": r"411|11\d\d",
}
# Here a further prefix is the ordinary way to dial, and no way around the operator's carrier.
ORDINARY_PREFIXES = {"BO", "BR", "BY", "CO", "LT"}


def pattern_of(description) -> str:
    return (description and description.national_number_pattern) or ""


def either(patterns) -> str:
    return "|".join(dict.fromkeys(filter(None, patterns)))


def spelled_out(pattern: str, lengths) -> list[str]:
    """Tries each row of digits of these lengths."""
    rows = (str(value).zfill(length) for length in lengths for value in range(10**length))
    return list(filter(re.compile(pattern).fullmatch, rows))


def exit_of(metadata) -> str:
    """Chooses an international prefix that begins no other, so that it is read back rightly."""
    every = spelled_out(metadata.international_prefix, range(1, 5))
    preferred = (metadata.preferred_international_prefix or "").replace("~", "")
    every.sort(key=lambda it: it != preferred)
    return next(it for it in every if sum(other.startswith(it) for other in every) == 1)


def shape(leading: str, lengths) -> str:
    if not lengths:
        return ""
    if len(lengths) > 1 and max(lengths) - min(lengths) + 1 == len(lengths):
        counts = f".{{{min(lengths)},{max(lengths)}}}"
    else:
        counts = "|".join(f".{{{length}}}" for length in lengths)
    return (f"(?={leading})" if leading else "") + (f"({counts})" if "|" in counts else counts)


def without_trunk_prefix(metadata, main) -> dict[str, str]:
    """Finds the numbers that are, or may be, dialled without a trunk prefix."""
    # Shorter numbers are left to the extensions.
    shortest = max(5, min(6, *metadata.fixed_line.possible_length))
    possible = {*metadata.general_desc.possible_length, *main.general_desc.possible_length}
    lengths = sorted(length for length in possible if length >= shortest)
    if main.country_code == 1:
        return {"optional": "[2-9].{9}", "national": "[2-9].{9}"}
    national = either(pattern_of(it.general_desc) for it in (main, metadata))
    if not metadata.national_prefix or not main.number_format:
        # A range that is newer than the data is still read, if it is as long as the usual numbers.
        mobile = metadata.mobile or metadata.fixed_line
        usual = {len(it.example_number) for it in (metadata.fixed_line, mobile)}
        newer = shape("[2-9]", [length for length in lengths if length in usual])
        return {"bare": either([newer, f"(?=.{{{shortest}}})({national})"])}
    found = {"bare": [], "optional": []}
    of_whole_numbers = main.intl_number_format or main.number_format
    known = [(it.pattern, it.leading_digits_pattern) for it in of_whole_numbers]
    for form in main.number_format:
        leading = "".join(form.leading_digits_pattern[-1:])
        # The other forms are of local numbers, but for services such as Australia's 13 1234.
        is_service = leading in ("13", "444") or (metadata.id, leading) == ("NP", "1")
        if (form.pattern, form.leading_digits_pattern) not in known and not is_service:
            continue
        fitting = [length for length in lengths if re.fullmatch(form.pattern, "0" * length)]
        numbers = shape(leading, fitting)
        rule = (form.national_prefix_formatting_rule or "").replace("\\1", "")
        if metadata.national_prefix not in rule:
            found["bare"].append(numbers)
        elif form.national_prefix_optional_when_formatting:
            found["optional"].append(numbers)
    fields = {key: either(patterns) for key, patterns in found.items()}
    if metadata.id in ORDINARY_PREFIXES or not metadata.national_prefix.startswith("0"):
        fields["national"] = national
    return fields


def dialling(metadata, main) -> dict[str, str]:
    fields = {"exit": exit_of(metadata), "trunk": metadata.national_prefix or ""}
    if metadata.international_prefix != fields["exit"]:
        fields["exits"] = metadata.international_prefix
    further = metadata.national_prefix_for_parsing or ""
    if metadata.id in ORDINARY_PREFIXES:
        fields["trunks"] = further.replace(r"(\d{10,11})", "")
    elif further != fields["trunk"] and not metadata.national_prefix_transform_rule:
        # The pattern also has the plain trunk prefix, which selects no carrier.
        fields["carrier"] = re.sub(r"^0\||\|0$|\?$", "", further)
    if metadata.id == "BY":
        # Only service numbers follow the 8 without a 0.
        fields["trunk"] = "80"
    return fields | without_trunk_prefix(metadata, main)


def aliases(region: str, numbers: list[str]) -> dict[str, str]:
    """Finds the main emergency number, and which of 112 and 911 only stand for it."""
    national = set(numbers)
    if region in MOBILE_112:
        national.discard("112")
    for main_number, regions in MAIN_EMERGENCY.items():
        if region in regions.split():
            assert main_number in national, region
            foreign = sorted({"112", "911"} - national)
            return {"emergency_main": main_number, "emergency_aliases": " ".join(foreign)}
    return {}


def short_codes(region: str) -> dict[str, str]:
    metadata = PhoneMetadata.short_metadata_for_region(region)
    further = {"emergency_further": FURTHER_EMERGENCY.get(region, "")}
    if metadata is None:
        return further
    emergency = metadata.emergency
    numbers = spelled_out(pattern_of(emergency), emergency.possible_length) if emergency else []
    return {
        "emergency": " ".join(numbers),
        **further,
        **aliases(region, numbers),
        "short": pattern_of(metadata.short_code),
        "short_public": PUBLIC_CODES.get(region, ""),
        "short_not_public": either(
            [NOT_PUBLIC, ENQUIRIES.get(region), pattern_of(metadata.sms_services)]
        ),
        "short_free": pattern_of(metadata.toll_free),
        "short_premium": pattern_of(metadata.premium_rate),
        "short_of_carriers": pattern_of(metadata.carrier_specific),
    }


def block(code: int, region: str, main_region: str) -> str:
    metadata = PhoneMetadata.metadata_for_region_or_calling_code(code, region)
    fields = {"code": str(code)}
    if region != "001":
        fields |= dialling(metadata, PhoneMetadata.metadata_for_region(main_region))
        fields |= short_codes(region)
    if region != main_region:
        fields["leading"] = metadata.leading_digits
    fields |= {key: pattern_of(getattr(metadata, name)) for key, (name, _) in CLASSES.items()}
    fields["other"] = either(pattern_of(getattr(metadata, name)) for name in OTHERS)
    for key, pattern in ADDED.get(region, {}).items():
        fields[key] = either([fields.get(key), pattern])
    lines = [f"region {region}\n"]
    for key, value in fields.items():
        if value:
            value = value.replace("(?:", "(").replace(r"\d", ".")
            assert re.fullmatch(r"([\d.|()? ]|\(\?=|\[[\d-]+\]|\{\d+(,\d+)?\})+", value), value
            lines.append(f"{key} {value}\n")
    return "".join(lines)


def at_home(number, region: str) -> str:
    """libphonenumber leaves the trunk prefix out of a number for which it has no format."""
    printed = phonenumbers.format_number(number, PhoneNumberFormat.NATIONAL)
    metadata = PhoneMetadata.metadata_for_region(region)
    digits = phonenumbers.national_significant_number(number)
    fits = [
        re.fullmatch(it.pattern, digits)
        and re.match("".join(it.leading_digits_pattern[-1:]), digits)
        for it in metadata.number_format
    ]
    if fits and not any(fits):
        return (metadata.national_prefix or "") + printed
    return printed


def examples(region: str) -> str:
    """Each line has the region, what is dialled there, its meaning, its class and its region."""
    words = {kind: word for word, (_, kind) in CLASSES.items()}
    kinds = sorted(phonenumbers.supported_types_for_region(region))
    numbers = [phonenumbers.example_number_for_type(region, kind) for kind in kinds]
    calls = [(at_home(it, region), it) for it in numbers]
    abroad = phonenumbers.example_number("DE" if region == "FR" else "FR")
    every = spelled_out(PhoneMetadata.metadata_for_region(region).international_prefix, range(1, 5))
    for prefix in every[0], every[-1]:
        dialled = f"{prefix}{abroad.country_code}{abroad.national_number}"
        calls.append((dialled, phonenumbers.parse(dialled, region)))
    lines = []
    for dialled, number in calls:
        keys = phonenumbers.normalize_digits_only(dialled)
        meant = phonenumbers.format_number(number, PhoneNumberFormat.E164)
        word = words.get(phonenumbers.number_type(number), "other")
        owner = phonenumbers.region_code_for_number(number)
        lines.append(f"{region} {keys} {meant} {word} {owner}\n")
    return "".join(dict.fromkeys(lines))


def main() -> None:
    codes = sorted(phonenumbers.COUNTRY_CODE_TO_REGION_CODE.items(), key=lambda it: str(it[0]))
    blocks = [block(code, region, regions[0]) for code, regions in codes for region in regions]
    (FOLDER / "regions.txt").write_text("\n".join([HEAD, *blocks]), "utf-8")
    dialled = map(examples, sorted(phonenumbers.SUPPORTED_REGIONS))
    (FOLDER / "examples.txt").write_text(HEAD + "".join(dialled), "utf-8")


if __name__ == "__main__":
    main()
