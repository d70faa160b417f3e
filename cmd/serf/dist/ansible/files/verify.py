"""Requires that what worked before the change of a host works again."""
from __future__ import annotations

import re
import time
from typing import Callable, TypeVar

import host
import sample
import state
import systemd
import units
from agent import Agent, Finding
from data import Inventory, Orders
from host import Stop
from state import Before

TIMEOUT_SECONDS = 90  # three attempts of retry_join
RELIST_SECONDS = 15  # until the load balancers list a server again
RELOAD_SECONDS = 25  # until a new serf render has waited twice for the load balancer's processes

Result = TypeVar("Result")


def observe(running: Agent | None, listed_units: list[str]) -> Before:
    """Returns what works before a change. running is None if there is no agent."""
    active = [name for name in listed_units if systemd.status(name).is_running]
    if not running:
        return Before(units=active)
    findings = running.findings()
    return Before(joined=len(running.alive()) > 1, serving=sorted(running.serving()), units=active,
                  faults=[f.id for f in faults(findings)], lost_lists=lost_lists(findings),
                  lists=[f.file for f in findings if f.code == "list-current"])


def lost_lists(findings: list[Finding]) -> int:
    """Returns the number of serf-render@ units that do not report to the agent.

    A restarted agent knows nothing of a serf render that its new token or address locks out, so the
    only sign is that a finding is missing.
    """
    active = host.run("systemctl", "list-units", "--state=active,activating", "serf-render@*")
    reports = [f for f in findings if f.code == "list-current" or is_stale(f)]
    return max(0, active.stdout.count("serf-render@") - len(reports))


def is_stale(finding: Finding) -> bool:
    return finding.code in ("list-stale", "list-rejected")


def faults(findings: list[Finding]) -> list[Finding]:
    return [f for f in findings if f.result == "fail" or is_stale(f)]


def is_rejected_list(finding: Finding, arguments: str) -> bool:
    """Reports whether the serf render with these arguments cannot write or load its file.

    A list that waits for the first server of a new site is stale too, but not rejected.
    """
    return finding.code == "list-rejected" and finding.file in arguments


def is_new_fault(finding: Finding, before: Before, new_lists: str) -> bool:
    """All lists share one ID, so a stale list is compared by its file."""
    if is_stale(finding):
        if finding.file in before.lists:
            return True
        if finding.file in new_lists:
            return False  # It waits for its first server, as on a new load balancer.
    return before.faults is not None and finding.id not in before.faults


def eventually(test: Callable[[Agent], Result]) -> Result:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        try:
            return test(Agent())
        except Stop:
            time.sleep(2)
    return test(Agent())


def require_members(running: Agent, names: list[str]) -> None:
    missing = sorted(set(names) - set(running.alive()))
    if missing:
        raise Stop("The hosts do not form one cluster: this agent does not list "
                   f"{', '.join(missing)} as alive. Run sudo serf doctor on the host.")


def main(inventory: Inventory, orders: Orders) -> None:
    stored = state.load()
    before = stored.before or Before()
    settings = filter(None, map(units.render_settings, stored.unverified_units))
    new_lists = b"\n".join(map(host.read, settings)).decode(errors="replace")

    def works(running: Agent) -> None:
        require_members(running, orders.peers)
        if before.joined and len(running.alive()) <= 1:
            raise Stop("The agent has not rejoined its cluster. Run sudo serf doctor on the host.")
        tags = running.tags()
        for service in set(before.serving) - running.serving():
            if "port_" + service in tags and "drain_" + service not in tags:
                raise Stop(f"The service {service} worked before the change, but its check says "
                           f"'{running.checks.get(service)}'. Fix the inventory, or fix or "
                           "drain the service.")
        # A new unit stops each unit that it names in Conflicts=.
        for name in before.units:
            if name in stored.units and not systemd.status(name).is_running:
                raise Stop(f"{name} was running before the change, but has stopped. See systemctl "
                           f"status {name} on the host. Start it, or remove it from serf_units.")

    def has_no_new_fault(running: Agent) -> list[Finding]:
        units.require_steady(stored.unverified_units)
        works(running)
        findings = running.findings()
        for finding in faults(findings):
            # A new load balancer has no earlier findings to compare with.
            if is_rejected_list(finding, new_lists):
                raise Stop("The load balancer did not load its new list. If it is not running, "
                           "start it. Otherwise fix the template, its certificates or the "
                           "arguments. The reason is in the load balancer's log; for nginx, see "
                           "journalctl -u nginx on the host. " + finding.describe())
            if is_new_fault(finding, before, new_lists):
                raise Stop("Since the change, serf doctor reports " + finding.describe())
        if lost_lists(findings) > before.lost_lists:
            raise Stop("A serf-render@ unit can no longer reach the agent. If rpc_addr or the "
                       "token has changed, give that unit the new value, and restart it.")
        return findings

    eventually(works)
    if orders.prune:
        prune_again(Agent(), orders.prune)
    # A changed check takes a service down only after three failures.
    for_checks = max(RELIST_SECONDS, 4 * check_interval_seconds()) if before.serving else 0
    time.sleep(max(for_checks, RELOAD_SECONDS if new_lists else 0))
    for finding in eventually(has_no_new_fault):
        if finding.code == "list-stale":  # nginx has not seen its text yet.
            for name in filter(units.render_settings, stored.unverified_units):
                sample.require_accepted(name, finding.file)
    with state.edit() as stored:
        stored.before, stored.unverified_units = None, []


def prune_again(running: Agent, names: list[str]) -> None:
    """A load balancer that missed a lock-out may keep the excluded servers until a prune."""
    members = {member["name"] for member in running.ask("members")["members"]}
    for name in names:
        if name not in members:  # Otherwise a new host has taken the name.
            running.run("force-leave", "-prune", "--", name)


def check_interval_seconds() -> float:
    seconds = {"ms": 0.001, "s": 1, "m": 60, "h": 3600}
    text = str(host.read_json(host.CONFIG).get("check_interval"))
    return sum(float(n) * seconds[unit] for n, unit in re.findall(r"([\d.]+)(ms|s|m|h)", text))
