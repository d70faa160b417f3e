"""Tests the settings of the install script, in which a mistake would block the next rollback."""
from __future__ import annotations

import json
import os
import re
from typing import Iterator, NamedTuple

import host
import systemd
import unitcheck
from data import Settings
from files import Files
from host import TRIAL, Stop
from wanted import Wanted

SCRIPT = "/usr/lib/serf/install-archive"


class Handler(NamedTuple):
    """Handler is an event handler that runs the install script."""

    wrapper: str  # the text before the script, such as sudo
    path: str  # of the script's settings


def handlers(settings: Settings) -> list[Handler]:
    return [Handler(wrapper, f"/etc/serf/apps/{service}.conf") for wrapper, service
            in re.findall(rf'([^"]*){SCRIPT} +(\w[\w.-]*)', json.dumps(settings))]


def unit_of(content: bytes) -> str | None:
    """Returns the whole name of the unit in the script's settings."""
    match = re.search(r"""(?m)^\s*(?:export +)?UNIT[ \t]*=[ \t]*["']?(\w[\w:.@\\-]*)""",
                      content.decode("utf-8-sig", errors="replace"))
    if not match:
        return None
    has_type = re.search(r"\.(service|socket|target|timer|path|mount|slice)$", match[1])
    return match[1] if has_type else match[1] + ".service"


def require_valid(handler: Handler, files: Files, user: str) -> None:
    """user is that of the agent."""
    if not files.content(handler.path):
        raise Stop(f"The install-archive handler needs {handler.path}. Add it to serf_files.")
    if user != "root" and not re.search("sudo|doas", handler.wrapper):
        raise Stop("install-archive needs root. Use sudo, or a drop-in with User=root.")
    if handler.path in files.wanted:
        # The script also accepts a file of the user that runs it, as with sudo -u.
        if re.search(r"\b(runuser|setpriv|su)\b|\s(-\w*u|--user)", handler.wrapper):
            os.chown(TRIAL + handler.path, 0, 0)
        result = host.run(TRIAL + SCRIPT, "--check", TRIAL + handler.path, check=False)
        if result.returncode != 0:
            raise Stop("Correct serf_files: " + result.stderr)

    # A host may get its first unit later, with the application, but must not lose one that works.
    old, new = unit_of(host.read(handler.path)), unit_of(files.content(handler.path))
    if old and new and systemd.status(old).load == "loaded" and not unitcheck.find(new, files):
        raise Stop(f"UNIT in {handler.path} is {new}, which would be missing on the host. Fix "
                   "UNIT, install the unit, or add its file to serf_files.")


def warnings(wanted: Wanted) -> Iterator[str]:
    for path in sorted({handler.path for handler in handlers(wanted.settings)}):
        unit = unit_of(host.read(path))
        if unit and systemd.status(unit).load != "loaded":
            yield f"Releases will fail on this host until {unit} (UNIT in {path}) is installed."
