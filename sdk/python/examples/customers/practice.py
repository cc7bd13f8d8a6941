"""Onboards a dental practice: opening hours, a night switch, a group, parking, and mail."""

from admin_api import Objects, onboard

tenant = {
    "numbers": ["+49306660"],
    "number": "+493066600",
    "time_zone": "Europe/Berlin",
    "b2bua": {"next_hop": "carrier"},
}
objects: Objects = {
    # The front desk has 11 and 12, and the dentist 13. The messages for 11 are also mailed.
    "users/11": {"email": "desk@dental.example"},
    "users/12": {},
    "users/13": {"numbers": ["+493066603"]},
    "numbers/+493066600": {"to": "schedule:day"},
    "schedules/day": {
        "hours": ["mon-thu 08:00-18:00", "fri 08:00-13:00"],
        "holidays": ["05-01", "10-03", "12-24..01-01"],
        "closed_by": "night",
        "open": "group:desk",
        "closed": "voicemail:11",
    },
    # A BLF key with *28 closes the practice early, and is lit meanwhile.
    "switches/night": {"number": "*28"},
    "groups/desk": {"members": ["user:11", "user:12"], "ring_s": 25, "otherwise": "voicemail:11"},
    # BLF keys with 71 and 72 park a call, show it, and fetch it.
    "parkings/70": {"slots": ["71", "72"], "recall_s": 180, "otherwise": "group:desk"},
}
onboard("dental.example", tenant, objects)
