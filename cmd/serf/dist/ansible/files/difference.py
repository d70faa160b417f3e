"""The difference between a host and its variables, except for the package and the key."""
from __future__ import annotations

import glob
import re

import agent
import files
import host
import state
import systemd
import units
from data import Inventory, Tags
from wanted import Wanted


class Difference:
    def __init__(self, inventory: Inventory) -> None:
        stored = state.load()
        self.wanted = wanted = Wanted(inventory)
        self.files = files.compare(wanted.files, stored.files)
        statuses = {name: systemd.status(name) for name in wanted.units}
        self.units = units.compare(statuses, stored, self.files)

        tags: Tags = agent.Agent().tags() if agent.is_running() else host.read_json(host.TAGS)
        self.set_tags = {name: value for name, value in wanted.tags.items()
                         if tags.get(name) != value or name not in stored.tags}
        self.delete_tags = [name for name in stored.tags if name not in wanted.tags]
        self.tags = {n: v for n, v in {**tags, **wanted.tags}.items() if n not in self.delete_tags}

        paths = sorted({*glob.glob(host.DROP_INS + "*"), *wanted.files} - set(self.files.delete))
        self.drop_ins = "\n".join(self.files.text(path) for path in paths
                                  if path.startswith(host.DROP_INS) and path.endswith(".conf"))
        inputs = [path for path in sorted(wanted.files) if self.is_read_at_start(path)]
        self.started = host.digest(b"\0".join(map(self.files.content, inputs)))
        self.restart = self.started != stored.started or bool(set(inputs) & set(self.files.write))

    def account(self, field: str) -> str:
        """Returns the User or the Group of the agent's unit after the change."""
        values = re.findall(rf"(?m)^\s*{field}[ \t]*=[ \t]*(\S*)", self.drop_ins)
        return (values[-1] or "root") if values else "_serf"

    def is_read_at_start(self, path: str) -> bool:
        named = [v for name, v in self.wanted.settings.items() if name != "allowed_signers_file"]
        is_for_unit = path.startswith(host.DROP_INS) or path in self.drop_ins
        return path == host.CONFIG or path in named or is_for_unit
