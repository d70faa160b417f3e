"""Makes all agents switch to the key that they expect, and returns the lines for the operator."""
from __future__ import annotations

from agent import Agent
from data import Inventory, Orders
from host import Stop


def main(inventory: Inventory, orders: Orders) -> list[str]:
    running = Agent()
    flags = ["-without=" + name for name in orders.locked_out]
    staying = {member["name"] for member in running.ask("members")["members"]
               if member["status"] != "left" and member["name"] not in orders.locked_out}
    if staying == {running.name} and orders.members == [running.name]:
        flags.append("-force")  # The command asks for that if only one host remains.
    result = running.ask("keys", "-switch", *flags, check=False)
    if "error" in result:
        reasons = [f"{name}: {text}." for name, text in sorted(result.get("messages", {}).items())]
        raise Stop(*reasons, f"{result['error']}. With the playbook, add each host to the "
                   "inventory or to serf_lock_out.")
    return [f"Locked out and removed: {', '.join(result['removed']) or 'no member'}",
            "Any host with the old key could change values; review them with serf values -history"]
