"""Compares the hosts with each other, and chooses the key and the order. Runs on the controller."""
from __future__ import annotations

import base64
import json
import os
from typing import Dict

import lockout
from data import Decision, Facts, Order, Orders, Proposal
from host import Stop, digest

# The keys of both are the names of hosts in the inventory.
Hosts = Dict[str, Facts]
Run = Dict[str, Proposal]


def main(listed: list[str], plans: list[tuple[str, str, str]],
         surveys: list[tuple[str, str | None]], lock_out: str | None = None) -> Decision:
    """plans has name, output and error of each host in the run, and surveys has the other hosts."""
    inside = {name: json.loads(output) if output else {"problem": error or "Python failed."}
              for name, output, error in plans}
    outside = {name: json.loads(output) for name, output in surveys if output}
    problems = group({name: h.get("problem") for name, h in {**inside, **outside}.items()})
    if problems:
        raise Stop(*(f"{', '.join(names)}: {text}" for text, names in problems.items()))
    run = {name: Proposal(Facts(**h.pop("facts")), **h) for name, h in inside.items()}
    others = {name: Facts(**h) for name, h in outside.items()}
    decision = decide(listed, run, others)
    if lock_out is not None:
        lockout.order(decision, lock_out, generate_key(), listed, run, others)
    return decision


def decide(listed: list[str], run: Run, others: Hosts) -> Decision:
    """listed is the whole inventory, and others has the hosts outside --limit that respond."""
    hosts = {**{name: proposal.facts for name, proposal in run.items()}, **others}
    silent = [name for name in listed if name not in hosts]
    for names in group({name: h.identity for name, h in hosts.items()}).values():
        if len(names) > 1:
            raise Stop(f"{', '.join(names)} point to the same host. Give each its own "
                       "ansible_host.")

    late = lockout.late_hosts(hosts)
    hosts.update({name: lockout.without_view(hosts[name]) for name in late})
    key = find_key({n: h for n, h in hosts.items() if n not in late}) or create_key(hosts, silent)
    require_no_new_key_file(run, key)
    final_names = {name: run[name].new_name if name in run else h.name for name, h in hosts.items()}
    require_unique_names(run, hosts, final_names)
    if not silent:
        require_seeds(run, hosts)
    elif any(hosts[name].key != key for name in run):
        require_witness(key, hosts, silent)

    changes = {name: run[name].changes + describe_key(hosts[name], key, name in late)
               for name in run}
    members = [member for name, member in final_names.items()
               if member and (name in run or hosts[name].is_joined)]
    orders = {name: Orders(key=key, old_key=hosts[name].key, package=run[name].package,
                           peers=peers(name, hosts, final_names), members=members, silent=silent)
              for name in run}
    excluded = {member for h in hosts.values() for member in h.locked_out} - {*listed, *members}
    for name in run:
        orders[name].missed_lock_out = name in late
        if hosts[name].known_keys and hosts[name].key != key:  # Its key may have been deleted.
            orders[name].prune = sorted(excluded)
    return Decision(changes, order({name: hosts[name] for name in run if changes[name]}), orders)


def group(values: dict[str, str | None]) -> dict[str, list[str]]:
    """Returns the names of the hosts by their value, and omits hosts without a value."""
    groups: dict[str, list[str]] = {}
    for name, value in values.items():
        if value:
            groups.setdefault(value, []).append(name)
    return groups


def order(changing: Hosts) -> Order:
    # If a change has broken one host, a repeated run must fail there before it breaks the next.
    names = sorted(changing, key=lambda n: (not changing[n].unfinished, changing[n].is_joined))
    return Order(together=[name for name in names if not changing[name].is_running],
                 serial=[name for name in names if changing[name].is_running])


def find_key(hosts: Hosts) -> str | None:
    """Returns the key of the cluster, or None if no host has a key."""
    owners = group({name: h.key for name, h in hosts.items()})
    if len(owners) <= 1:
        return next(iter(owners), None)
    # A majority proves nothing: most hosts may have been stopped while a leaked key was replaced.
    # A key is outdated only if a host had that key in an earlier run, and now has another one.
    outdated = {known for h in hosts.values() if h.key
                for known in h.known_keys if known != digest(h.key)}
    latest = {key for key in owners if digest(key) not in outdated}
    in_use = {h.key for h in hosts.values() if h.is_joined}
    if len(latest) == 1 and in_use <= latest:
        return latest.pop()
    raise Stop("Cannot tell which key is right. These groups of hosts have different keys: "
               + "; ".join(", ".join(names) for names in owners.values())
               + ". Finish the rotation, or list only one cluster. If a host has a wrong key, stop "
               "its agent, and delete /var/lib/serf/keyring.json and /etc/serf/gossip.key there.")


def require_witness(key: str, hosts: Hosts, silent: list[str]) -> None:
    """An agent that is stopped or cut off may have missed a rotation."""
    if not any(h.key == key and h.view == "joined" for h in hosts.values()):
        raise Stop("Cannot tell which key is right: no agent that has joined the cluster responds, "
                   f"and {', '.join(silent)} may have a newer key. Make one of these hosts "
                   "reachable, or remove them from the inventory if they are gone for good.")


def require_no_new_key_file(run: Run, key: str) -> None:
    """After a leak, the run would otherwise overwrite the new key file with the leaked key."""
    names = [name for name, proposal in run.items()
             if proposal.facts.has_new_key_file and proposal.facts.key_file != key]
    if names:
        raise Stop(f"{', '.join(names)}: /etc/serf/gossip.key has a new key that the cluster "
                   "does not use. To replace the cluster's key, stop all agents, give all hosts "
                   "that file, and delete their /var/lib/serf/keyring.json. To keep the cluster's "
                   "key, delete the new file.")


def create_key(hosts: Hosts, silent: list[str]) -> str:
    if silent:
        raise Stop(f"No key was found, but {', '.join(silent)} cannot be inspected and may have "
                   "one. A key for a new cluster is generated only if all inventory hosts respond.")
    used = [name for name, h in hosts.items() if h.is_running or h.known_keys]
    if used:
        raise Stop(f"No key was found, but the cluster is not new: {', '.join(used)} had a key. "
                   "Restore /etc/serf/gossip.key on one host.")
    return generate_key()


def generate_key() -> str:
    return base64.b64encode(os.urandom(32)).decode()


def describe_key(h: Facts, key: str, is_late: bool) -> list[str]:
    if is_late:
        return ["replace the key and delete the snapshot and the values, because the host missed "
                "a lock-out"]
    if h.key not in (None, key):
        return ["replace the key, because the host missed a rotation"]
    if h.key_file != key or digest(key) not in h.known_keys:
        return ["write the key file"]
    return []


def require_unique_names(run: Run, hosts: Hosts, final_names: dict[str, str | None]) -> None:
    """Of two agents with one name, one exits, and that can be the agent that was there first."""
    remedy = "Change the host name, or node_name in serf_settings."
    for member, names in group(final_names).items():
        if len(names) > 1:
            raise Stop(f"{', '.join(names)} would have the same name, '{member}'. {remedy}")
    alive = {member: address for h in hosts.values() for member, address in h.alive.items()}
    for name, proposal in run.items():
        member, h = proposal.new_name, proposal.facts
        address = alive.get(member)
        if member != h.name and address and address not in h.addresses:
            raise Stop(f"{name}: The member at {address} is already named '{member}'. {remedy}")


def require_seeds(run: Run, hosts: Hosts) -> None:
    """An unknown seed is a typo, or belongs to a cluster whose key the playbook cannot read."""
    alive = {address for h in hosts.values() for address in h.alive.values()}
    known = alive.union(*(h.addresses for h in hosts.values()))
    started = alive.union(*(hosts[name].addresses for name in run))
    for name, proposal in run.items():
        unknown = [seed for seed in proposal.seeds if seed not in known]
        if unknown:
            raise Stop(f"{name}: {unknown[0]} in serf_seeds is not the address of a host in the "
                       "inventory. Fix it, or list all hosts in the cluster.")
        can_join = started & set(proposal.seeds) and started - set(proposal.facts.addresses)
        if not proposal.facts.is_running and not can_join:
            raise Stop(f"{name} would have no agent to join. Include a seed and "
                       "at least two hosts in the run.")


def peers(name: str, hosts: Hosts, final_names: dict[str, str | None]) -> list[str]:
    """Returns the members that a host must list after its change."""
    sound = {other: h for other, h in hosts.items() if h.is_joined and not h.unfinished}
    if not sound:
        return []
    # If the cluster is split, the change that ends the split may be due on a later host.
    view = sound.get(name, max(sound.values(), key=lambda h: len(h.alive))).alive
    return [h.name for other, h in sound.items()
            if h.name and h.name in view and h.name == final_names[other]]
