"""A cluster of DNS servers that accept dynamic updates."""

import json
import subprocess

from cluster import until
from dns_key_cluster import ZONE, Servers, add

GRANTS = "[{tsig: acme, names: ['_acme-challenge.*'], types: [TXT]}, {tsig: admin}]"


class Updated(Servers):
    """DNS servers whose zone can be updated with the keys `acme` and `admin`."""

    def __init__(self, cluster, count, more=""):
        super().__init__(cluster, count, f"{{name: {ZONE}, nameservers: {{ns1: 127.0.0.1}}, update: {GRANTS}{more}}}")
        self.keys = {}
        for name in ("acme", "admin"):
            add(self.dns[0], name)
            key = self.keys[name] = self.export(name)
            fields = json.loads(self.dns[0].cli("dns key export", name, "--format", "json").stdout)
            key.with_suffix(".knot").write_text("{algorithm}:{key}:{secret}\n".format(**fields))
            for node in self.dns:
                until(f"{node.name} accepts {key}", lambda n=node, k=key: self.accepts(n, k))
                until(f"{node.name} takes updates by {key}", lambda n=node, k=name: self.update(n, k) == "NOERROR")

    def update(self, node, key, *lines, tcp=False, program="nsupdate"):
        """The response code that an update comes to."""
        file = self.keys[key].with_suffix(".knot" if program == "knsupdate" else ".key") if key else None
        done = subprocess.run(
            [program, *(["-k", str(file)] if key else []), *(["-v"] if tcp else [])],
            input="\n".join([f"server 127.0.0.1 {self.ports[node.name]}", f"zone {ZONE}", *lines, "send", ""]),
            capture_output=True, text=True, check=False, timeout=60)
        output = done.stdout + done.stderr
        codes = [code for code in ("SERVFAIL", "NXDOMAIN", "REFUSED", "YXDOMAIN", "YXRRSET", "NXRRSET", "NOTAUTH",
                                   "NOTZONE", "FORMERR") if code in output]
        assert len(codes) == (done.returncode != 0), output
        return codes[0] if codes else "NOERROR"

    def secret(self, key):
        return json.loads(self.dns[0].cli("dns key export", key, "--format", "json").stdout)["secret"]

    def query(self, node, name, kind):
        return sorted(subprocess.run(
            ["dig", "+short", "+time=2", "+tries=1", "@127.0.0.1", "-p", str(self.ports[node.name]),
             f"{name}.{ZONE}", kind], capture_output=True, text=True, check=False, timeout=30).stdout.split())
