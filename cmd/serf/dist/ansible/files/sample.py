"""Tests the template of a list that serf render cannot write yet, because it has no server."""
from __future__ import annotations

import re
import tempfile
from pathlib import Path

import host
from host import Stop

NGINX = "/etc/nginx/"
# Only this command sees the copy of the folder, so the sample never reaches the running nginx. The
# first test must pass, because otherwise the template is not at fault.
TEST = """folder=$(dirname "$1")
cp -a "$folder" "$0/copy" && mount --bind "$0/copy" "$folder" && nginx -tq 2>/dev/null || exit 0
rm -f "$1" && cp "$0/text" "$1" && nginx -tq"""


def require_accepted(unit: str, out: str) -> None:
    """Requires that nginx accepts the unit's text for sample servers, if out is its -out."""
    if not out.startswith(NGINX):
        return
    pid = host.run("systemctl", "show", "--value", "--property=MainPID", unit).stdout.strip()
    command, variables = words(f"/proc/{pid}/cmdline"), words(f"/proc/{pid}/environ")
    if not any(word.endswith(out) for word in command):
        return
    text = host.run(*command, "-sample", env=dict(word.partition("=")[::2] for word in variables))
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "text").write_text(text.stdout, encoding="utf-8")
        result = host.run("unshare", "--mount", "sh", "-c", TEST, folder, out, check=False)
    reason = rejection(result.stderr)
    if result.returncode != 0 and reason:
        raise Stop(f"nginx rejects the template for {unit}, so the first release would not be "
                   f"served. Fix the template or its certificates. {reason}")


def words(path: str) -> list[str]:
    return host.read(path).decode(errors="surrogateescape").split("\0")[:-1]


def rejection(output: str) -> str:
    """Returns the error in nginx's output, unless that is only about the name of a sample."""
    error = re.search(r".*\[emerg\].*", output)
    if not error or re.search(r"host not found in .*member-\d\d", error[0]):
        return ""
    return error[0]
