"""Rejects units that could not be enabled or started. It is a part of the trial."""
from __future__ import annotations

import os
import re
from typing import Callable

import host
import systemd
import units
from files import Files, named_paths
from host import TRIAL, Stop


def find(name: str, files: Files) -> str | None:
    """Returns the file that a unit will have after the change, or its copy in the trial."""
    paths = [f"{root}{folder}/{file}" for file in systemd.file_names(name)
             for folder in systemd.FOLDERS for root in (TRIAL, "")]
    paths.append(systemd.status(name).path)  # such as a file that a generator has written
    return next((path for path in paths if os.path.exists(path) and not files.deletes(path)), None)


def require_valid(name: str, files: Files) -> None:
    status, path = systemd.status(name), find(name, files)
    if not path:
        raise Stop(f"{name} in serf_units would be missing on the host. Fix the name, install the "
                   "unit, or add its file to serf_files.")
    if status.load == "masked":
        raise Stop(f"{name} in serf_units is masked. Unmask it, or remove it from the list.")
    if status.name not in ("", name):
        raise Stop(f"{name} in serf_units is an alias. Write {status.name} instead.")
    settings = units.render_settings(name)
    if settings and not files.content(settings):
        raise Stop(f"{name} in serf_units needs {settings}. Add that file to serf_files.")
    require_files(name, status, files)
    require_definitions(name, files)
    require_target(name, "\n".join(map(files.text, [path, *units.definitions(name, files)])),
                   lambda other: find(other, files) is not None)
    service = require_service(name, status, files)
    if service:
        require_definitions(service, files)


def require_service(name: str, status: systemd.Status, files: Files,
                    remedy: str = "Keep the entry.") -> str | None:
    """Returns the service of a socket or a timer, which systemd misses only when it is due."""
    service = units.activated_service(name, status, files)
    if service:
        if not find(service, files):
            raise Stop(f"{name} starts {service}, which would be missing on the host. Keep its "
                       "file in serf_files, or fix the name.")
        require_files(service, systemd.status(service), files, remedy)
    return service


def require_definitions(name: str, files: Files) -> None:
    own = units.definitions(name, files)
    for drop_in in own:
        if os.path.dirname(drop_in).endswith(".d") and not drop_in.endswith(".conf"):
            raise Stop(f"systemd would ignore {drop_in} in serf_files. Its name must end in .conf.")
    texts = {file: files.text(file) for file in own}

    def has_unit(other: str) -> bool:
        return find(other, files) is not None

    if own:
        require_clean_report(name, analyze(name), texts, has_unit)
        in_order = sorted(own, key=lambda file: (file.endswith(".conf"), os.path.basename(file)))
        require_environment(name, "\n".join(texts[file] for file in in_order), files)


def require_kept(name: str, files: Files) -> None:
    """A unit that has left serf_units still needs its files, at the latest after a reboot."""
    status = systemd.status(name)
    if status.is_stopped and not status.is_enabled:
        return
    remedy = f"Keep the entry, or first run this on the host: sudo systemctl disable --now {name}"
    if files.deletes(status.path) and not find(name, files):
        raise Stop(f"{status.path} was removed from serf_files, but its unit is in use. {remedy}")
    settings = units.render_settings(name)
    if settings and files.deletes(settings):
        raise Stop(f"{settings} was removed from serf_files, but {name} needs it. {remedy}")
    require_files(name, status, files, remedy)
    require_service(name, status, files, remedy)


def require_files(name: str, status: systemd.Status, files: Files,
                  remedy: str = "Keep the entry.") -> None:
    for path in units.files_of(name, status, files):
        # In a unit, =- marks a file as optional, and =! as one that must not exist.
        for named in named_paths(re.sub(r"=[-!]/\S+", "", files.text(path))):
            if named in files.delete:
                raise Stop(f"{named} was removed from serf_files, but {name} needs it. {remedy}")


def require_environment(name: str, text: str, files: Files) -> None:
    """systemd looks for the user and the variables only when it starts the unit."""
    def values(directive: str) -> list[str]:
        found: list[str] = []
        for value in re.findall(rf"(?m)^[ \t]*{directive}[ \t]*=[ \t]*(\S*)", text):
            found = [*found, value] if value else []  # An empty value resets the list.
        return found

    accounts = {} if values("DynamicUser") else {"User": "passwd", "Group": "group"}
    for directive, database in accounts.items():
        for account in values(directive)[-1:]:
            is_name = re.fullmatch(r"[A-Za-z][\w.-]*", account)  # and not _serf, 33 or %i
            if is_name and host.run("getent", database, account, check=False).returncode:
                raise Stop(f"{name} has {directive}={account}, which does not exist on the host. "
                           "Create that account, or fix the unit.")
    for path in values("EnvironmentFile"):
        # A file elsewhere may come with the first release.
        is_present = path in files.wanted or os.path.exists(path)
        if re.fullmatch(r"/etc/[\w./@-]+", path) and not is_present:
            raise Stop(f"{name} needs {path}. Add that file to serf_files, or fix the unit.")


def require_target(name: str, text: str, has_unit: Callable[[str], bool]) -> None:
    """systemctl enable accepts a mistyped target, and the unit would stay down after a reboot."""
    targets = " ".join(re.findall(r"(?m)^\s*(?:WantedBy|RequiredBy)[ \t]*=(.*)", text)).split()
    if not targets:
        raise Stop(f"{name} in serf_units cannot be enabled. Add an [Install] section with "
                   "WantedBy=multi-user.target, or remove it from the list.")
    if not any("%" in target or has_unit(target) for target in targets):
        raise Stop(f"{name} would not start after a reboot, because {targets[0]} does not exist. "
                   "Fix WantedBy= in the unit.")


def analyze(name: str) -> str:
    """Returns what systemd reports about the unit with its new files."""
    folders = "".join(f"{TRIAL}{folder}:{folder}:" for folder in systemd.FOLDERS)
    return host.run("systemd-analyze", "verify", "--man=no", name, check=False,
                    env={"SYSTEMD_UNIT_PATH": folders}).stderr.replace(TRIAL, "")


def require_clean_report(name: str, report: str, texts: dict[str, str],
                         has_unit: Callable[[str], bool]) -> None:
    """texts has the unit's definitions in serf_files. The report also covers other units."""
    # Do not quote these lines of the report, because a line of a unit can have a secret.
    for path, line in re.findall(r"(?im)^(/\S+):(\d+):.*(?:ignoring|invalid|fatal)", report):
        if path in texts:
            raise Stop(f"systemd would ignore or reject line {line} of {path} in serf_files. Check "
                       "its spelling and its section, such as [Service].")
    unit = re.escape(name)
    if re.search(rf"(?m)^(Unit )?{unit}:? .*(Refusing|bad unit file|failed to load)", report):
        raise Stop(f"systemd would reject {name}, for example because ExecStart= is missing or "
                   "repeated. Test its files with systemd-analyze verify.")
    for other in re.findall(rf"Failed to create {unit}/start: Unit (\S+) not found", report):
        if not has_unit(other):  # The report does not know the units of generators.
            raise Stop(f"{name} requires {other}. Install that unit, or fix the name.")
    for program in re.findall(rf"(?m)^{unit}: Command (\S+) is not executable", report):
        # A program elsewhere may come with the first release.
        is_of_system = re.match("/(usr|s?bin)/|[^/]", program)
        is_named = any(program in text for text in texts.values())
        if is_of_system and is_named and not is_added(program):
            raise Stop(f"{name} needs {program}. Install that program, or fix the unit.")


def is_added(program: str) -> bool:
    """Reports whether the package or serf_files has the program."""
    folders = "/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin"
    paths = [os.path.join(folder, program) for folder in folders]  # which keeps an absolute path
    return any(os.access(TRIAL + path, os.X_OK) for path in paths)
