"""Decides on a lock-out, and on the hosts that missed one. Runs on the controller."""
from __future__ import annotations

from dataclasses import replace

from data import Decision, Facts, Proposal
from host import Stop, digest


def order(decision: Decision, variable: str, key: str, listed: list[str],
          run: dict[str, Proposal], others: dict[str, Facts]) -> None:
    """Adds a lock-out with the new key to a decision.

    variable is serf_lock_out, which is empty if only the key has leaked. listed is the whole
    inventory, and others has the hosts outside --limit that respond.
    """
    names = variable.replace(",", " ").split()
    alive = {member: address for p in run.values() for member, address in p.facts.alive.items()}
    require_unlisted(names, listed, run)
    require_no_seed({name: alive[name] for name in names if name in alive}, run)
    omitted = [name for name in listed if name not in run]
    running = [name for name in omitted if name in others or name in alive]
    if running:
        raise Stop(f"A lock-out needs all hosts that are up, but --limit omits {', '.join(running)}"
                   ". Include them, or remove them from the inventory and add them to "
                   "serf_lock_out.")

    # An interrupted run may have removed a member already.
    earlier = {member for proposal in run.values() for member in proposal.facts.locked_out}
    decision.order.locks_out = True
    for name, orders in decision.orders.items():
        orders.next_key = key
        orders.locked_out = names + omitted
        orders.maybe_removed = [member for member in names if member in earlier] + omitted
        decision.changes[name].append("replace the key")
        decision.changes[name] += ["lock out " + member for member in names]
        decision.changes[name] += [f"lock out {down} until a later run finds it up"
                                   for down in omitted]


def require_unlisted(names: list[str], listed: list[str], run: dict[str, Proposal]) -> None:
    members = {name for p in run.values() for name in (p.new_name, p.facts.name)}
    trusted = [name for name in names if name in listed or name in members]
    if trusted:
        raise Stop(f"Remove {', '.join(trusted)} from the inventory. Otherwise this or the next "
                   "run would hand over the new key.")


def require_no_seed(addresses: dict[str, str], run: dict[str, Proposal]) -> None:
    """The agents would keep contacting such a seed, and the next run would reject it."""
    seeds = {seed for proposal in run.values() for seed in proposal.seeds}
    for name, address in addresses.items():
        if address in seeds:
            raise Stop(f"{address} in serf_seeds is the address of {name}. Replace it with the "
                       "address of a host that stays.")


def late_hosts(hosts: dict[str, Facts]) -> list[str]:
    """Returns the hosts whose key a lock-out has replaced on another host."""
    # If the operator has put an old key back on a host, that host's record no longer counts.
    current = [h for h in hosts.values() if h.key and digest(h.key) not in h.revoked_keys]
    revoked = {known for h in current for known in h.revoked_keys}
    return [name for name, h in hosts.items() if h.key and digest(h.key) in revoked]


def without_view(late: Facts) -> Facts:
    """A late host may have rejoined the excluded host, so its members say nothing."""
    return replace(late, alive={}, view=None)
