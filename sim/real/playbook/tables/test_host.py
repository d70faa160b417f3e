"""Tests that the changes of the playbook outlast a loss of power."""
from __future__ import annotations

import errno
import os
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import host


class SyncTest(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = Path(folder.name)
        self.synced: list[list[str]] = []  # the names in each folder at the time of its sync
        patch = mock.patch("os.fsync", self.record)
        patch.start()
        self.addCleanup(patch.stop)

    def record(self, descriptor: int) -> None:
        if os.path.isdir(descriptor):
            self.synced.append(os.listdir(descriptor))

    def test_write_syncs_the_name_and_new_folders(self) -> None:
        host.write(str(self.root / "a/b/key"), b"", os.getuid(), os.getgid())
        self.assertEqual(self.synced, [["key"], ["b"], ["a"]])

    def test_remove_syncs_the_folder(self) -> None:
        (self.root / "key").touch()
        host.remove(str(self.root / "key"))
        self.assertEqual(self.synced, [[]])

    def test_enable_syncs_the_links(self) -> None:
        def systemctl(*command: str) -> None:
            (self.root / "a.target.wants").mkdir()
            (self.root / "a.target.wants" / command[-1]).touch()

        with mock.patch("host.UNITS", str(self.root)), mock.patch("host.run", systemctl):
            host.enable("shop.service")
        self.assertEqual(self.synced, [["shop.service"], ["a.target.wants"]])

    def test_only_a_failing_disk_stops_the_run(self) -> None:
        errors = [OSError(errno.EINVAL, ""), OSError(errno.EIO, "")]
        with mock.patch("os.fsync", side_effect=errors):
            host.sync_folder(self.root)
            self.assertRaises(host.Stop, host.sync_folder, self.root)
