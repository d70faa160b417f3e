"""The values of the inventory."""
from __future__ import annotations

import json
import os
import pwd
import unittest

import apps
import host
from data import Inventory
from host import Stop
from wanted import Wanted

USER = pwd.getpwuid(os.getuid())
REQUIRED = {"serf_package": "a.deb", "serf_network": "10.0.0.7/24", "serf_seeds": ["10.0.0.2"]}
SECRET = "a-secret"
ENTRY: dict[str, object] = {"dest": "/none/a", "owner": USER.pw_name, "mode": "0600",
                            "content": SECRET}


def wanted(sources: str = "", **variables: object) -> Wanted:
    return Wanted(Inventory({**REQUIRED, **variables}, ["a.deb"], sources))


def file(**fields: object) -> dict[str, object]:
    entry = {**ENTRY, **fields}
    return {name: value for name, value in entry.items() if value is not None}


class Values(unittest.TestCase):
    def test_rejected(self) -> None:
        cases: list[tuple[str, object, str]] = [
            ("serf_tag", {}, "serf_tag is unknown"),
            ("serf_tags", None, "serf_tags is empty"),
            ("serf_tags", ["a"], "must be a mapping"),
            ("serf_package", "", "serf_package is required"),
            ("serf_network", "10.0.0.0", "is not a network"),
            ("serf_network", "10.0.0.0/33", "is not a network"),
            ("serf_seeds", [], "serf_seeds is required"),
            ("serf_seeds", "10.0.0.2", "must be a list"),
            ("serf_seeds", ["lb1"], "'lb1' in serf_seeds is not an IP address"),
            ("serf_seeds", [10], "is not an IP address"),
            ("serf_settings", {"role": "a"}, "to serf_tags"),
            ("serf_settings", {"Encrypt_Key": SECRET}, "Remove 'encrypt_key'"),
            ("serf_settings", {"tags_file": "/a"}, "Remove 'tags_file'"),
            ("serf_settings", {"retry_join": "a"}, "must be a list"),
            ("serf_tags", {"a": 8}, "in quotes"),
            ("serf_tags", {"a": False}, "in quotes"),
            ("serf_tags", {"a=b": "c"}, "cannot set"),
            ("serf_tags", {"down_http": "80"}, "cannot set"),
            ("serf_tags", {"port_http": 0}, "must be a port"),
            ("serf_tags", {"port_http": 65536}, "must be a port"),
            ("serf_tags", {"port_http": True}, "must be a port"),
            ("serf_units", "shop.service", "must be a list"),
            ("serf_units", ["shop"], "'shop' in serf_units is not the full name"),
            ("serf_units", ["serf-render@.service"], "full name"),
            ("serf_units", ["reboot.target"], "full name"),
            ("serf_units", ["--now.service"], "full name"),
            ("serf_units", ["*.service"], "full name"),
            ("serf_units", ["a.service b.service"], "full name"),
            ("serf_units", ["a.service\n"], "full name"),
            ("serf_units", [{"name": "a.service"}], "full name"),
            ("serf_units", ["serf.service"], "the playbook manages the agent"),
            ("serf_files", ["/a"], "Entry 1 of serf_files needs"),
            ("serf_files", [file(), file(dest="/none/b", src="a")], "Entry 2 of serf_files needs"),
            ("serf_files", [file(owner=None)], "needs dest, owner, mode"),
            ("serf_files", [file(), file()], "two entries"),
            ("serf_files", [file(dest="a")], "absolute path"),
            ("serf_files", [file(dest="/none/")], "absolute path"),
            ("serf_files", [file(dest="/none/../a")], "absolute path"),
            ("serf_files", [file(dest="/etc")], "a directory or a link"),
            ("serf_files", [file(dest="/etc/serf/none.json")], "manages this path"),
            ("serf_files", [file(dest="/etc/serf/ansible/none")], "manages this path"),
            ("serf_files", [file(mode=420)], "octal number"),
            ("serf_files", [file(mode="4755")], "octal number"),
            ("serf_files", [file(owner="no-such-user")], "'no-such-user' does not exist"),
            ("serf_files", [file(group="no-such-group")], "'no-such-group' does not exist"),
            ("serf_files", [file(content={"a": SECRET})], "must be a string"),
            ("serf_files", [file(content="#!/bin/sh\r\n")], "Windows line endings"),
            ("serf_files", [file(content=None, src="a")], "src is not a file"),
        ]
        for name, value, message in cases:
            with self.subTest(name=name, value=value):
                with self.assertRaisesRegex(Stop, message) as stop:
                    wanted(":missing", **{name: value})
                self.assertNotIn(SECRET, str(stop.exception))

    def test_package_must_match_one_file(self) -> None:
        for count in 0, 2:
            with self.subTest(count), self.assertRaisesRegex(Stop, f"matches {count} files"):
                Wanted(Inventory(REQUIRED, ["a.deb"] * count, None))

    def test_settings(self) -> None:
        given = {"Log_Level": "DEBUG", "retry_join": ["a"], "tags_file": host.TAGS}
        self.assertEqual(json.loads(wanted(serf_settings=given).files[host.CONFIG].content), {
            "advertise": "10.0.0.0/24", "log_level": "DEBUG",
            "retry_join": ["file:/etc/serf/seeds", "a"],
            "encrypt_key_file": host.KEY, "keyring_file": host.KEYRING, "tags_file": host.TAGS})

    def test_seeds_have_the_port_of_the_agent(self) -> None:
        for bind, want in [(None, 7946), ("0.0.0.0", 7946), ("::", 7946), ("fd00::2", 7946),
                           ("0.0.0.0:8000", 8000), (":8000", 8000), ("[::]:8000", 8000)]:
            with self.subTest(bind):
                files = wanted(serf_seeds=["10.0.0.2", "fd00::3"],
                               serf_settings={"bind": bind} if bind else {}).files
                self.assertEqual(files[host.SEEDS].content.decode(),
                                 f"10.0.0.2:{want}\n[fd00::3]:{want}\n")

    def test_other_seeds_do_not_change_the_configuration(self) -> None:
        self.assertEqual(wanted(serf_seeds=["10.0.0.9"]).files[host.CONFIG],
                         wanted().files[host.CONFIG])

    def test_tags(self) -> None:
        self.assertEqual(wanted(serf_tags={"port_http": 65535, "a": "010"}).tags,
                         {"port_http": "65535", "a": "010"})

    def test_units(self) -> None:
        names = ["php8.2-fpm.service", "serf-render@a_b.service", "a.socket", "a.timer"]
        self.assertEqual(wanted(serf_units=names + names).units, names)

    def test_files_get_their_sources_and_precede_the_configuration(self) -> None:
        entries = [file(dest="/none/empty", content=None, src="a"), file(mode="644"),
                   file(dest="/none/b", content=None, src="b")]
        files = wanted(":\n:Yg==\n", serf_files=entries).files
        self.assertEqual(list(files),
                         ["/none/empty", "/none/a", "/none/b", host.SEEDS, host.CONFIG])
        self.assertEqual([f.content for f in files.values()][:3], [b"", SECRET.encode(), b"b"])
        self.assertEqual(files["/none/a"][1:], (USER.pw_uid, USER.pw_gid, 0o644))

    def test_a_name_that_sudo_ignores_gives_a_warning(self) -> None:
        for name, count in ("none", 0), ("none.conf", 1), ("none~", 1):
            with self.subTest(name):
                warnings = wanted(serf_files=[file(dest="/etc/sudoers.d/" + name)]).warnings()
                self.assertEqual(len(list(warnings)), count)


class InstallScript(unittest.TestCase):
    def test_handlers(self) -> None:
        for handler, names in [(f"release:a=sudo {apps.SCRIPT} http", "http"),
                               (f"{apps.SCRIPT}  api.v2; true", "api.v2"),
                               ("/usr/local/bin/install-archive http", "")]:
            with self.subTest(handler):
                self.assertEqual([h.path for h in apps.handlers({"event_handlers": [handler]})],
                                 [f"/etc/serf/apps/{name}.conf" for name in names.split()])

    def test_unit(self) -> None:
        for text, unit in [("FILE=a\nUNIT=php8.2-fpm\n", "php8.2-fpm.service"),
                           ("\ufeffexport UNIT = 'a.service' # b\r\n", "a.service"),
                           ("#UNIT=a\nUNIT=b@1.target", "b@1.target"),
                           ("UNIT=\nFILE=a", None)]:
            with self.subTest(text):
                self.assertEqual(apps.unit_of(text.encode()), unit)
