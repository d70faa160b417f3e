"""Requires that the agent lists all hosts and passes serf doctor, and returns the warnings."""
import verify
from host import Stop


def main(inventory, orders):
    def examine(running):
        verify.require_members(running, orders["members"])
        findings = running.findings()
        failures = [verify.describe(f) for f in findings if f["result"] == "fail"]
        if orders["silent"]:
            # Hosts that have missed a rotation together can form a cluster of their own.
            failures += [verify.describe(f) for f in findings
                         if "another encryption key" in f["text"]]
        if failures:
            raise Stop("All changes are made, but serf doctor fails: " + "; ".join(failures))
        return sorted({verify.describe(f) for f in findings if f["result"] == "warn"})

    return verify.eventually(examine)
