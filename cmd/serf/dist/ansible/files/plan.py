"""Compares the host with its variables, and tests them. It changes nothing."""
import glob
import ipaddress
import json
import os
import re

import agent
import host
import survey
import trial
from host import Stop
from wanted import Wanted


class Plan:
    """Plan is the difference between the host and its variables, except for package and key."""

    def __init__(self, inventory):
        state = host.state()
        self.wanted = wanted = Wanted(**inventory)
        self.write = [path for path, file in wanted.files.items() if not is_current(path, file)]
        kept = set(map(os.path.realpath, wanted.files))  # /lib/x and /usr/lib/x are one file
        self.delete = [path for path in state["files"] if os.path.realpath(path) not in kept]

        tags = agent.Agent().tags() if agent.is_running() else host.read_json(host.TAGS)
        self.set_tags = {name: value for name, value in wanted.tags.items()
                         if tags.get(name) != value or name not in state["tags"]}
        self.delete_tags = [name for name in state["tags"] if name not in wanted.tags]
        self.tags = {n: v for n, v in {**tags, **wanted.tags}.items() if n not in self.delete_tags}

        paths = sorted({*glob.glob(host.DROP_INS + "*"), *wanted.files} - set(self.delete))
        self.drop_ins = "\n".join(self.content(path).decode(errors="replace") for path in paths
                                  if path.startswith(host.DROP_INS) and path.endswith(".conf"))
        inputs = [path for path in sorted(wanted.files) if self.is_read_at_start(path)]
        self.started = host.digest(b"\0".join(map(self.content, inputs)))
        self.restart = self.started != state["started"] or bool(set(inputs) & set(self.write))

    def content(self, path):
        return self.wanted.files[path].content if path in self.wanted.files else host.read(path)

    def account(self, field):
        """Returns the User or the Group of the unit after the change."""
        values = re.findall(rf"(?m)^\s*{field}[ \t]*=[ \t]*(\S*)", self.drop_ins)
        return (values[-1] or "root") if values else "_serf"

    def is_read_at_start(self, path):
        named = [v for name, v in self.wanted.settings.items() if name != "allowed_signers_file"]
        is_for_unit = path.startswith(host.DROP_INS) or path in self.drop_ins
        return path == host.CONFIG or path in named or is_for_unit


def is_current(path, file):
    if not os.path.isfile(path):
        return False
    stat = os.stat(path)
    return file == (host.read(path), stat.st_uid, stat.st_gid, stat.st_mode & 0o7777)


def main(inventory, diff):
    facts = survey.main()
    if "problem" in facts:
        return facts
    plan = Plan(inventory)
    own = addresses_in_network(plan.wanted)
    version, settings = trial.run(plan)
    current = current_settings()
    require_services(plan, current, settings)

    changes = [describe_package(version)] if version else []
    changes += ["write " + path for path in plan.write]
    if diff:
        changes += [f"setting {name}: {current.get(name)!r} -> {value!r}"
                    for name, value in settings.items()
                    if value != current.get(name) and (current or name in plan.wanted.settings)]
    changes += ["delete " + path for path in plan.delete]
    changes += [f"set the tag {name}={value}" for name, value in plan.set_tags.items()]
    changes += ["delete the tag " + name for name in plan.delete_tags]
    if not facts["name"]:
        changes.append("start the agent")
    elif version or plan.restart:
        changes.append("restart the agent")
    elif host.unit("UnitFileState") != "enabled":
        changes.append("enable the agent")
    if facts["unfinished"]:
        changes.append("finish and verify the change of an earlier run")
    if current.get("allowed_signers_file"):
        changes += describe_signers(host.read(current["allowed_signers_file"]),
                                    plan.content(settings["allowed_signers_file"]))
    # A running agent takes a new host name only at its next start.
    starts = version or plan.restart or not facts["name"]
    return {**facts, "changes": changes,
            "new_name": settings["node_name"] if starts else facts["name"],
            "addresses": own + re.findall(r"^[\d.]+(?=:|$)", settings["advertise"]),  # behind NAT
            "seeds": plan.wanted.seeds,
            "package": version and host.digest(host.read(host.PACKAGE))}


def describe_package(version):
    installed = host.package("Version")
    if not installed:
        return "install serf " + version
    order = host.run("dpkg", "--compare-versions", version, "lt", installed, check=False)
    return f"{'DOWNGRADE' if order.returncode == 0 else 'upgrade'} serf {installed} to {version}"


def describe_signers(*contents):
    old, new = (set(re.findall(rb"(?m)^[ \t]*([^#\s].*\S)", content)) for content in contents)
    if old - new:
        yield ("NOTE: a signer is removed or changed. If it has signed the wanted version, "
               "release that version again. Otherwise a broken release is not reverted.")
    if new - old:
        yield "NOTE: a signer is added. If it was revoked on the host, remove it from serf_files."


def current_settings():
    """Returns the settings in the host's files as the agent prints them, without secrets."""
    if not (os.path.exists(host.CONFIG) and os.path.exists("/usr/bin/serf")):
        return {}
    result = host.run("serf", "agent", "-print-config", "-config-file=" + host.DEFAULTS,
                      "-config-file=" + host.CONFIG, check=False)
    return json.loads(result.stdout) if result.returncode == 0 else {}


def require_services(plan, current, settings):
    """Rejects the removal of only the tag or only the check of a service, where that does harm."""
    def checked(config):
        return {check.partition("=")[0] for check in config.get("checks", [])}
    for service in checked(settings):
        # After a typo such as http_port, one server after another would leave the load balancers.
        if "port_" + service in plan.delete_tags:
            raise Stop(f"port_{service} has left serf_tags, but its check stays. Restore the tag. "
                       "To stop announcing the service, also remove the check from serf_settings.")
    for service in checked(current) - checked(settings):
        if "port_" + service not in plan.tags:
            continue
        if "drain_" + service in plan.tags:
            raise Stop(f"Removing the check of {service} would end its drain. Keep the check in "
                       f"serf_settings, or first delete the tag drain_{service}.")
        if service in (host.state()["before"] or {}).get("serving", []):
            continue  # The operator takes back a wrong check, which has failed the previous run.
        if not agent.is_running() or service not in agent.Agent().serving():
            raise Stop(f"{service} may be down, and would get requests without its check. Keep the "
                       f"check in serf_settings, or also remove the tag port_{service}.")


def addresses_in_network(wanted):
    """Returns the host's addresses in serf_network, from which it must reach the seeds."""
    network = wanted.network
    found = [(link, a) for link, a in survey.addresses()
             if ipaddress.ip_address(a["local"]) in network]
    # Like the agent, prefer addresses that do not float between hosts.
    fixed = [(link, a) for link, a in found
             if link != "lo" and a["prefixlen"] < network.max_prefixlen]
    links = sorted({link for link, _ in fixed or found})
    if not links:
        raise Stop(f"The host has no address in serf_network {network}.")
    if len(links) > 1:
        raise Stop(f"serf_network {network} matches several interfaces: {', '.join(links)}. "
                   "Name a smaller network.")
    own = [address["local"] for _, address in fixed or found]
    for seed in wanted.seeds:
        routes = host.run("ip", "-json", "route", "get", seed, check=False).stdout or "[]"
        if not any(route.get("prefsrc") in own for route in json.loads(routes)):
            raise Stop(f"serf_network {network} is on {links[0]}, which does not lead to the seed "
                       f"{seed}. Correct serf_network or serf_seeds.")
    return own
