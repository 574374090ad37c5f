"""Tests admission from the operator's perspective: token files, `allow` and `revoke`."""

import shutil
import subprocess

from cluster import ENVIRONMENT, HIVEMIND, free_ports, generate_keys, hivemind, until, write_token
from secure import Secure, allow_pending_node, run_ok, is_served, run_refused, roles_of, status_line, set_roles

WEB = "services: [{name: web, port: 8080}]\n"


def node_with_token(cluster, name, roles, token, text=""):
    return cluster.node(name, roles, f"token_file: {token}\n{text}", admitted=False)


def test_the_tokens_of_keygen_admit_any_number_of_machines():
    with Secure() as cluster:
        c1, keys = cluster.found(), cluster.root.parent
        dns = node_with_token(cluster, "d1", "dns", keys / "dns.token").start()
        hosts = [node_with_token(cluster, name, "host", keys / "host.token", WEB).start() for name in ("h1", "h2")]
        until("all are ready", lambda: all(node.is_healthy() for node in (dns, *hosts)))
        token = next(token for token in c1.json("token list") if token["roles"] == ["host"])
        assert token["offline"] and token["uses"] == 0 and token["joined"] == ["h1", "h2"], token

        # The token does not let a machine take the name of another.
        run_ok(hosts[1], "leave")
        hosts[1].wait()
        shutil.rmtree(hosts[1].data)
        hosts[1].start()
        until("it names the fix", lambda: "belongs to another machine" in status_line(hosts[1]))
        assert "token create --name h2" in status_line(hosts[1])

        output = run_ok(c1, "token revoke", token["id"], "--members")
        assert "Revoked h1, h2." in output and "last instance: web" in output, output
        until("the service is gone", lambda: not is_served(dns, "web"))


def test_a_node_without_a_token_reports_what_to_do():
    with Secure() as cluster:
        c1 = cluster.found()
        host = cluster.node("h1", "host", admitted=False).start()
        until("it names the fix", lambda: "token_file" in status_line(host))
        assert "token create" in run_refused(c1, "allow", "h1", "host") and c1.members() == ["c1"]


def test_errors_name_the_token_file_and_the_fix():
    with Secure() as cluster:
        c1, file = cluster.found(), cluster.dir / "token"
        host = node_with_token(cluster, "h1", "host", file)

        def refuses_to_start(reason, fix):
            for result in hivemind("run", "-c", host.file), hivemind("check-config", host.file):
                assert result.returncode != 0 and all(str(part) in result.stderr for part in (file, reason, fix)), result

        def is_rejected(reason):
            until("it is rejected", lambda started=host.start(): reason in status_line(started))
            assert str(file) in status_line(host) and "hivemind token create" in status_line(host)
            host.kill()

        refuses_to_start("No such file", "token create")
        valid_token = write_token(file, cluster.root, "--roles", "host", "--uses", "1").read_text()
        file.chmod(0o644)
        refuses_to_start("other users", "chmod 0600")
        file.chmod(0o600)
        for damaged in valid_token[:58], valid_token[:-9], valid_token[:30]:
            file.write_text(damaged)
            refuses_to_start("cannot use the token file", "token create")
            assert file.read_text() == damaged
        generate_keys(cluster.dir / "other" / "key")
        shutil.copy(cluster.dir / "other" / "host.token", file)
        refuses_to_start("another cluster", "token create")

        write_token(file, cluster.root, "--roles", "host", "--expires", "1ms")
        is_rejected("is expired")
        write_token(file, cluster.root, "--roles", "host")
        run_ok(c1, "token revoke", file)
        is_rejected("is revoked")
        file.write_text(valid_token)
        until("another machine has used it", node_with_token(cluster, "h2", "host", file).start().is_healthy)
        is_rejected("is used up")

        other = cluster.nodes["h2"]
        other.stop()
        file.unlink()
        assert hivemind("check-config", other.file).returncode == 0
        until("an authorized node needs no token", other.start().is_healthy)


def test_an_ephemeral_token_admits_a_container_again():
    with Secure() as cluster:
        c1, file = cluster.found(), cluster.dir / "token"
        assert "7 days" in run_refused(c1, "token create", "--expires", "90d")
        file.touch(0o600)
        file.write_text(run_ok(c1, "token create", "--ephemeral", "--expires", "90d", "--roles", "host"))
        box = node_with_token(cluster, "box", "host", file)
        for _ in range(2):
            until("it is admitted", box.start().is_healthy, 60)
            box.stop()
            shutil.rmtree(box.data)


def test_roles_need_allow_or_the_root_key():
    with Secure() as cluster:
        c1 = cluster.found()
        dns, host = cluster.admit("d1", "dns"), cluster.admit("h1", "host", WEB)
        until("it is served", lambda: is_served(dns, "web"))
        set_roles(host, "host, store")
        until("it names the command", lambda: "hivemind allow h1 store" in status_line(host))
        assert roles_of(c1, "h1") == ["host"] and is_served(dns, "web")
        assert "such as c1" in run_refused(dns, "allow", "h1", "store")
        assert "did you mean 'store'?" in run_refused(c1, "allow", "h1", "stroe")
        assert "only with lite" in run_refused(c1, "allow", "--all", "store")
        allow_pending_node(c1, host)
        until("it has the role", lambda: roles_of(c1, "h1") == ["host", "store"])
        assert "is using role store" in run_refused(c1, "allow", "--undo", "h1", "store")

        set_roles(host, "host, store, control")  # the harness now configures the root key
        until("it has role control", lambda: "control" in roles_of(c1, "h1") and host.leader() == "c1", 40)


def test_revoke_removes_a_node_and_its_services():
    with Secure() as cluster:
        c1 = cluster.found()
        dns, host = cluster.admit("d1", "dns"), cluster.admit("h1", "host", WEB)
        until("it is served", lambda: is_served(dns, "web"))
        assert "no machine is named h9" in run_refused(c1, "revoke", "h9")
        assert "it is the leader" in run_refused(c1, "revoke", "c1", "--yes")
        refusal = hivemind("revoke", "c1", "--socket", host.socket).stderr
        assert "not a control node" in refusal and "Type 'yes'" not in refusal, refusal
        lines = run_ok(c1, "revoke", "h1").splitlines()
        assert lines[0] == "Revoked h1." and lines[1].endswith("last instance: web.") and len(lines) == 3, lines
        assert "already revoked" in run_refused(c1, "revoke", "h1")
        until("it is not served", lambda: not is_served(dns, "web"))
        until("it reports the revocation", lambda: "has revoked" in status_line(host))

        # A new token does not help the old key, but admits a new key.
        host.stop()
        until("it is still revoked", lambda started=host.start(): "has revoked" in status_line(started))
        host.stop()
        (host.data / "node.key").unlink()
        host.credentials = None  # the harness signs a new token
        until("it is served again", lambda started=host.start(): started.is_healthy() and is_served(dns, "web"))


def test_revoking_a_running_control_node_needs_confirmation():
    with Secure() as cluster:
        c1 = cluster.found()
        cluster.admit("c2", "control, host, http", WEB + f"http: {{listen: '127.0.0.1:{free_ports(1)[0]}'}}\n")

        def revoke(answer):
            return subprocess.run([HIVEMIND, "revoke", "c2", "--socket", c1.socket], input=answer, env=ENVIRONMENT,
                                  capture_output=True, text=True, timeout=30, check=False)

        assert revoke("").returncode == 1 and "c2" in c1.members()
        result = revoke("yes\n")
        assert result.returncode == 0 and "running control node" in result.stderr, result
        assert "Urgent" in result.stdout and "root key" in result.stdout and len(result.stdout.splitlines()) <= 6


def test_revoking_a_stopped_control_node_needs_no_confirmation():
    with Secure() as cluster:
        c1 = cluster.found()
        c2 = cluster.admit("c2", "control")
        until("c2 replicates the log", lambda: "learner" in run_ok(c1, "members", "--all"))
        c2.stop()
        until("c1 has noticed the stop", lambda: "learner,alive" not in run_ok(c1, "members", "--all"))
        result = subprocess.run([HIVEMIND, "revoke", "c2", "--socket", c1.socket], input="", env=ENVIRONMENT,
                                capture_output=True, text=True, timeout=30, check=False)
        assert result.returncode == 0 and "running control node" not in result.stderr, result
