"""Compares the hosts with each other, and chooses the key and the order. Runs on the controller."""
import base64
import collections
import json
import os

from host import Stop, digest


def main(listed, plans, surveys):
    """plans has name, output and error of each host in the run, and surveys has the other hosts."""
    run = {name: json.loads(output) if output else {"problem": error or "Python has failed."}
           for name, output, error in plans}
    hosts = {**run, **{name: json.loads(output) for name, output in surveys if output}}
    silent = [name for name in listed if name not in hosts]
    problems = group(hosts, lambda h: h.get("problem"))
    if problems:
        raise Stop(*(f"{', '.join(names)}: {text}" for text, names in problems.items()))

    for names in group(hosts, lambda h: h["identity"]).values():
        if len(names) > 1:
            raise Stop(f"{', '.join(names)} lead to the same host. Give each its own ansible_host.")

    key = find_key(hosts) or create_key(hosts, silent)
    require_unique_names(run, hosts)
    if not silent:
        require_seeds(run, hosts)
    elif any(h["key"] != key for h in run.values()):
        require_witness(key, hosts, silent)
    for h in run.values():
        if h["key"] not in (None, key):
            h["changes"].append("replace the key, because the host has missed a rotation")
        elif h["key_file"] != key or digest(key) not in h["known_keys"]:
            h["changes"].append("write the key file")

    # If a change has broken one host, a repeated run must fail there before it breaks the next.
    changing = sorted((name for name in run if run[name]["changes"]),
                      key=lambda name: (not run[name]["unfinished"], is_joined(run[name])))
    members = [final_name(h) for name, h in hosts.items() if name in run or is_joined(h)]
    return {
        "changes": {name: h["changes"] for name, h in run.items()},
        "order": {"together": [name for name in changing if not is_running(run[name])],
                  "serial": [name for name in changing if is_running(run[name])]},
        "orders": {name: {"key": key, "old_key": h["key"], "package": h["package"],
                          "peers": peers(h, hosts), "members": members, "silent": silent}
                   for name, h in run.items()},
    }


def group(hosts, value):
    """Returns the names of the hosts by their value, and omits hosts without a value."""
    groups = collections.defaultdict(list)
    for name, h in hosts.items():
        if value(h):
            groups[value(h)].append(name)
    return groups


def is_running(h):
    return h["name"] is not None


def is_joined(h):
    return len(h["alive"]) > 1


def final_name(h):
    return h.get("new_name") or h["name"]


def find_key(hosts):
    """Returns the key of the cluster, or None if no host has a key."""
    owners = group(hosts, lambda h: h["key"])
    if len(owners) <= 1:
        return next(iter(owners), None)
    # A majority proves nothing: most hosts may have been stopped while a leaked key was replaced.
    # A key is outdated only if a host had that key in an earlier run, and now has another one.
    outdated = {known for h in hosts.values() if h["key"]
                for known in h["known_keys"] if known != digest(h["key"])}
    latest = {key for key in owners if digest(key) not in outdated}
    in_use = {h["key"] for h in hosts.values() if is_joined(h)}
    if len(latest) == 1 and in_use <= latest:
        return latest.pop()
    raise Stop("Cannot tell which key is right. These groups of hosts have different keys: "
               + "; ".join(", ".join(names) for names in owners.values())
               + ". Finish the rotation, or list only one cluster. If a host has a wrong key, stop "
               "its agent, and delete /var/lib/serf/keyring.json and /etc/serf/gossip.key there.")


def require_witness(key, hosts, silent):
    """An agent that is stopped or cut off may have missed a rotation."""
    if not any(h["key"] == key and h["view"] == "joined" for h in hosts.values()):
        raise Stop("Cannot tell which key is right: no agent that has joined the cluster responds, "
                   f"and {', '.join(silent)} may have a later key. Make one of these hosts "
                   "reachable, or remove them from the inventory if they are gone for good.")


def create_key(hosts, silent):
    if silent:
        raise Stop(f"No key was found, but {', '.join(silent)} cannot be inspected, and may have "
                   "one. A new cluster gets its key only if all hosts of the inventory respond.")
    used = [name for name, h in hosts.items() if is_running(h) or h["known_keys"]]
    if used:
        raise Stop(f"No key was found, but the cluster is not new: {', '.join(used)} had a key. "
                   "Restore /etc/serf/gossip.key on one host.")
    return base64.b64encode(os.urandom(32)).decode()


def require_unique_names(run, hosts):
    """Of two agents with one name, one exits, and that can be the agent that was there first."""
    remedy = "Change the host name, or node_name in serf_settings."
    for member, names in group(hosts, final_name).items():
        if len(names) > 1:
            raise Stop(f"{', '.join(names)} would have the same name, '{member}'. {remedy}")
    alive = {member: address for h in hosts.values() for member, address in h["alive"].items()}
    for name, h in run.items():
        address = alive.get(h["new_name"])
        if h["new_name"] != h["name"] and address and address not in h["addresses"]:
            raise Stop(f"{name}: The member at {address} has the name '{h['new_name']}'. {remedy}")


def require_seeds(run, hosts):
    """An unknown seed is a typo, or belongs to a cluster whose key the playbook cannot read."""
    alive = {address for h in hosts.values() for address in h["alive"].values()}
    known = alive.union(*(h["addresses"] for h in hosts.values()))
    started = alive.union(*(h["addresses"] for h in run.values()))
    for name, h in run.items():
        unknown = [seed for seed in h["seeds"] if seed not in known]
        if unknown:
            raise Stop(f"{name}: {unknown[0]} in serf_seeds is not the address of a host in the "
                       "inventory. Correct it, or list all hosts of the cluster.")
        can_join = started & set(h["seeds"]) and started - set(h["addresses"])
        if not is_running(h) and not can_join:
            raise Stop(f"{name} would have no agent to join. Include a seed in the run, and "
                       "at least two hosts.")


def peers(h, hosts):
    """Returns the members that a host must list after its change."""
    sound = [other for other in hosts.values() if is_joined(other) and not other["unfinished"]]
    # If the cluster is split, the change that ends the split may be due on a later host.
    view = h["alive"] if h in sound else max((o["alive"] for o in sound), key=len, default={})
    return [o["name"] for o in sound if o["name"] in view and o["name"] == final_name(o)]
