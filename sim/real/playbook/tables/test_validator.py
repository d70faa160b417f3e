"""The field validate of serf_files, with real commands."""
from __future__ import annotations

import os
import select
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import validator
from host import Stop
from test_wanted import SECRET, file, wanted


class Validate(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.copy = folder.name + "/a 'b' $c %s"
        Path(self.copy).write_text(SECRET + " 100%")

    def error_of(self, command: object) -> str:
        try:
            commands = wanted(serf_files=[file(validate=command)]).validators
            validator.require_valid("/none/a", commands["/none/a"], self.copy)
        except Stop as error:
            return str(error)
        return ""

    def test_accepted(self) -> None:
        for command in ["test -s %s", "test -s '%s'\n", "cmp %s %s", "dd if=%s", "cat - %s",
                        "grep ' 100%%$' %s", "grep 100% %s", "true %s '|' \\; \"a || b\"",
                        "sh -c 'true $0 && true $0' %s"]:
            with self.subTest(command):
                self.assertEqual(self.error_of(command), "")

    def test_wrong_values(self) -> None:
        for value in "", "true", "true %%s", ["true", "%s"], True, "true\0 %s", "true '%s":
            with self.subTest(value):
                self.assertRegex(self.error_of(value),
                                 "^/none/a in serf_files: validate (must be|has an unclosed quote)")

    def test_operators_of_a_shell_are_rejected(self) -> None:
        for word in "&&", "||", "|", ";":
            with self.subTest(word):
                self.assertIn(f"contains {word}, but", self.error_of(f"true '%s' {word} 'false'"))

    def test_a_failure_names_file_command_and_status_but_no_output(self) -> None:
        for command, message in [("""sh -c 'cat "$0"; cat "$0" >&2; exit 3' %s""", "status 3"),
                                 ("sh -c 'kill -9 $$' %s", "signal 9"),
                                 ("/none/program %s", "cannot start (No such file"),
                                 ("%s", "cannot start (Permission denied")]:
            with self.subTest(command):
                error = self.error_of(command)
                for part in "/none/a in serf_files", command, message:
                    self.assertIn(part, error)
                self.assertNotIn(SECRET, error)

    def test_a_hung_command_is_ended(self) -> None:
        with mock.patch("validator.TIMEOUT_SECONDS", 0.1):
            self.assertIn("timed out after 0.1 s", self.error_of("tail -f %s"))

    def test_no_background_process_remains(self) -> None:
        os.mkfifo(self.copy + ".pipe")
        pipe = os.open(self.copy + ".pipe", os.O_RDONLY | os.O_NONBLOCK)
        self.addCleanup(os.close, pipe)
        self.assertEqual(self.error_of("""sh -c 'exec >"$0"; sleep 120 &' %s.pipe"""), "")
        select.select([pipe], [], [], 60)
        self.assertEqual(os.read(pipe, 1), b"")
