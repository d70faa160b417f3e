"""A client of the host's running agent."""
import json
import re

import host


def is_running():
    return host.unit("ActiveState") in ("active", "reloading")


def rpc_environment(settings):
    """Returns the variables with which a command reaches an agent that has these settings."""
    token = settings.get("rpc_auth") or host.read(settings.get("rpc_auth_file") or "").decode()
    env = {"ADDR": settings.get("rpc_addr"), "AUTH": token.strip()}
    certificate = settings.get("rpc_tls_cert")
    if certificate:
        names = host.run("openssl", "x509", "-noout", "-ext", "subjectAltName", "-in", certificate)
        name = re.search(r"(?:DNS|IP Address):([^,\s]+)", names.stdout)
        env.update(TLS_CA=certificate, TLS_SERVER_NAME=name and name[1].replace("*", "any"))
    if settings.get("rpc_tls_client_ca"):
        env.update(TLS_CERT=certificate, TLS_KEY=settings.get("rpc_tls_key"))
    return {"SERF_RPC_" + name: value for name, value in env.items() if value}


def services(tags, *prefixes):
    """Returns the services for which there is a tag with one of the prefixes, such as port_."""
    return {tag.partition("_")[2] for tag in tags if tag.startswith(prefixes)}


class Agent:
    def __init__(self):
        self.env = rpc_environment(host.read_json(host.CONFIG))
        # After an interrupted run or an edit, the agent may have its earlier address or token.
        if self.run("info", check=False).returncode != 0:
            self.env = host.state()["rpc"]
        self.info = self.ask("info")
        self.name = self.info["agent"]["name"]

    def run(self, *words, check=True):
        return host.run("serf", *words, check=check, env=self.env)

    def ask(self, *words, check=True):
        try:
            output = self.run(*words, "-format=json", check=check).stdout
            return json.JSONDecoder().raw_decode(output)[0]
        except ValueError:
            raise host.Stop(f"serf {words[0]} gives no result. Run sudo serf doctor.") from None

    def alive(self):
        """Returns the members that are alive, by name."""
        return {m["name"]: m for m in self.ask("members", "-status=alive")["members"]}

    def tags(self):
        """Returns the tags as they were set, without the effects of checks and releases."""
        return self.ask("tags", "-list")

    def serving(self):
        return services(self.alive().get(self.name, {}).get("tags", {}), "port_")

    def findings(self):
        findings = self.ask("doctor", check=False)["checks"]
        for finding in findings:
            # Past crashes remain a failure for minutes, and would fail the run that has ended them.
            if finding["id"] == "failures" and finding["result"] == "fail":
                finding["result"] = "warn"
        return findings

    def require_no_release(self):
        tags = {tag for member in self.alive().values() for tag in member["tags"]}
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
                raise host.Busy(f"A release of {service} is in progress. Repeat the run later.")
