"""Runs one step of the playbook: main.py STEP calls main() of STEP.py.

The steps are, in order: plan (or survey, outside --limit), decide, change, verify and doctor.

Standard input is a JSON object with the arguments of the step, so that no secret is on a command
line. It also has the scripts of this folder, so that a step costs only one task of Ansible. The
result goes to standard output as JSON, and an error goes to standard error.
"""
import importlib.util
import json
import os
import sys

arguments = json.load(sys.stdin)
code = {os.path.basename(path)[:-3]: text for path, text in arguments.pop("code").items()}


class Importer:
    """Importer lets the scripts import each other."""

    def find_spec(self, name, *_):
        return importlib.util.spec_from_loader(name, self) if name in code else None

    def create_module(self, _):
        return None

    def exec_module(self, module):
        exec(compile(code[module.__name__], module.__name__ + ".py", "exec"), vars(module))


sys.meta_path.insert(0, Importer())
host = importlib.import_module("host")
os.umask(0o022)
os.chdir("/")
try:
    if sys.argv[1] != "decide":  # which runs on the controller
        host.lock()
    json.dump(importlib.import_module(sys.argv[1]).main(**arguments), sys.stdout)
except (host.Stop, OSError) as error:
    for message in error.args if isinstance(error, host.Stop) else [str(error)]:
        print(" ".join(message.split()).replace('"', "'"), file=sys.stderr)
    sys.exit(os.EX_TEMPFAIL if isinstance(error, host.Busy) else 1)
