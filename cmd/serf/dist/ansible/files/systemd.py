"""What systemd knows about a unit."""
from __future__ import annotations

from dataclasses import dataclass

import host

# The folders of unit files, in the order in which systemd searches them.
FOLDERS = ("/etc/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system",
           "/lib/systemd/system")


@dataclass
class Status:
    """Status is the state of a unit. The defaults describe a unit that the host lacks."""

    name: str = ""  # which differs from the requested name if that is an alias
    path: str = ""  # of the unit's file
    load: str = "not-found"
    active: str = "inactive"
    detail: str = "dead"  # such as auto-restart
    invocation: str = ""  # which changes with each start
    restarts: int = 0  # by systemd, after a crash
    is_enabled: bool = False
    is_skipped: bool = False  # a condition in the unit has prevented its last start
    is_finished: bool = False  # it is meant to exit, and has not failed
    triggers: str = ""  # the service of a socket, unless each connection gets its own

    @property
    def is_stopped(self) -> bool:
        return self.active in ("inactive", "failed", "deactivating")

    @property
    def is_running(self) -> bool:
        return self.active in ("active", "reloading")

    @property
    def has_crashed(self) -> bool:
        return self.active == "failed" or self.detail.startswith("auto-restart")


def status(name: str) -> Status:
    return parse_status(host.run("systemctl", "show", "--", name, check=False).stdout)


def parse_status(output: str) -> Status:
    values = dict(line.partition("=")[::2] for line in output.splitlines())
    if "LoadState" not in values:
        return Status()
    was_tested = values.get("ConditionTimestampMonotonic", "0") != "0"
    return Status(name=values["Id"], path=values.get("FragmentPath", ""), load=values["LoadState"],
                  active=values["ActiveState"], detail=values["SubState"],
                  invocation=values.get("InvocationID", ""),
                  restarts=int(values.get("NRestarts", "0")),
                  triggers=values.get("Triggers", "") if values.get("Accept") == "no" else "",
                  is_enabled=values.get("UnitFileState") == "enabled",
                  is_skipped=was_tested and values.get("ConditionResult") == "no",
                  is_finished=values.get("Type") == "oneshot" and values.get("Result") == "success")


def file_names(name: str) -> list[str]:
    """Returns the names that the file of a unit can have: its own, and that of its template."""
    prefix, at, rest = name.partition("@")
    return [name, f"{prefix}@.{rest.rpartition('.')[2]}"] if at else [name]
