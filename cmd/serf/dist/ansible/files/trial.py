"""Lets the program of the new package validate a copy of the new files, as the agent's user."""
from __future__ import annotations

import base64
import json
import os
import re
import shutil
from pathlib import Path
from typing import Iterable

import agent
import apps
import host
import state
import unitcheck
import validator
from data import Settings
from difference import Difference
from files import PATH, named_paths
from host import TRIAL, Stop
from wanted import ids

# "serf agent -validate" prints only text. A test in sim/real/playbook fails if this part changes.
HANDLER_CANNOT_RUN = " cannot be run: "


def run(plan: Difference) -> tuple[str | None, Settings]:
    """Returns the version of the package, or None if it is installed, and all new settings."""
    shutil.rmtree(TRIAL, ignore_errors=True)
    try:
        version = unpack()
        require_named_files(plan)
        copy_files(plan)
        require_valid_system_files(plan.wanted.files)
        for path, command in plan.wanted.validators.items():
            validator.require_valid(path, command, TRIAL + path)
        for name in plan.wanted.units:
            unitcheck.require_valid(name, plan.files)
        for name in sorted(set(state.load().enabled_units) - set(plan.wanted.units)):
            unitcheck.require_kept(name, plan.files)
        for handler in apps.handlers(plan.wanted.settings):
            apps.require_valid(handler, plan.files, plan.account("User"))
        return version, validate(plan)
    except Stop as error:
        raise Stop(str(error).replace(TRIAL, "").replace("==> ", "")) from None
    finally:
        shutil.rmtree(TRIAL, ignore_errors=True)


def unpack() -> str | None:
    fields = host.run("dpkg-deb", "--show", "--showformat=${Package} ${Version} ${Architecture}",
                      host.PACKAGE, check=False).stdout.split()
    if fields[:1] != ["serf"] or "-" in fields[1]:
        raise Stop("serf_package is not a package built by make deb.")
    _, version, architecture = fields
    needed = host.run("dpkg", "--print-architecture").stdout.strip()
    if architecture != needed:
        raise Stop(f"serf_package is for {architecture}. Build one with make deb ARCH={needed}.")
    host.run("dpkg-deb", "--extract", host.PACKAGE, TRIAL)

    # Two builds of a changed checkout have the same version, so compare the files too.
    paths = [str(path) for folder in ("bin", "lib", "share/serf")
             for path in Path(TRIAL, "usr", folder).rglob("*")]
    has_files = all(host.read(path) == host.read(path[len(TRIAL):]) for path in paths)
    status = host.package("Status")
    if has_files and status.endswith(" ok installed") and host.package("Version") == version:
        return None
    if status.startswith("hold"):
        raise Stop("The package is on hold. Run sudo apt-mark unhold serf, or use --limit.")
    return version


def require_named_files(plan: Difference) -> None:
    """The agent starts without the script of a handler, and the next release would then fail."""
    files = plan.wanted.files
    texts = [json.dumps(plan.wanted.settings), plan.drop_ins]
    texts += [file.content.decode(errors="replace") for path, file in files.items()
              if file.content.startswith(b"#!") or path.startswith("/etc/serf/apps/")]
    packaged = host.run("dpkg-query", "--listfiles", "serf", check=False).stdout.split()
    for path in named_paths("\n".join(texts)):
        if path in plan.files.delete:
            raise Stop(f"{path} was removed from serf_files, but a setting, script or drop-in "
                       "refers to it.")
        is_absent = re.match("/usr/(lib|share)/serf/", path) and not os.path.exists(path)
        needs_package = (path in packaged or is_absent) and path not in files
        if needs_package and not os.path.exists(TRIAL + path):
            raise Stop(f"serf_package does not contain {path}, which a handler or another setting "
                       "needs. Use a newer package, or change the setting.")
    for path in files:
        if os.path.exists(TRIAL + os.path.realpath(path)):
            raise Stop(f"{path} in serf_files belongs to the package. Choose another path.")


def copy_files(plan: Difference) -> None:
    uid, gid = ids(plan.account("User"), plan.account("Group"))
    os.chown(TRIAL, 0, gid)
    os.chmod(TRIAL, 0o750)
    os.chown(TRIAL + "/var/lib/serf", uid, gid)
    os.makedirs(TRIAL + "/run/serf")
    os.chown(TRIAL + "/run/serf", uid, gid)
    for path, file in plan.wanted.files.items():
        host.write(TRIAL + path, *file)
    host.write(TRIAL + host.KEY, base64.b64encode(os.urandom(32)), *ids("root", "_serf"), 0o640)
    host.write(TRIAL + host.TAGS, json.dumps(plan.tags).encode(), uid, gid)
    for path in host.DEFAULTS, host.CONFIG:
        copy = Path(TRIAL + path)
        copy.write_text(PATH.sub(lambda match: copy_of(match[0]), copy.read_text()))


def require_valid_system_files(files: Iterable[str]) -> None:
    for path in files:
        # A broken rule can lock the playbook and the operator out.
        is_for_sudo = path.startswith("/etc/sudoers")
        if is_for_sudo and host.run("visudo", "-cf", TRIAL + path, check=False).returncode:
            raise Stop(f"{path} in serf_files has a syntax error. Test it with visudo -cf.")
        if path.startswith(host.DROP_INS) and not path.endswith(".conf"):
            raise Stop(f"systemd would ignore {path} in serf_files. Its name must end in .conf.")
    if os.path.isdir(TRIAL + host.DROP_INS):
        folders = f"{TRIAL}/etc/systemd/system:{TRIAL}/usr/lib/systemd/system"
        result = host.run("systemd-analyze", "verify", "--man=no", "serf.service", check=False,
                          env={"SYSTEMD_UNIT_PATH": folders})
        ignored = re.search(r"(?im)^(/\S+\.conf):(\d+):.*ignoring", result.stderr)
        if ignored:
            path, line = ignored.groups()
            raise Stop(f"systemd would ignore line {line} of {path} in serf_files. Check its "
                       "spelling and its section, such as [Service].")


def validate(plan: Difference) -> Settings:
    user = plan.account("User")
    uid, gid = ids(user, plan.account("Group"))
    groups = host.run("id", "-G", user, check=False).stdout.split() or [str(gid)]
    for line in re.findall(r"(?m)^\s*SupplementaryGroups\s*=(.*)", plan.drop_ins):
        groups += [str(ids("root", group)[1]) for group in line.split()]
    command = ["setpriv", f"--reuid={uid}", f"--regid={gid}", "--groups=" + ",".join(groups),
               TRIAL + "/usr/bin/serf", "agent",
               "-config-file=" + TRIAL + host.DEFAULTS, "-config-file=" + TRIAL + host.CONFIG]
    result = host.run(*command, "-validate", check=False)
    output = result.stdout + result.stderr
    if result.returncode != 0:
        raise Stop(f"The agent in serf_package, run as {user}, rejects the configuration: {output}")
    configured = PATH.findall(host.read(host.CONFIG).decode())
    for line in output.splitlines():
        # A new host may get a script later, with the application. Only doctor warns of that.
        missing = re.search(r"stat (/\S+): no such file", line)
        is_added = missing and agent.is_running() and missing[1] not in configured
        if HANDLER_CANNOT_RUN in line and (TRIAL in line or is_added):
            raise Stop(f"Fix serf_settings or serf_files: {line}")
    printed = host.run(*command, "-print-config").stdout
    require_rpc_access(json.loads(printed))
    return dict(json.loads(printed.replace(TRIAL, "")))


def copy_of(path: str) -> str:
    if path.startswith("///"):  # as in unix:///run/serf/serf.sock
        return "//" + copy_of(path[2:])
    is_state = os.path.dirname(path) in ("/var/lib/serf", "/run/serf")
    return TRIAL + path if is_state or os.path.isfile(TRIAL + path) else path


def require_rpc_access(settings: Settings) -> None:
    """The playbook must still be able to verify the agent, and to set its tags."""
    certificate, authority = settings["rpc_tls_cert"], settings["rpc_tls_client_ca"]
    if authority and host.run("openssl", "verify", "-purpose", "sslclient", "-CAfile", authority,
                              "-untrusted", certificate, certificate, check=False).returncode:
        raise Stop("The playbook connects to the agent with rpc_tls_cert, so rpc_tls_client_ca "
                   "must accept it as a client certificate.")
    has_token = settings["rpc_auth_file"] or host.read_json(TRIAL + host.CONFIG).get("rpc_auth")
    if settings["rpc_anonymous"] not in ("", "operator") and not has_token:
        raise Stop("rpc_anonymous would lock the playbook out. Also set rpc_auth_file.")
