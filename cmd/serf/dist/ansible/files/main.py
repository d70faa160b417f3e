"""Runs one step of the playbook: main.py STEP calls main() of STEP.py.

The steps are, in order: plan (or survey, outside --limit), decide, change, verify, expect, switch,
store and doctor. data.py has the types of their arguments and results.

Standard input is a JSON object with the arguments of the step, so that no secret is on a command
line. It also has the scripts of this folder, so that a step costs only one task of Ansible. The
result goes to standard output as JSON, and an error goes to standard error.
"""
from __future__ import annotations

import dataclasses
import importlib.util
import json
import os
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any


class Importer:
    """Importer lets the scripts import each other."""

    def __init__(self, scripts: dict[str, str]) -> None:
        self.code = {os.path.basename(path)[:-3]: text for path, text in scripts.items()}

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        loader: Any = self  # importlib.abc.Loader would load many more modules in each step
        return ModuleSpec(name, loader) if name in self.code else None

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        exec(compile(self.code[module.__name__], module.__name__ + ".py", "exec"), vars(module))


def main(step: str) -> int:
    arguments = json.load(sys.stdin)
    sys.meta_path.insert(0, Importer(arguments.pop("code")))
    import data
    import host

    for name, kind in ("inventory", data.Inventory), ("orders", data.Orders):
        if name in arguments:
            arguments[name] = kind(**arguments[name])
    os.umask(0o022)
    os.chdir("/")
    try:
        if step != "decide":  # which runs on the controller
            host.lock()
        result = importlib.import_module(step).main(**arguments)
    except (host.Stop, OSError) as error:
        for message in error.args if isinstance(error, host.Stop) else [str(error)]:
            print(" ".join(message.split()).replace('"', "'"), file=sys.stderr)
        return os.EX_TEMPFAIL if isinstance(error, host.Busy) else 1
    json.dump(result, sys.stdout, default=dataclasses.asdict)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
