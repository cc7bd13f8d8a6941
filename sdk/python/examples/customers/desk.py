"""Onboards a support desk: 20 agents who log in with *45 and pause with *46, and recording."""

from admin_api import Objects, onboard

agents = [str(extension) for extension in range(201, 221)]
tenant = {
    "numbers": ["+49402220"],
    "number": "+494022200",
    "b2bua": {"next_hop": "carrier"},
    "keep_days": 90,
}
objects: Objects = {f"users/{agent}": {} for agent in agents}
objects["users/200"] = {"email": "lead@desk.example"}
objects["numbers/+494022200"] = {"to": "queue:700"}
objects["queues/700"] = {
    "agents": [f"user:{agent}" for agent in agents],
    "strategy": "longest_idle",
    "login": True,
    "record": True,
    "ring_s": 15,
    "wrap_up_s": 5,
    "wait_s": 600,
    # It also takes the calls while nobody is logged in.
    "otherwise": "voicemail:200",
}
onboard("desk.example", tenant, objects)
