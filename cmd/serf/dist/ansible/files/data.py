"""The data that passes between the steps. Ansible carries it as JSON objects with these fields."""
from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Dict

# The agent defines its settings, and the playbook passes on those that it does not know.
Settings = Dict[str, Any]
Tags = Dict[str, str]


@dataclass
class Inventory:
    """Inventory is what Ansible has read for one host. Nothing in it has been checked."""

    variables: dict[str, Any]  # all that begin with serf_
    packages: list[str]  # the files that match serf_package
    sources: str | None  # for each src in serf_files, a line with ":" and base64 or "missing"


@dataclass
class Problem:
    """Problem is the result for a host that must stop the run, even from outside --limit."""

    problem: str


@dataclass
class Facts:
    """Facts describes a host as it is. It is the result of the step survey."""

    identity: str  # equal if two names of the inventory lead to one host
    addresses: list[str]
    key: str | None  # with which the agent would start
    key_file: str  # the key in gossip.key, which a rotation does not change
    known_keys: list[str]  # digests of the keys that the cluster had in earlier runs
    unfinished: bool  # an earlier run has begun a change, but has not verified it
    has_new_key_file: bool = False  # the agent would reject key_file, because it never had that key
    revoked_keys: list[str] = field(default_factory=list)  # digests; lock-outs replaced these keys
    locked_out: list[str] = field(default_factory=list)  # the members that these lock-outs named
    name: str | None = None  # of the running agent
    view: str | None = None  # the state of its view, such as "joined"
    alive: dict[str, str] = field(default_factory=dict)  # the IP addresses of the members, by name

    @property
    def is_running(self) -> bool:
        return self.name is not None

    @property
    def is_joined(self) -> bool:
        return len(self.alive) > 1


@dataclass
class Proposal:
    """Proposal says what a run would change on a host. It is the result of the step plan."""

    facts: Facts
    changes: list[str]  # as the operator reads them
    new_name: str  # of the agent after the change
    seeds: list[str]
    package: str | None  # a digest of the package to install


@dataclass
class Orders:
    """Orders is the input of the steps after decide on one host."""

    key: str
    old_key: str | None  # at the inspection
    package: str | None  # a digest of the package to install
    peers: list[str]  # the members that the agent must list after its change
    members: list[str]  # the members that the agent must list at the end of the run
    silent: list[str]  # the hosts outside --limit that could not be inspected
    next_key: str | None = None  # replaces key in a lock-out
    locked_out: list[str] = field(default_factory=list)  # the members that must not get next_key
    maybe_removed: list[str] = field(default_factory=list)  # those of them that need not be members
    missed_lock_out: bool = False  # the host has a key that a lock-out has replaced
    prune: list[str] = field(default_factory=list)  # the members that were locked out meanwhile


@dataclass
class Order:
    """Order has the hosts that change."""

    together: list[str]  # first, because they have no running agent
    serial: list[str]
    locks_out: bool = False  # afterwards, on all hosts


@dataclass
class Decision:
    """Decision is the result of the step decide. The keys of its mappings are the run's hosts."""

    changes: dict[str, list[str]]
    order: Order
    orders: dict[str, Orders]
