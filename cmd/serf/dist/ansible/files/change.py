"""Changes the host. If this script is killed at any point, the next run finishes its work."""
import fcntl
import json
import os

import agent
import host
import survey
import verify
from host import Stop
from plan import Plan
from wanted import ids


def main(inventory, orders):
    package, key = orders["package"], orders["key"]
    if survey.primary_key() not in (orders["old_key"], key):
        raise Stop("The key has changed since the inspection. Repeat the run.")
    if package:
        if package != host.digest(host.read(host.PACKAGE)):
            raise Stop("Another run has uploaded a different package. Repeat this run after it.")
        lock_dpkg()
    plan = Plan(inventory)
    has_old_key = orders["old_key"] not in (None, key)
    restart = bool(package) or plan.restart or has_old_key
    running = agent.Agent() if agent.is_running() else None
    if running:
        running.require_no_release()  # whose drain would hide a service that works
    before = host.state()["before"] or verify.observe(running)
    if running:
        if restart:
            require_saved_state(running)
        running.require_no_release()  # again, because the tests above take seconds
    record_intent(plan, before, restart)

    if running:
        # Otherwise a service that loses its tag and its check would be announced as working.
        set_tags({}, [name for name in plan.delete_tags if name.startswith("port_")])
    # A new user can read the agent's files only after systemd has started the unit as that user.
    if has_old_key or running and package and plan.account("User") != host.unit("User"):
        host.run("systemctl", "stop", "serf", check=bool(running))
    if package and not running:
        # The package creates the user _serf, and must not start the agent before its files exist.
        host.remove(host.CONFIG)
        install()
        plan = Plan(inventory)
    write_key(key, has_old_key)
    write_files(plan)

    invocation = host.unit("InvocationID")
    if package and running:
        install()  # which restarts the agent, unless the host's policy-rc.d forbids that
    if not agent.is_running() or restart and host.unit("InvocationID") == invocation:
        start()
    if host.unit("UnitFileState") != "enabled":
        host.run("systemctl", "enable", "serf")
    host.remember(started=plan.started, rpc=agent.Agent().env)
    set_tags(plan.set_tags, plan.delete_tags)
    host.remember(tags=list(plan.wanted.tags),
                  files=[path for path in host.state()["files"] if path not in plan.delete])


def lock_dpkg():
    """Keeps apt away until this process exits. New hosts often run their automatic updates."""
    lock = os.open("/var/lib/dpkg/lock-frontend", os.O_RDWR | os.O_CREAT, 0o640)
    try:
        fcntl.lockf(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        raise host.Busy("apt or dpkg is still running. Repeat the run later.") from None


def require_saved_state(running):
    """With a full disk, the agent can have a drain or a key that a restart would lose."""
    if running.tags() != host.read_json(host.TAGS):
        raise Stop(f"A restart would change the tags, because {host.TAGS} has other tags than "
                   "the agent. Run sudo serf doctor on the host.")
    if len(running.alive()) > 1:
        if survey.primary_key() not in running.ask("keys", "-list", check=False)["primary_keys"]:
            raise Stop(f"A restart would lock the agent out, because {host.KEYRING} lacks its "
                       "key. Run sudo serf doctor on the host.")


def record_intent(plan, before, restart):
    state = host.state()
    created = [path for path in plan.write if not os.path.exists(path) and path != host.CONFIG]
    host.remember(before=before, started=None if restart else state["started"],
                  tags=sorted({*state["tags"], *plan.wanted.tags}),
                  files=sorted({*state["files"], *created}))


def install():
    host.run("dpkg", "--install", "--force-confold", host.PACKAGE,
             env={"DPKG_FRONTEND_LOCKED": "1"})


def write_key(key, has_old_key):
    host.write(host.KEY, key.encode() + b"\n", *ids("root", "_serf"), 0o640)
    if has_old_key:
        host.remove(host.KEYRING)
    host.remember(keys=sorted({*host.state()["keys"], host.digest(key)}))


def write_files(plan):
    # An agent must join with its new tags, such as a drain. plan.tags also has the saved ones.
    if not agent.is_running():
        host.write(host.TAGS, json.dumps(plan.tags).encode(), *ids(plan.account("User")))
    for path in plan.write:
        host.write(path, *plan.wanted.files[path])
    for path in plan.delete:
        host.remove(path)
    host.run("systemctl", "daemon-reload")


def start():
    if host.run("systemctl", "restart", "serf", check=False).returncode or not agent.is_running():
        host.run("journalctl", "--sync", check=False)
        # The lines of systemd itself can quote a drop-in.
        log = host.run("journalctl", "-n", "3", "-o", "cat", "-t", "serf", check=False).stdout
        raise Stop(f"The agent does not start; see journalctl -u serf on the host. {log}")


def set_tags(values, deleted):
    running = agent.Agent()
    tags = running.tags()
    flags = [f"-set={name}={value}" for name, value in values.items() if tags.get(name) != value]
    flags += ["-delete=" + name for name in deleted if name in tags]
    if flags:
        running.run("tags", *flags)
