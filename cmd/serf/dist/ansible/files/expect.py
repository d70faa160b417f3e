"""Gives the agent the key of a lock-out, which it does not use yet."""
from __future__ import annotations

import host
from agent import Agent
from data import Inventory, Orders


def main(inventory: Inventory, orders: Orders) -> None:
    host.run("serf", "keys", "-expect=-", stdin=orders.next_key or "", env=Agent().env)
