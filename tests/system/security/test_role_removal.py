"""A DNS server that loses its role, by `allow --undo` or by a restore, stops serving its copy of the records."""

import signal

import dnsquery
from cluster import hivemind, until
from secure import Secure, allow_pending_node, run_ok, is_served, status_line, set_roles

SERVFAIL = 2


def test_a_dns_server_without_its_role_stops_answering():
    for restarts in True, False:
        with Secure() as cluster:
            c1 = cluster.found(text="control: {unresponsive_grace: 0s}\n")
            cluster.admit("h1", "host", "services: [{name: web, port: 8080}]\n")
            server = cluster.admit("d1", "host, dns")
            until("it has a copy", lambda: is_served(server, "web") and (server.data / "state").exists())
            server.process.send_signal(signal.SIGSTOP)
            until("it is gone", lambda: "d1" not in c1.members())
            assert "Earlier tokens for this name are now invalid" in run_ok(c1, "allow --undo d1 dns")
            if restarts:
                server.kill()
                server.start()
            else:
                server.process.send_signal(signal.SIGCONT)
            until("it knows", lambda: server.logged("access to records withdrawn"))
            until("it is back", lambda: "hivemind allow d1 dns" in status_line(server) and not (server.data / "state").exists())
            until("resolvers ask another", lambda: (dnsquery.lookup(("127.0.0.1", server.dns_port), "web.home.arpa", dnsquery.A) or [0])[0] == SERVFAIL)
            allow_pending_node(c1, server)
            until("it answers again", lambda: is_served(server, "web"))


def test_a_copy_that_cannot_be_removed_is_not_served():
    with Secure() as cluster:
        c1 = cluster.found(text="control: {unresponsive_grace: 0s}\n")
        server = cluster.admit("d1", "host, dns", "services: [{name: web, port: 8080}]\n")
        copy = server.data / "state"
        until("it has a copy", lambda: is_served(server, "web") and copy.exists())
        server.process.send_signal(signal.SIGSTOP)
        for file in copy, copy.with_suffix(".new"):
            file.unlink(missing_ok=True)
            file.mkdir()
        until("it is gone", lambda: "d1" not in c1.members())
        run_ok(c1, "allow --undo d1 dns")
        server.process.send_signal(signal.SIGCONT)
        until("it knows", lambda: server.logged("stopped serving zones") and not is_served(server, "web"))
        cluster.admit("d2", "dns")
        assert not is_served(server, "web") and not server.logged("access to records withdrawn")
        copy.rmdir()
        until("it starts again", lambda: server.logged("access to records withdrawn"))


def test_a_role_that_came_after_the_backup_ends():
    """The server has seen more events than the restored log has."""
    with Secure() as cluster:
        c1 = cluster.found()
        server = cluster.admit("d1", "host", "services: [{name: web, port: 8080}]\n")
        run_ok(c1, "control backup", cluster.dir / "backup")
        set_roles(server, "host, dns", f"dns: {{listen: ['127.0.0.1:{server.dns_port}'], zones: [{{name: home.arpa}}]}}\n")
        allow_pending_node(c1, server)
        for number in range(5):
            run_ok(cluster.admit(f"h{number}", "host"), "leave")
        until("it answers", lambda: is_served(server, "web"))
        server.stop()
        c1.kill()
        assert hivemind("control", "restore", cluster.dir / "backup", "-c", c1.file, "--yes", "--replace").returncode == 0
        until("it is restored", c1.start().is_healthy)
        server.start()
        until("it knows", lambda: server.logged("access to records withdrawn") and not (server.data / "state").exists())
