"""A cluster whose machines have their own key files, for the tests of the root key and of key rotation."""

import pathlib
import re
import shutil

from cluster import Cluster, free_ports, hivemind, until
from secure import is_served, run_ok


def generate(directory):
    """Generates cluster.key and root.key in `directory`, and returns the directory."""
    assert hivemind("keygen", "--cluster", directory).returncode == 0
    return directory


class Machines(Cluster):
    def __init__(self):
        super().__init__()
        self.keys = generate(self.dir / "keys")

    def machine(self, name, roles, join=(), text="", port=None):
        own_port, dns_port = free_ports(2)
        self.key = pathlib.Path(shutil.copy(self.keys / "cluster.key", self.make_directory(f"{name}.etc")))
        if "dns" in roles:
            text += f"dns: {{listen: ['127.0.0.1:{dns_port}'], zones: [{{name: home.arpa}}]}}\n"
        if join:
            text += f"join: {[f'127.0.0.1:{node.port}' for node in join]}\n"
        node = self.add(name, port or own_port, roles, text, data=self.make_directory(f"{name}.lib") / name)
        node.key, node.dns_port, node.root = self.key, dns_port, node.data / "root.key"
        return node

    def make_directory(self, name):
        (self.dir / name).mkdir()
        return self.dir / name

    def init(self, name="c1"):
        node = self.machine(name, "control")
        node.data.mkdir(mode=0o700)
        (node.data / "founder").touch()
        shutil.copy(self.keys / "root.key", node.root)
        until("the cluster is bootstrapped", node.start().is_healthy)
        return node

    def join(self, name, roles, control):
        token = self.dir / f"{name}.token"
        token.touch(mode=0o600)
        token.write_text(re.search(r"hm1-[^\s@]+", run_ok(control, "token create", "--roles", roles))[0])
        node = self.machine(name, roles, [control], f"token_file: {token}\n")
        until(f"{name} is a member", node.start().is_healthy)
        return node

    def serve(self, control):
        """Adds a DNS server, and a host with the service web."""
        dns, host = self.join("d1", "dns", control), self.join("h1", "host", control)
        run_ok(host, "announce", "web", "8080")
        until("web resolves", lambda: is_served(dns, "web"))
        return dns, host
