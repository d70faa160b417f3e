"""The field validate of an entry of serf_files: a command that tests a copy of the file."""
from __future__ import annotations

import contextlib
import os
import re
import shlex
import signal
import subprocess
from subprocess import DEVNULL

import host
from host import Stop

TIMEOUT_SECONDS = 60
PLACEHOLDER = re.compile("%[s%]")  # As in Ansible, %% is a percent sign.
QUOTED = re.compile(r"""\\.|'[^']*'|"(\\.|[^"\\])*["]""", re.DOTALL)


def parse(command: object) -> str:
    if not isinstance(command, str) or "\0" in command or "%s" not in PLACEHOLDER.findall(command):
        raise Stop("validate must be a command with %s for the file, such as 'sh -n %s'.")
    try:
        shlex.split(command)
    except ValueError:
        raise Stop("validate has an unclosed quote or ends with a backslash.") from None
    # A program that ignores further arguments would pass, although the second command never ran.
    for word in QUOTED.sub("_", command).split():
        if word in ("&&", "||", "|", ";"):
            raise Stop(f"validate contains {word}, but runs without a shell. Use sh -c, as in: "
                       "sh -c 'first $0 && second $0' %s")
    return command


def require_valid(path: str, command: str, copy: str) -> None:
    """Runs the command for a copy of the file that belongs at path."""
    words = [PLACEHOLDER.sub(lambda match: copy if match[0] == "%s" else "%", word)
             for word in shlex.split(command)]
    try:
        status = run(words)
    except OSError as error:
        problem = f"cannot start ({error.strerror}). Install its program first, or fix it"
    except subprocess.TimeoutExpired:
        problem = f"timed out after {TIMEOUT_SECONDS} s. Fix the file or the command"
    else:
        if status == 0:
            return
        result = f"status {status}" if status > 0 else f"signal {-status}"
        problem = (f"failed with {result}. Its output could contain a secret, so to see the "
                   "reason, run it yourself with your file in place of %s")
    raise Stop(f"{path} in serf_files: validate {problem}: {command}")


def run(words: list[str]) -> int:
    """Returns the exit status of a command, and ends the processes that it has left."""
    env = {**host.ENV, "PATH": "/usr/local/sbin:/usr/local/bin:" + host.ENV["PATH"]}
    # A new session has no terminal, on which OpenSSL would wait for the passphrase of a key.
    with subprocess.Popen(words, env=env, stdin=DEVNULL, stdout=DEVNULL, stderr=DEVNULL,
                          start_new_session=True) as process:
        try:
            return process.wait(TIMEOUT_SECONDS)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
