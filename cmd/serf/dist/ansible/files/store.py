"""Writes the key of a lock-out to the key file."""
from __future__ import annotations

import change
import host
import survey
from data import Inventory, Orders
from host import Stop


def main(inventory: Inventory, orders: Orders) -> None:
    if not orders.next_key or survey.primary_key() != orders.next_key:
        raise Stop(f"The agent has not stored the new key in {host.KEYRING}, and would use the old "
                   "key after a restart. Run sudo serf doctor on the host, whose disk may be "
                   "full. The lock-out itself is complete, so run the playbook again without "
                   "serf_lock_out.")
    change.write_key(orders.next_key, has_old_key=False)
