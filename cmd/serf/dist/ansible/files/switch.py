"""Makes all agents switch to the key that they expect, and returns the command's output."""
from __future__ import annotations

from agent import Agent
from data import Inventory, Orders


def main(inventory: Inventory, orders: Orders) -> list[str]:
    result = Agent().run("keys", "-switch", *("-without=" + name for name in orders.locked_out))
    return [line for line in result.stdout.splitlines() if "locked out" in line.lower()]
