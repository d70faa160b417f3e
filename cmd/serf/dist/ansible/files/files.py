"""The files of a host as they will be after the change."""
from __future__ import annotations

import os
import re
from dataclasses import dataclass
from typing import NamedTuple

import host

PATH = re.compile(r"(?<![\w./])/[\w.@+/-]+")


class File(NamedTuple):
    content: bytes
    uid: int
    gid: int
    mode: int


@dataclass
class Files:
    """Files has the files that the playbook keeps on a host, and what it does to them."""

    wanted: dict[str, File]
    write: list[str]
    delete: list[str]

    def content(self, path: str) -> bytes:
        """Returns the content after the change, which is empty if the file will be missing."""
        if path in self.wanted:
            return self.wanted[path].content
        return b"" if self.deletes(path) else host.read(path)

    def text(self, path: str) -> str:
        return self.content(path).decode(errors="replace")

    def deletes(self, path: str) -> bool:
        return any(os.path.realpath(path) == os.path.realpath(other) for other in self.delete)


def compare(wanted: dict[str, File], created: list[str]) -> Files:
    """Compares the host with the wanted files. created has the files of earlier runs."""
    kept = {os.path.realpath(path) for path in wanted}  # /lib/x and /usr/lib/x are one file
    return Files(wanted, write=[path for path in wanted if not is_current(path, wanted[path])],
                 delete=[path for path in created if os.path.realpath(path) not in kept])


def is_current(path: str, file: File) -> bool:
    if not os.path.isfile(path):
        return False
    stat = os.stat(path)
    return file == File(host.read(path), stat.st_uid, stat.st_gid, stat.st_mode & 0o7777)


def named_paths(text: str) -> list[str]:
    """Returns the absolute paths in a text, except those on the lines of comments."""
    return PATH.findall(re.sub(r"(?m)^\s*#.*", "", text))
