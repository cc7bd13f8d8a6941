"""The billing service of the examples counts once, in whatever order questions come."""

import json
import unittest
from typing import Any

import prepaid
from billing import Billing


class Charges(unittest.TestCase):
    def test_repeated_and_overtaken_questions_count_once(self) -> None:
        for keys, granted, left in [
            ("reserve reserve", 60, 0),
            ("reserve charge charge reserve", 0, 53),
            ("charge reserve", 0, 53),
            ("reserve reserve charge charge-of-a-replayed-invite", 0, 46),
        ]:
            billing = Billing(":memory:", {"alice": 60})
            self.addCleanup(billing.db.close)
            for key in keys.split():
                question = key.partition("-")[0]
                headers = {"rehome-call": "c", "rehome-question": question, "idempotency-key": key}
                reply = billing.handle("POST", headers, b'{"account": "alice", "seconds": 7}')
            self.assertEqual(json.loads(reply.body), {"seconds": granted})
            self.assertEqual(json.loads(billing.handle("GET", {}, b"").body), {"alice": left})


def actions(event: object, state: object = None) -> Any:
    step = {"application": "a", "version": "", "call": "c", "now_ms": 11_000, "state": state}
    body = json.dumps({**step, "legs": {"caller": "calling"}, "event": event}).encode()
    return json.loads(prepaid.app.handle("POST", {}, body).body)["actions"]


class Prepaid(unittest.TestCase):
    def test_a_reply_is_an_object_or_rows(self) -> None:
        replied = {"type": "replied", "name": "reserve"}
        for body in ({"seconds": 5}, [{"seconds": 5}]):
            self.assertEqual(actions({**replied, "body": body}), [{"type": "next"}])
        for body in ({"seconds": 0}, [{"seconds": 0}], []):
            self.assertEqual(actions({**replied, "body": body})[0]["reply"]["status"], 402)

    def test_a_grant_is_renewed_when_its_validity_ends(self) -> None:
        grant = {"type": "replied", "name": "renew", "body": {"seconds": 25, "valid_s": 10}}
        renew = {"type": "timer", "name": "renew", "after_ms": 10_000}
        self.assertEqual(actions({**grant, "name": "reserve"}), [renew, {"type": "next"}])
        self.assertEqual(actions({"type": "timer", "name": "renew"})[0]["type"], "ask")
        talking = {"account": "alice", "seconds": 60, "answered_at": 1.0}
        credit = {"type": "timer", "name": "credit", "after_ms": 15_000}
        self.assertEqual(actions(grant, talking), [credit, renew])
        for seconds in (None, 10):
            refusal = {**grant, "body": {"seconds": seconds}}
            self.assertEqual(actions(refusal, talking), [{"type": "end"}])
