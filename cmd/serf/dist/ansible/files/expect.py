"""Gives the agent the key of a lock-out, which it does not use yet."""
from __future__ import annotations

import contextlib

import host
import state
from agent import Agent
from data import Inventory, Orders


def main(inventory: Inventory, orders: Orders) -> None:
    key = orders.next_key or ""
    # The record comes first, because the run may be interrupted directly after the switch. If
    # this disk is full, the lock-out must still happen, and the records of the other hosts suffice.
    with contextlib.suppress(host.Stop), state.edit() as stored:
        stored.lock_outs[host.digest(key)] = {
            "keys": sorted({*stored.keys, host.digest(orders.key)}), "members": orders.locked_out}
    Agent().run("keys", "-expect=-", stdin=key)
