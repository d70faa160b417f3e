"""What the playbook concludes from the findings of serf doctor."""
from __future__ import annotations

import unittest

import verify
from agent import Finding, parse_finding
from state import Before


def about_list(code: str, file: str) -> Finding:
    return parse_finding({"id": "render", "result": "warn", "text": "any", "code": code,
                          "file": file})


class Findings(unittest.TestCase):
    def test_a_rejected_list_counts_only_for_its_own_unit(self) -> None:
        for finding, is_fault, is_rejected in [
            (about_list("list-rejected", "/a.conf"), True, True),
            (about_list("list-rejected", "/b.conf"), True, False),
            (about_list("list-stale", "/a.conf"), True, False),
            (about_list("list-current", "/a.conf"), False, False),
        ]:
            with self.subTest(finding):
                self.assertEqual(bool(verify.faults([finding])), is_fault)
                self.assertEqual(verify.is_rejected_list(finding, "ARGS=-out=/a.conf"), is_rejected)

    def test_stale_lists_are_compared_by_file(self) -> None:
        finding = about_list("list-stale", "/a.conf")
        for before, arguments, is_new in [
            (Before(faults=["render"], lists=["/a.conf"]), "-out=/a.conf", True),
            (Before(faults=[], lists=["/a.conf"]), "", True),
            (Before(faults=[], lists=["/b.conf"]), "-out=/a.conf", False),
            (Before(faults=["render"], lists=["/b.conf"]), "", False),
            (Before(faults=[]), "", True),
            (Before(), "-out=/a.conf", False),
        ]:
            with self.subTest(before=before, arguments=arguments):
                self.assertEqual(verify.is_new_fault(finding, before, arguments), is_new)
