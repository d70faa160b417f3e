"""What the playbook does to the units of serf_units, and which units it rejects."""
from __future__ import annotations

import unittest
from dataclasses import replace
from typing import Callable
from unittest import mock

import systemd
import unitcheck
import units
from files import File, Files
from host import Stop
from state import State
from systemd import Status

APP, RENDER = "none.service", "serf-render@none.service"
UNIT, ARGUMENTS = "/etc/systemd/system/none.service", "/etc/serf/render/none.conf"
DROP_IN = "/etc/systemd/system/serf-render@.service.d/none.conf"
TEXTS = {UNIT: "EnvironmentFile=-/none/env\n# /none/other", "/none/env": "A=b",
         ARGUMENTS: "ARGS=-template=/none/tmpl", "/none/tmpl": "ssl_certificate /none/pem;",
         "/none/pem": "/none/tmpl", DROP_IN: "", "/none/other": ""}
ABSENT = Status()
STOPPED = Status(load="loaded", is_enabled=True)
RUNNING = replace(STOPPED, active="active", detail="running")
CRASHING = replace(STOPPED, active="activating", detail="auto-restart")


def files(edited: str = "", is_written: bool = False, deleted: str = "") -> Files:
    """With is_written, an earlier run has already written the edited file."""
    wanted = {path: File((text + "\n" * (path == edited)).encode(), 0, 0, 0o644)
              for path, text in TEXTS.items() if path != deleted}
    return Files(wanted, [] if is_written else edited.split(), deleted.split())


def started(name: str) -> State:
    return State(units=units.compare({name: RUNNING}, State(), files()).digests)


def actions(changes: units.Changes) -> str:
    kinds = "enable", "start", "restart", "outdated", "left"
    return " ".join(kind for kind in kinds if getattr(changes, kind))


class Changes(unittest.TestCase):
    def test_a_unit_enters_the_list(self) -> None:
        for name, status, edited, want in [
            (APP, ABSENT, UNIT, "enable start"),
            (APP, STOPPED, "", "start"),
            (APP, RUNNING, "", ""),
            (APP, RUNNING, UNIT, "outdated"),
            (RENDER, ABSENT, ARGUMENTS, "enable start"),
            (RENDER, RUNNING, "", "restart"),
            (RENDER, CRASHING, "", "restart"),
        ]:
            with self.subTest(name=name, status=status, edited=edited):
                changes = units.compare({name: status}, State(), files(edited))
                self.assertEqual(actions(changes), want)

    def test_a_unit_stays_in_the_list(self) -> None:
        for name, status, edited, want in [
            (APP, RUNNING, "", ""),
            (APP, STOPPED, "", ""),
            (APP, CRASHING, "", ""),
            (APP, replace(STOPPED, is_enabled=False), "", "enable"),
            (APP, RUNNING, UNIT, "outdated"),
            (APP, STOPPED, UNIT, "outdated"),
            (APP, RUNNING, "/none/env", "outdated"),
            (APP, RUNNING, "/none/other", ""),
            (APP, RUNNING, ARGUMENTS, ""),
            (RENDER, RUNNING, "", ""),
            (RENDER, RUNNING, UNIT, ""),
            (RENDER, RUNNING, ARGUMENTS, "restart"),
            (RENDER, RUNNING, DROP_IN, "restart"),
            (RENDER, RUNNING, "/none/tmpl", "restart"),
            (RENDER, RUNNING, "/none/pem", "restart"),
            (RENDER, CRASHING, "/none/tmpl", "restart"),
            (RENDER, STOPPED, "/none/tmpl", "outdated"),
            (RENDER, replace(STOPPED, active="failed"), "/none/tmpl", "outdated"),
        ]:
            for is_written in False, True:
                with self.subTest(name=name, status=status, edited=edited, is_written=is_written):
                    after = files(edited, is_written)
                    changes = units.compare({name: status}, started(name), after)
                    self.assertEqual(actions(changes), want)

    def test_only_a_start_that_has_crashed_is_repeated(self) -> None:
        stored = replace(started(APP), unverified_units=[APP])
        for status, want in [(replace(STOPPED, active="failed"), "start"), (CRASHING, "start"),
                             (STOPPED, ""), (RUNNING, "")]:
            with self.subTest(status):
                self.assertEqual(actions(units.compare({APP: status}, stored, files())), want)

    def test_a_unit_leaves_the_list(self) -> None:
        self.assertEqual(units.compare({}, started(APP), files()), units.Changes(left=[APP]))

    def test_each_change_is_described(self) -> None:
        # A host without a described change is skipped.
        changes = units.Changes({}, ["a.x"], ["b.x"], ["c.x"], ["d.x"], ["e.x"])
        self.assertRegex("\n".join(changes.describe()),
                         "^enable a.x\nstart b.x\nrestart c.x\nNOTE: d.x.*\nNOTE: e.x")

    def test_the_note_fits_the_kind_of_unit(self) -> None:
        for name, state, accept, ending in [
            ("a.service", "active", "", "release the wanted version again now."),
            ("a.socket", "active", "no", "stop a.socket b.service && .* start a.socket"),
            ("a.socket", "active", "yes", "stop a.socket && sudo systemctl start a.socket"),
            ("a.socket", "inactive", "no", "until its next start."),
            ("a.timer", "active", "", "does not need a restart for a new schedule."),
        ]:
            with self.subTest(name=name, state=state, accept=accept):
                status = systemd.parse_status(f"Id={name}\nLoadState=loaded\nActiveState={state}\n"
                                              f"SubState=\nAccept={accept}\nTriggers=b.service")
                changes = units.compare({name: status}, State(units={name: "earlier"}), files())
                self.assertRegex(changes.describe()[-1], ending + "$")

    def test_no_release_is_advised_before_the_restart_of_a_socket(self) -> None:
        changes = units.Changes(outdated=[APP, "a.socket"], sockets={"a.socket": APP})
        self.assertIn("first restart the changed socket", changes.describe()[0])

    def test_a_restored_template_restarts_again(self) -> None:
        stored = started(RENDER)
        changes = units.compare({RENDER: RUNNING}, stored, files("/none/tmpl"))
        units.record_intent(changes, stored)
        self.assertEqual((stored.unverified_units, stored.enabled_units), ([RENDER], [RENDER]))
        self.assertEqual(units.compare({RENDER: RUNNING}, stored, files()).restart, [RENDER])

    def test_a_slow_crash_is_not_steady(self) -> None:
        shown = "Id=a\nLoadState=loaded\nActiveState=active\nSubState=running\n"
        for restarts, is_steady in [("", True), ("NRestarts=0", True), ("NRestarts=2", False)]:
            status = systemd.parse_status(shown + restarts)
            with self.subTest(restarts), mock.patch("systemd.status", return_value=status):
                with mock.patch("time.sleep"):
                    error = error_of(lambda: units.require_steady([APP]))
                self.assertEqual(error is None, is_steady)

    def test_a_start_does_not_inherit_earlier_restarts(self) -> None:
        shown = "Id=a\nLoadState=loaded\nSubState=any\nNRestarts=1\nActiveState="
        for active, is_reset in [("active", True), ("failed", False), ("activating", False)]:
            status = systemd.parse_status(shown + active)
            with self.subTest(active), mock.patch("systemd.status", return_value=status):
                with mock.patch("host.run", return_value=mock.Mock(returncode=0)) as run:
                    units.start(APP, "restart")
                self.assertEqual("reset-failed" in run.call_args[0], is_reset)

    def test_warnings(self) -> None:
        tested = "ConditionTimestampMonotonic=5\nConditionResult="
        for properties, count in [
            ("ActiveState=active", 0),
            ("ActiveState=activating", 1),
            ("ActiveState=inactive\nConditionTimestampMonotonic=0\nConditionResult=no", 1),
            (f"ActiveState=inactive\n{tested}yes", 1),
            (f"ActiveState=inactive\n{tested}no", 0),
            ("ActiveState=inactive\nType=oneshot\nResult=success", 0),
            ("ActiveState=failed\nType=oneshot\nResult=exit-code", 1),
        ]:
            with self.subTest(properties):
                status = systemd.parse_status("Id=a\nLoadState=loaded\nSubState=b\n" + properties)
                self.assertEqual(len(list(units.warnings({APP: status}))), count)


class Checks(unittest.TestCase):
    def assert_result(self, problem: str, error: Stop | None) -> None:
        self.assertRegex(str(error or ""), problem or "^$")
        self.assertNotIn("secret", str(error))

    def test_reports_of_systemd(self) -> None:
        texts = {UNIT: "/usr/bin/none /srv/current/none nodde /bin/none"}
        missing = "none.service: Command {} is not executable: No such file or directory"
        requires = "none.service: Failed to create none.service/start: Unit {} not found."
        for report, problem in [
            (UNIT + ":5: Unknown key 'secret' in section [Service], ignoring.", "line 5 of"),
            (UNIT + ":2: Unknown section 'Servce'. Ignoring.", "line 2 of"),
            (UNIT + ":1: Invalid section header '[secret'", "line 1 of"),
            (UNIT + ":4: Special user nobody configured, this is not safe!", ""),
            ("/lib/systemd/system/b.service:5: Unknown key 'a', ignoring.", ""),
            ("Unit none.service has a bad unit file setting.", "would reject"),
            ("none.service: Service lacks both ExecStart= and ExecStop=. Refusing.", "would rej"),
            ("b.service: Service lacks both ExecStart= and ExecStop=. Refusing.", ""),
            (requires.format("typo.service"), "requires typo.service"),
            (requires.format("present.service"), ""),
            (missing.format("/usr/bin/none"), "needs /usr/bin/none"),
            (missing.format("/bin/none"), "needs /bin/none"),
            (missing.format("nodde"), "needs nodde"),
            (missing.format("/srv/current/none"), ""),
            (missing.format("/usr/bin/of-the-package"), ""),
        ]:
            with self.subTest(report):
                self.assert_result(problem, error_of(
                    lambda: unitcheck.require_clean_report(APP, report, texts, is_present)))

    def test_targets(self) -> None:
        for text, problem in [("WantedBy=present.target", ""),
                              (" RequiredBy = absent.target present.target", ""),
                              ("WantedBy=app@%i.service", ""),
                              ("WantedBy=typo.target", "typo.target does not exist"),
                              ("WantedBy=\nAlias=a", "cannot be enabled"),
                              ("#WantedBy=present.target", "cannot be enabled")]:
            with self.subTest(text):
                self.assert_result(problem, error_of(
                    lambda: unitcheck.require_target(APP, text, is_present)))

    def test_accounts_and_variables(self) -> None:
        for text, problem in [("User=root\r\nGroup=root", ""),
                              ("User=no-such-user", "User=no-such-user"),
                              ("Group = no-such-group", "Group=no-such-group"),
                              ("User=no-such-user\nUser=root", ""),
                              ("User=no-such-user\nDynamicUser=yes", ""),
                              ("User=%i\nGroup=54321", ""),
                              ("EnvironmentFile=/etc/none", "needs /etc/none"),
                              ("EnvironmentFile=/etc/none\nEnvironmentFile=", ""),
                              ("EnvironmentFile=-/etc/none\nEnvironmentFile=/srv/none", ""),
                              ("EnvironmentFile=" + ARGUMENTS, "")]:
            with self.subTest(text):
                self.assert_result(problem, error_of(
                    lambda: unitcheck.require_environment(APP, text, files())))

    def test_deleted_files(self) -> None:
        for name, path, problem in [(RENDER, "/none/tmpl", "needs it"),
                                    (RENDER, "/none/pem", "needs it"),
                                    (RENDER, DROP_IN, ""),
                                    (APP, "/none/env", ""),
                                    (APP, "/none/other", "")]:
            with self.subTest(name=name, path=path):
                self.assert_result(problem, error_of(
                    lambda: unitcheck.require_files(name, RUNNING, files(deleted=path))))

    def test_services_of_sockets_and_timers(self) -> None:
        folder = "/etc/systemd/system/"
        for name, text, deleted, problem in [
            ("none.timer", "", "", ""),
            ("none.timer", "", "/none/job", "none.service needs it"),
            ("none.socket", "", UNIT, "starts none.service"),
            ("a.timer", "Unit=none.service", "", ""),
            ("none.timer", "Unit=typo.service", "", "starts typo.service"),
            ("none.socket", "Accept=yes", "", "starts none@0.service"),
        ]:
            texts = {folder + name: text, UNIT: "ExecStart=/none/job", "/none/job": ""}
            after = Files({path: File(texts[path].encode(), 0, 0, 0o644)
                           for path in texts if path != deleted}, [], deleted.split())

            def find(unit: str, _: Files) -> bool:
                return folder + unit in after.wanted

            with self.subTest(name=name, text=text, deleted=deleted):
                with mock.patch("unitcheck.find", find):
                    with mock.patch("systemd.status", return_value=ABSENT):
                        self.assert_result(problem, error_of(
                            lambda: unitcheck.require_service(name, RUNNING, after)))


def is_present(unit: str) -> bool:
    return unit.startswith("present.")


def error_of(check: Callable[[], object]) -> Stop | None:
    try:
        check()
    except Stop as error:
        return error
    return None
