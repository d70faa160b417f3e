"""A client of the host's running agent."""
from __future__ import annotations

import json
import re
import subprocess
from dataclasses import dataclass
from typing import Any, Iterable

import host
import state
from data import Settings, Tags


@dataclass
class Member:
    address: str  # without the port
    tags: Tags


@dataclass
class Finding:
    """Finding is a result of serf doctor."""

    id: str
    result: str
    text: str
    remedy: str = "none"
    code: str = ""  # see docs/reference/doctor.md
    file: str = ""

    def describe(self) -> str:
        return f"{self.id}: {self.text} (remedy: {self.remedy})"


def parse_finding(entry: dict[str, str]) -> Finding:
    """Returns the finding in an entry of doctor's JSON."""
    return Finding(entry["id"], entry["result"], entry["text"], entry.get("remedy", "none"),
                   entry.get("code", ""), entry.get("file", ""))


def is_running() -> bool:
    return host.unit("ActiveState") in ("active", "reloading")


def rpc_environment(settings: Settings) -> dict[str, str]:
    """Returns the variables with which a command reaches an agent that has these settings."""
    token = settings.get("rpc_auth") or host.read(settings.get("rpc_auth_file") or "").decode()
    env = {"ADDR": settings.get("rpc_addr"), "AUTH": token.strip()}
    certificate = settings.get("rpc_tls_cert")
    if certificate:
        names = host.run("openssl", "x509", "-noout", "-ext", "subjectAltName", "-in", certificate)
        name = re.search(r"(?:DNS|IP Address):([^,\s]+)", names.stdout)
        env.update(TLS_CA=certificate, TLS_SERVER_NAME=name[1].replace("*", "any") if name else "")
    if settings.get("rpc_tls_client_ca"):
        env.update(TLS_CERT=certificate, TLS_KEY=settings.get("rpc_tls_key"))
    return {"SERF_RPC_" + name: value for name, value in env.items() if value}


def services(tags: Iterable[str], *prefixes: str) -> set[str]:
    """Returns the services for which there is a tag with one of the prefixes, such as port_."""
    return {tag.partition("_")[2] for tag in tags if tag.startswith(prefixes)}


class Agent:
    """Agent runs commands of serf. Its constructor fails if the agent does not respond."""

    def __init__(self) -> None:
        try:
            self.env = rpc_environment(host.read_json(host.CONFIG))
            self.run("info")
        except host.Stop:
            # After an interrupted run or an edit, the file may be broken, or the agent may have its
            # earlier address or token.
            self.env = state.load().rpc
        info = self.ask("info")
        self.name: str = info["agent"]["name"]
        self.view: str = info["view"]["state"]
        self.checks: dict[str, str] = info.get("checks", {})

    def run(self, *words: str, check: bool = True,
            stdin: str = "") -> subprocess.CompletedProcess[str]:
        return host.run("serf", *words, check=check, stdin=stdin, env=self.env)

    def ask(self, *words: str, check: bool = True) -> Any:
        try:
            output = self.run(*words, "-format=json", check=check).stdout
            return json.JSONDecoder().raw_decode(output)[0]
        except ValueError:
            raise host.Stop(f"serf {words[0]} did not return a result. Run sudo "
                            "serf doctor.") from None

    def alive(self) -> dict[str, Member]:
        """Returns the members that are alive, by name."""
        return {m["name"]: Member(m["addr"].rpartition(":")[0].strip("[]"), m["tags"])
                for m in self.ask("members", "-status=alive")["members"]}

    def tags(self) -> Tags:
        """Returns the tags as they were set, without the effects of checks and releases."""
        return dict(self.ask("tags", "-list"))

    def serving(self) -> set[str]:
        local = self.alive().get(self.name)
        return services(local.tags, "port_") if local else set()

    def findings(self) -> list[Finding]:
        findings = [parse_finding(entry) for entry in self.ask("doctor", check=False)["checks"]]
        for finding in findings:
            # Past crashes remain a failure for minutes, and would fail the run that has ended them.
            if finding.id == "failures" and finding.result == "fail":
                finding.result = "warn"
        return findings

    def require_no_release(self) -> None:
        tags = {tag for member in self.alive().values() for tag in member.tags}
        for service in sorted(services(tags, "port_", "down_")):
            result = self.run("release", "-list", "-format=json", "-service=" + service,
                              check=False)
            if result.returncode != 0:
                if service not in services(tags, "release_", "deploying_"):
                    continue  # A tag such as port_range=1-9 is not a service.
                raise host.Stop(f"Cannot tell whether {service} is being released: {result.stdout}")
            release = json.loads(result.stdout)
            states = {server["state"] for server in release["servers"]}
            if release["in_progress"] or states & {"installing", "drained"}:
                raise host.Busy(f"A release of {service} is in progress. Rerun the playbook later.")
