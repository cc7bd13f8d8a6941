"""The billing service of the examples counts once, in whatever order questions come."""

import json
import unittest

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
