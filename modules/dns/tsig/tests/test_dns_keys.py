"""TSIG keys that are created on the command line reach every DNS server, work with `dig`, and are not disclosed to
anyone else."""

import base64
import json
import shutil
import subprocess

import pytest

import cluster as system
from cluster import Cluster, until
from dns_key_cluster import Servers, add
from propagation import wait_until_applied

pytestmark = pytest.mark.needs("dig")


def replace(node, secret=None):
    """By a machine with nothing on its disk, or a copy of the secret alone."""
    node.kill()
    shutil.rmtree(node.data)
    if secret:
        node.data.mkdir()
        (node.data / "dns-keys").write_bytes(secret)
    node.start()


def test_a_key_reaches_every_server():
    """Whichever node was asked to add it; after restarts, on a new server, and on one that lost its disk."""
    with Cluster() as cluster:
        servers = Servers(cluster, 2)
        control, first, second = servers.control, *servers.dns
        add(control, "ns2.")
        add(first, "big", "--algorithm", "hmac-sha512")
        add(second, "middle", "--algorithm", "HMAC-SHA384")
        wait_until_applied(control, first, second)
        keys = [servers.export(name) for name in ("ns2", "big", "middle")]
        for node in servers.dns:
            for key in keys:
                until(f"{node.name} accepts {key}", lambda n=node, k=key: servers.accepts(n, k))
                assert servers.accepts(node, key, "+tcp")
        assert [(one["key"], one["algorithm"]) for one in control.json("dns key list")] == [
            ("big", "hmac-sha512"), ("middle", "hmac-sha384"), ("ns2", "hmac-sha256")]

        # A secret that is not the key's, and a key that nobody knows.
        text = keys[0].read_text()
        secret = text.split('secret "')[1].split('"')[0]
        wrong = cluster.dir / "wrong.key"
        wrong.write_text(text.replace(secret, base64.b64encode(b"x" * 32).decode()))
        assert "NOTAUTH" in (output := servers.dig(first, wrong).stdout) and "BADSIG" in output, output
        wrong.write_text(text.replace("ns2", "ns3"))
        assert "NOTAUTH" in (output := servers.dig(first, wrong).stdout) and "BADKEY" in output, output

        # The control node has all records, and cannot read this one.
        assert first.stop() == 0
        done = control.cli("dns key export", "ns2")
        assert done.returncode == 1 and "on a node with the dns role" in done.stderr, done
        raw = base64.b64decode(secret)
        files = [path for path in control.data.rglob("*") if path.is_file()]
        assert files and not any(raw in path.read_bytes() or secret.encode() in path.read_bytes() for path in files)
        assert any(b"ns2" in path.read_bytes() for path in files)
        first.start()
        until("it accepts the key after a restart", lambda: servers.accepts(first, keys[0]))
        assert (first.data / "dns-keys").stat().st_mode & 0o777 == 0o600

        third = servers.add()
        until("a new server accepts the key", lambda: servers.accepts(third, keys[0]))
        replace(second)
        until("one without its disk accepts the key", lambda: servers.accepts(second, keys[0]))

        assert control.cli("dns key remove", "ns2").returncode == 0
        until("it is refused", lambda: "BADKEY" in servers.dig(first, keys[0]).stdout)
        wait_until_applied(control, *servers.dns)
        assert control.cli("dns key remove", "ns2").returncode == 3


def test_concurrent_first_keys_share_one_secret():
    """Both servers make a secret; one of them counts."""
    with Cluster() as cluster:
        servers = Servers(cluster, 2)
        adding = [subprocess.Popen([str(system.HIVEMIND), "dns", "key", "add", f"k{i}", "--socket", str(node.socket)],
                                   env=system.ENVIRONMENT, stdout=subprocess.DEVNULL)
                  for i, node in enumerate(servers.dns)]
        assert [process.wait(30) for process in adding] == [0, 0]
        for i, owner in enumerate(servers.dns):
            key = servers.export(f"k{i}", owner)
            for node in servers.dns:
                until(f"{node.name} accepts {key}", lambda n=node, k=key: servers.accepts(n, k))


def test_key_subcommands_are_completed():
    with Cluster() as cluster:
        node = Servers(cluster, 1).dns[0]
        add(node, "ns2")
        for line, words in (("hivemind dns ke", ["key"]), ("hivemind dns key ", ["add", "remove", "list", "export"]),
                            ("hivemind dns key re", ["remove"]), ("hivemind dns key remove ", ["ns2"])):
            done = system.hivemind("complete", line, env={"HIVEMIND_SOCKET": str(node.socket)})
            assert [row.split("\t")[0] for row in done.stdout.splitlines()] == words, (line, done)
        done = node.cli("dns key")
        assert done.returncode == 2 and "did you mean 'key add'" in done.stderr, done


def test_unreadable_keys_are_reported_after_all_servers_are_replaced():
    """Nobody can read the keys any more: that is said, and so is the way out."""
    with Cluster() as cluster:
        servers = Servers(cluster, 1)
        node = servers.dns[0]
        secret = base64.b64encode(b"0123456789abcdef").decode()
        path = cluster.dir / "secret"
        path.write_text(secret + "\n")
        add(node, "old", "--secret-file", path)
        assert json.loads(node.cli("dns key export", "old", "--format", "json").stdout) == {
            "key": "old", "algorithm": "hmac-sha256", "secret": secret}
        for server, line in (("knot", f"    secret: {secret}"), ("nsd", f'    secret: "{secret}"')):
            assert line in node.cli("dns key export", "old", "--server-type", server).stdout
        cluster.dir.chmod(0o755)
        node.socket.chmod(0o666)  # as a member of the group sees it

        def by_another(*command):
            return subprocess.run(["setpriv", "--reuid", "65534", "--clear-groups", system.HIVEMIND, *command, "--socket", node.socket],
                                  env=system.ENVIRONMENT, capture_output=True, text=True, timeout=30, check=False)
        assert "old" in by_another("dns", "key", "list").stdout
        done = by_another("dns", "key", "export", "old")
        assert done.returncode == 1 and "only root" in done.stderr and not done.stdout, done
        path.write_text("short")
        done = node.cli("dns key add", "new", "--secret-file", path)
        assert done.returncode == 2 and "base64" in done.stderr, done
        done = node.cli("dns key add", "old")
        assert done.returncode == 1 and "key old already exists" in done.stderr, done

        done = node.cli("leave")
        assert done.returncode == 1 and "only this machine has the secret of role dns" in done.stderr, done
        key = servers.export("old")
        saved = (node.data / "dns-keys").read_bytes()
        replace(node, saved)
        until("the copy of the secret is enough", lambda: servers.accepts(node, key))
        replace(node)
        until("it has the zone", lambda: servers.dig(node, None).returncode == 0)
        until("it says so", lambda: "not readable" in node.facts().get("dns.keys", ""))
        assert "not readable" in node.cli("dns key list").stdout
        done = node.cli("dns key add", "new", "--timeout", "1s")
        assert done.returncode != 0 and "remove the existing keys" in done.stderr, done
        assert node.cli("dns key remove", "old").returncode == 0
        add(node, "new")
        key = servers.export("new")
        assert servers.accepts(node, key)
        another = servers.add()
        until("another one has the secret", lambda: servers.accepts(another, key))
        assert node.cli("leave").returncode == 0
