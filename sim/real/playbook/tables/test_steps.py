"""How Ansible calls a step, and what a step finds from runs of other versions."""
from __future__ import annotations

import base64
import json
import subprocess
import sys
import unittest
from dataclasses import asdict
from pathlib import Path

import main
import state
from test_decide import propose, running

FOLDER = Path(main.__file__).parent


def call_decide(**arguments: object) -> subprocess.CompletedProcess[str]:
    code = {str(path): path.read_text() for path in FOLDER.glob("*.py")}
    return subprocess.run([sys.executable, "-BIc", (FOLDER / "main.py").read_text(), "decide"],
                          input=json.dumps({"code": code, **arguments}), capture_output=True,
                          text=True, check=False)


class Call(unittest.TestCase):
    def test_the_result_has_the_fields_that_the_tasks_read(self) -> None:
        plans = [("a", json.dumps(asdict(propose(running("a")))), "")]
        result = call_decide(listed=["a"], plans=plans, surveys=[])
        self.assertEqual(result.stderr, "")
        decision = json.loads(result.stdout)
        self.assertEqual(decision["order"], {"together": [], "serial": ["a"], "locks_out": False})
        self.assertEqual(decision["changes"], {"a": ["write a file"]})
        self.assertEqual(decision["orders"]["a"]["key"], "old")

    def test_a_lock_out_gets_a_new_key(self) -> None:
        plans = [("a", json.dumps(asdict(propose(running("a")))), "")]
        result = call_decide(listed=["a"], plans=plans, surveys=[], lock_out="x")
        decision = json.loads(result.stdout)
        self.assertTrue(decision["order"]["locks_out"])
        self.assertEqual(len(base64.b64decode(decision["orders"]["a"]["next_key"])), 32)

    def test_each_problem_gets_one_line(self) -> None:
        result = call_decide(listed=[], plans=[("a", "", 'No\n"x".'), ("b", "", "No.")], surveys=[])
        self.assertEqual((result.returncode, result.stderr), (1, "a: No 'x'.\nb: No.\n"))

    def test_this_python_can_import_each_script(self) -> None:
        names = [path.stem for path in FOLDER.glob("*.py")]
        # A script with the name of a standard module would hide that module on the hosts.
        self.assertEqual([Path(__import__(name).__file__ or "").parent for name in names],
                         [FOLDER] * len(names))


class Stored(unittest.TestCase):
    def test_state_of_other_versions(self) -> None:
        earlier = {"joined": True, "serving": ["http"], "faults": None, "lost_lists": 0}
        for stored, want in [
            ({}, state.State()),
            ({"tags": ["a"], "before": None}, state.State(tags=["a"])),
            ({"before": earlier}, state.State(before=state.Before(True, ["http"]))),
            ({"later": 1, "before": {"later": 1}}, state.State(before=state.Before())),
        ]:
            with self.subTest(stored):
                self.assertEqual(state.parse(json.loads(json.dumps(stored))), want)
