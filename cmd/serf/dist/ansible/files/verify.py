"""Requires that what worked before the change of a host works again."""
import re
import time

import agent
import host
from host import Stop

TIMEOUT_SECONDS = 90  # three attempts of retry_join
RELIST_SECONDS = 15  # until the load balancers list a server again


def observe(running):
    """Returns what works before a change. running is None if there is no agent."""
    if not running:
        return {"joined": False, "serving": [], "faults": None, "lost_lists": 0}
    findings = running.findings()
    return {"joined": len(running.alive()) > 1, "serving": sorted(running.serving()),
            "faults": [f["id"] for f in faults(findings)], "lost_lists": lost_lists(findings)}


def lost_lists(findings):
    """Returns the number of serf-render@ units that do not report to the agent.

    A restarted agent knows nothing of a serf render that its new token or address locks out, so the
    only sign is that a finding is missing.
    """
    units = host.run("systemctl", "list-units", "--state=active,activating", "serf-render@*").stdout
    reports = [f for f in findings if re.search("^serf render keeps|has been stale", f["text"])]
    return max(0, units.count("serf-render@") - len(reports))


def faults(findings):
    return [f for f in findings if f["result"] == "fail" or "has been stale" in f["text"]]


def describe(finding):
    return f"{finding['id']}: {finding['text']} (remedy: {finding.get('remedy', 'none')})"


def eventually(test):
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        try:
            return test(agent.Agent())
        except Stop:
            time.sleep(2)
    return test(agent.Agent())


def require_members(running, names):
    missing = sorted(set(names) - set(running.alive()))
    if missing:
        raise Stop(f"The hosts do not form one cluster: this agent lacks {', '.join(missing)}. "
                   "Run sudo serf doctor on the host.")


def main(inventory, orders):
    before = host.state()["before"] or observe(None)

    def works(running):
        require_members(running, orders["peers"])
        if before["joined"] and len(running.alive()) <= 1:
            raise Stop("The agent has not rejoined its cluster. Run sudo serf doctor on the host.")
        tags = running.tags()
        for service in set(before["serving"]) - running.serving():
            if "port_" + service in tags and "drain_" + service not in tags:
                raise Stop(f"The service {service} worked before the change, but its check says "
                           f"'{running.info.get('checks', {}).get(service)}'. Correct the "
                           "inventory, or repair or drain the service.")

    def has_no_new_fault(running):
        works(running)
        findings = running.findings()
        for finding in faults(findings):
            if before["faults"] is not None and finding["id"] not in before["faults"]:
                raise Stop("Since the change, serf doctor reports " + describe(finding))
        if lost_lists(findings) > before["lost_lists"]:
            raise Stop("A serf-render@ unit no longer reaches the agent. If rpc_addr or the token "
                       "has changed, give that unit the new value, and restart it.")

    eventually(works)
    if before["serving"]:
        # A changed check takes a service down only after three failures.
        time.sleep(max(RELIST_SECONDS, 4 * check_interval_seconds()))
    eventually(has_no_new_fault)
    host.remember(before=None)


def check_interval_seconds():
    units = {"ms": 0.001, "s": 1, "m": 60, "h": 3600}
    text = str(host.read_json(host.CONFIG).get("check_interval"))
    return sum(float(n) * units[unit] for n, unit in re.findall(r"([\d.]+)(ms|s|m|h)", text))
