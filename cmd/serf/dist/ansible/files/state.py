"""What the playbook remembers on a host. Later versions read it, so a new field needs a default."""
from __future__ import annotations

import contextlib
import json
from dataclasses import asdict, dataclass, field, fields
from typing import Any, Iterator

import host


@dataclass
class Before:
    """Before is what worked before a change. The defaults describe a host without an agent."""

    joined: bool = False
    serving: list[str] = field(default_factory=list)  # services
    faults: list[str] | None = None  # the IDs of doctor's findings, if they are known
    lost_lists: int = 0
    units: list[str] = field(default_factory=list)  # those of serf_units that ran
    lists: list[str] = field(default_factory=list)  # the files that serf render kept current


@dataclass
class State:
    tags: list[str] = field(default_factory=list)  # the names of those that the playbook has set
    files: list[str] = field(default_factory=list)  # those of serf_files that it has created
    keys: list[str] = field(default_factory=list)  # digests of the cluster's keys in earlier runs
    # For the digest of the new key of each lock-out, the digests of the earlier "keys" and the
    # names of the excluded "members". An entry counts only once the host has had its new key.
    lock_outs: dict[str, dict[str, list[str]]] = field(default_factory=dict)
    rpc: dict[str, str] = field(default_factory=dict)  # the variables that last reached the agent
    started: str | None = None  # a digest of the files with which it has started the agent
    before: Before | None = None  # until a change has been verified
    # The units of serf_units that have had their one start, each with a digest of its files.
    units: dict[str, str] = field(default_factory=dict)
    enabled_units: list[str] = field(default_factory=list)  # also those that have left serf_units
    unverified_units: list[str] = field(default_factory=list)  # started or restarted in a change

    def of_lock_outs(self, part: str, key: str | None) -> list[str]:
        """Returns the "keys" or the "members" of the completed lock-outs. key is the host's."""
        had = {*self.keys, host.digest(key or "")}
        return sorted({item for new_key, lock_out in self.lock_outs.items() if new_key in had
                       for item in lock_out[part]})


def parse(stored: dict[str, Any]) -> State:
    """Returns the state in a JSON object, without the fields that a later version has added."""
    def known(kind: type, values: dict[str, Any]) -> dict[str, Any]:
        return {f.name: values[f.name] for f in fields(kind) if f.name in values}

    values = known(State, stored)
    if values.get("before"):
        values["before"] = Before(**known(Before, values["before"]))
    return State(**values)


def load() -> State:
    return parse(host.read_json(host.STATE))


@contextlib.contextmanager
def edit() -> Iterator[State]:
    """Yields the state, and stores it unless the block fails."""
    state = load()
    yield state
    host.write(host.STATE, json.dumps(asdict(state)).encode())
