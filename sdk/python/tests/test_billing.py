"""The billing service of the examples counts once, in whatever order questions come."""

import json
import unittest

from billing import Billing


class Charges(unittest.TestCase):
    def test_repeated_and_overtaken_questions_count_once(self) -> None:
        for questions, left in [
            ("reserve reserve", 0),
            ("reserve charge charge reserve", 53),
            ("charge reserve", 60),
        ]:
            billing = Billing(":memory:", {"alice": 60})
            self.addCleanup(billing.db.close)
            for question in questions.split():
                headers = {"rehome-call": "c", "rehome-question": question}
                billing.handle("POST", headers, b'{"account": "alice", "seconds": 7}')
            self.assertEqual(json.loads(billing.handle("GET", {}, b"").body), {"alice": left})
