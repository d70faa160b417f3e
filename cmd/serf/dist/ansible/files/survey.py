"""Describes the host as it is, with its key. It runs also on the hosts outside --limit."""
from __future__ import annotations

import contextlib
import glob
import json
import os
from pathlib import Path
from typing import Iterator, NamedTuple

import agent
import host
import state
from data import Facts, Problem


class Address(NamedTuple):
    link: str  # the name of the interface
    ip: str
    prefix_length: int


def main() -> Facts | Problem:
    problem = other_setup()
    if problem:
        return Problem(problem)
    stored = state.load()
    ips = [address.ip for address in addresses()]
    facts = Facts(identity=host.digest(repr([os.uname().nodename, ips])), addresses=ips,
                  key=primary_key(), key_file=host.read(host.KEY).decode().strip(),
                  known_keys=stored.keys, unfinished=stored.before is not None,
                  has_new_key_file=has_new_key_file())
    facts.revoked_keys = stored.of_lock_outs("keys", facts.key)
    facts.locked_out = stored.of_lock_outs("members", facts.key)
    if agent.is_running():
        try:
            running = agent.Agent()
        except host.Stop as error:
            raise host.Stop("The agent is not responding. Stop it with sudo systemctl stop serf, "
                            f"and rerun the playbook. {error}") from None
        facts.name, facts.view = running.name, running.view
        facts.alive = {name: member.address for name, member in running.alive().items()}
    return facts


def primary_key() -> str | None:
    """Returns the key with which the agent would start, or None."""
    keys = host.read_json(host.KEYRING) or host.read(host.KEY).decode().split()
    return keys[0] if keys else None


def has_new_key_file() -> bool:
    """Reports whether the key file is valid, but has a key that the agent has never had."""
    keyring = host.read_json(host.KEYRING)
    is_installed = host.read(host.KEY).decode().strip() in keyring
    if not keyring or is_installed or not os.path.exists("/usr/bin/serf"):
        return False

    # Only the agent can tell a new key from one that a rotation has removed.
    def accepts(*flags: str) -> bool:
        return host.run("serf", "agent", "-validate", "-node=any", "-bind=127.0.0.1",
                        "-encrypt-file=" + host.KEY, *flags, check=False).returncode == 0
    return accepts() and not accepts("-keyring-file=" + host.KEYRING)


def addresses() -> list[Address]:
    """Returns the addresses of the interfaces that are up."""
    links = json.loads(host.run("ip", "-json", "address", "show", "up").stdout)
    return [Address(link["ifname"], address["local"], address["prefixlen"])
            for link in links for address in link.get("addr_info", [])]


def other_setup() -> str | None:
    """Describes a set-up that is not the playbook's, whose settings a run would lose or ignore."""
    configs = [str(path) for path in Path("/etc/serf").glob("*.json")]
    signs = ["/usr/local/bin/serf", "/etc/systemd/system/serf.service"]
    if host.unit("LoadState") == "masked":
        return "serf.service is masked. Unmask it, or remove the host from the inventory."
    if os.path.exists(host.STATE):
        further = sorted(set(configs) - {host.CONFIG})
        if further:
            return f"Move the settings in {further[0]} to serf_settings, and delete that file."
    else:
        signs += configs + [host.KEY, "/var/lib/serf/*", host.DROP_INS + "*.conf"]
    found = [path for sign in signs for path in glob.glob(sign)] + list(other_agents())
    if "-" in host.package("Version"):
        found.append("the distribution's serf package")
    if found:
        return (f"The agent was set up by other means: the host has {', '.join(found)}. The "
                "playbook does not adopt existing installations. Uninstall serf there, or remove "
                "the host from the inventory.")
    return None


def other_agents() -> Iterator[str]:
    for process in [] if agent.is_running() else glob.glob("/proc/[0-9]*"):
        with contextlib.suppress(OSError):  # The process may have exited.
            words = host.read(process + "/cmdline").split(b"\0")
            is_agent = os.path.basename(words[0]) == b"serf" and words[1:2] == [b"agent"]
            in_unit = b"/serf.service" in host.read(process + "/cgroup")
            if is_agent and not in_unit and os.path.samefile(process + "/ns/net", "/proc/1/ns/net"):
                yield "an agent with process ID " + os.path.basename(process)
