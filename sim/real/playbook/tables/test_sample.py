"""What the playbook concludes from nginx's test of a template with sample servers."""
from __future__ import annotations

import unittest

import sample


class Rejection(unittest.TestCase):
    def test_only_the_names_of_samples_may_be_unknown(self) -> None:
        for error, is_rejected in [
            ('[emerg] invalid parameter "max_fail=0"', True),
            ('[emerg] host not found in upstream "serf_htp"', True),
            ('[emerg] host not found in upstream "member-00.example.com:80"', False),
            ("unshare: unshare failed: Operation not permitted", False),
        ]:
            with self.subTest(error):
                output = f"[warn] conflicting server name\n{error}\ntest failed\n"
                self.assertEqual(sample.rejection(output), error if is_rejected else "")
