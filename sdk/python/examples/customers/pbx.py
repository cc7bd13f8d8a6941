"""Onboards a company whose own PBX registers as the user `pbx`, and has a block of numbers."""

from admin_api import Objects, onboard

block = "+49897770"
main_number = block + "0"
tenant = {
    "numbers": [block],
    "number": main_number,
    "b2bua": {"next_hop": "carrier"},
    # These bound the bill if somebody breaks into the PBX.
    "calls_max": 10,
    "outside_minutes_per_day": 2000,
}
objects: Objects = {
    # While the PBX is not registered, its calls go to a mobile.
    "users/pbx": {"calls_max": 10, "forward": ["+491701234567"]},
    "trunks/factory-pbx": {"registers_as": "pbx", "blocks": [block], "number": main_number},
}
onboard("factory.example", tenant, objects)
