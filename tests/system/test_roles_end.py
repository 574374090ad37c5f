#!/usr/bin/env python3
"""Roles of a secure cluster that are allowed, and end: by `allow --undo`, or with a revoked nginx (docs/security/node-keys.md)."""

import re
import shutil
import signal

import dnsquery
from cluster import hivemind, main, until
from secure import Secure, allow_what_it_says, done, is_served, refused, roles_of, said, set_roles
from test_lite import Lite

SERVFAIL = 2


def test_a_role_from_the_time_of_the_open_cluster():
    """No permit knows of it, and the disk still has its secret."""
    advice = "`hivemind revoke --secrets`"
    with Secure() as cluster:
        c1 = cluster.node("c1", "control", "control: {bootstrap: true}\n", join=None).start()
        nodes = [cluster.node(*what).start() for what in (("d1", "dns"), ("d2", "dns"), ("h1", "host"))]
        former = nodes[1]
        until("all are in", lambda: all(node.is_healthy() for node in nodes))
        until("there is a key", lambda: former.ask("dns key add", "office").returncode == 0)
        former.text = re.sub("dns: .*\n", "", former.text)
        set_roles(former, "host")
        until("it is a plain host", lambda: roles_of(c1, "d2") == ["host"] and former.is_healthy())
        assert advice in done(c1, "control secure", "--now")
        assert advice in done(c1, "revoke", "d2")
        assert "office" in done(c1, "revoke", "--secrets")
        assert advice not in done(c1, "revoke", "h1")


def test_revoke_advises_no_name_that_means_another():
    """An intruder names the keys that he lets in: like a device that is away, or like an id."""
    with Secure() as cluster:
        c1 = cluster.found()
        evil = cluster.admit("evil", "host")
        with Lite(cluster, "cam", "--join", f"127.0.0.1:{c1.port}", "--service", "video:80") as device:
            until("it is allowed", lambda: c1.ask("allow", "cam", "lite").returncode == 0)
            device.stop()
        token = cluster.dir / "token"
        token.write_text(done(evil, "token create", "--uses", "2"))
        his = [cluster.node(name, "host", f"token_file: {token}\n").start() for name in ("cam", "ab" * 16)]
        until("they are in", lambda: all(node.is_healthy() for node in his))
        told = done(c1, "revoke", "evil")
        assert all(f"`hivemind revoke {node.facts()['node_key']}`" in told for node in his), told
        assert "--secrets" not in told, told


def test_undo_by_the_name_of_a_successor():
    """The machine has come back with a new key, and the old one may be in other hands."""
    with Secure() as cluster:
        c1 = cluster.found()
        cluster.admit("h2", "host")
        for name, machine in ("h1", "h1"), ("h2-nginx", "h2"):
            host = cluster.admit(name, "host")
            old = host.facts()["node_key"]
            done(c1, "revoke", name)
            host.kill()
            shutil.rmtree(host.data)
            allow_what_it_says(c1, host.start())
            until("it is back", host.is_healthy)
            assert f"`hivemind revoke --undo {old}`" in refused(c1, "revoke", "--undo", machine)
            done(host, "leave")
            assert f"`hivemind revoke --undo {old}`" in refused(c1, "revoke", "--undo", machine)
            done(c1, "revoke", "--undo", old)


def test_undo_leaves_a_replaced_nginx_out():
    with Secure() as cluster:
        c1 = cluster.found()
        host, nginx = [cluster.admit(name, "host") for name in ("h1", "h1-nginx")]
        old = nginx.facts()["node_key"]
        done(c1, "revoke", "h1")
        nginx.kill()
        shutil.rmtree(nginx.data)
        allow_what_it_says(c1, nginx.start())
        until("it is back", nginx.is_healthy)
        assert f"unless it has a new key by now, and if it is yours: `hivemind revoke --undo {old}`" in done(c1, "revoke", "--undo", "h1")
        until("the machine is back", lambda: "h1" in c1.members() and host.is_healthy())


def test_roles_that_are_allowed_and_not_taken():
    with Secure() as cluster:
        c1 = cluster.found()
        host, _ = [cluster.admit(name, "host") for name in ("h1", "h1-nginx")]
        done(c1, "allow h1 nginx dns")
        done(c1, "allow h1-nginx nginx")
        done(host, "token create --roles nginx")
        done(c1, "allow --undo h1-nginx nginx")
        assert "h1 at 127.0.0.1 loses role nginx" in done(c1, "revoke h1-nginx")
        assert "lacks role nginx" in refused(host, "token create --roles nginx")
        done(c1, "allow h1 control")
        assert "h1 has role host" in refused(c1, "allow --undo h1 dns host")
        assert "# h1 may take" in done(c1, "allow")
        host.kill()
        until("it is gone", lambda: "h1" not in c1.members())
        assert "dns" not in done(c1, "allow --undo h1 dns")
        assert "has the ids" in refused(c1, "allow --undo h2 dns")
        proposed = re.search(r"# h1 may take .*: hivemind (.*)", done(c1, "allow"))[1]
        assert "may have: host\n" in done(c1, proposed)
        assert "may take" not in done(c1, "allow")
        until("it is back", host.start().is_healthy)
        set_roles(host, "host, control")
        until("it waits", lambda: "hivemind allow h1 control" in said(host))


def test_roles_end_while_a_machine_is_out():
    with Secure() as cluster:
        c1 = cluster.found()
        host = cluster.admit("h1", "host")
        key = host.facts()["node_key"]
        done(c1, "allow h1 nginx dns")
        done(host, "leave")
        assert "nginx" in done(c1, "allow")
        cluster.admit("h1-nginx", "host")
        done(c1, "allow h1-nginx nginx")
        done(c1, "revoke h1-nginx")
        done(c1, "revoke", key)
        done(c1, "allow --undo", key, "dns")
        done(c1, "revoke --undo", key)
        assert "may take" not in done(c1, "allow")


def test_a_second_id_hides_no_role():
    with Secure() as cluster:
        c1 = cluster.found()
        host, twin = cluster.admit("h1", "host"), cluster.node("twin", "dns")
        done(c1, "allow h1 dns")
        twin.data.mkdir(mode=0o700)
        shutil.copy(host.data / "node.key", twin.data)
        until("it is in", twin.start().is_healthy)
        done(twin, "leave")
        assert "# h1 may take" in done(c1, "allow")
        done(c1, "allow --undo h1 dns")
        assert "lacks role dns" in refused(host, "token create --roles dns")


def test_who_waits_under_a_name_saves_no_role():
    with Secure() as cluster:
        c1 = cluster.found()
        server = cluster.admit("d1", "host, dns")
        key = server.facts()["node_key"]
        done(server, "leave")
        server.kill()
        shutil.rmtree(server.data)
        server.start()
        until("it waits", lambda: "hivemind allow d1" in done(c1, "allow"))
        assert f"may have: host\nThat is key {key}" in done(c1, "allow --undo d1 dns")


def test_a_dns_server_without_its_role_stops_answering():
    for restarts in True, False:
        with Secure() as cluster:
            c1 = cluster.found()
            cluster.admit("h1", "host", "services: [{name: web, port: 8080}]\n")
            server = cluster.admit("d1", "host, dns")
            key = server.facts()["node_key"]
            until("it has a copy", lambda: is_served(server, "web") and (server.data / "state").exists())
            server.process.send_signal(signal.SIGSTOP)
            until("it is gone", lambda: "d1" not in c1.members())
            done(c1, "allow --undo", key, "dns")
            if restarts:
                server.kill()
                server.start()
            else:
                server.process.send_signal(signal.SIGCONT)
            until("it knows", lambda: server.logged("access to records withdrawn"))
            until("it is back", lambda: "hivemind allow d1 dns" in said(server) and not (server.data / "state").exists())
            until("resolvers ask another", lambda: (dnsquery.ask(("127.0.0.1", server.dns_port), "web.home.arpa", dnsquery.A) or [0])[0] == SERVFAIL)
            allow_what_it_says(c1, server)
            until("it answers again", lambda: is_served(server, "web"))


def test_a_copy_that_cannot_be_removed_is_not_served():
    with Secure() as cluster:
        c1 = cluster.found()
        server = cluster.admit("d1", "host, dns", "services: [{name: web, port: 8080}]\n")
        copy = server.data / "state"
        until("it has a copy", lambda: is_served(server, "web") and copy.exists())
        server.process.send_signal(signal.SIGSTOP)
        for file in copy, copy.with_suffix(".new"):
            file.unlink(missing_ok=True)
            file.mkdir()
        until("it is gone", lambda: "d1" not in c1.members())
        done(c1, "allow --undo d1 dns")
        server.process.send_signal(signal.SIGCONT)
        until("it knows", lambda: server.logged("stopped serving zones") and not is_served(server, "web"))
        cluster.admit("d2", "dns")
        assert not is_served(server, "web") and not server.logged("access to records withdrawn")
        copy.rmdir()
        until("it starts again", lambda: server.logged("access to records withdrawn"))


def test_who_has_let_a_revoked_machine_in_is_listed_while_away():
    with Secure() as cluster:
        c1 = cluster.found()
        first, token = cluster.admit("h1", "host"), cluster.dir / "token"
        key = first.facts()["node_key"]
        token.write_text(done(first, "token create"))
        until("it is in", cluster.node("h2", "host", f"token_file: {token}\n").start().is_healthy)
        done(first, "leave")
        assert key not in done(c1, "allow")
        assert key in done(c1, "revoke h2") and key in done(c1, "allow")


def test_a_role_that_came_after_the_backup_ends():
    """The server has seen more events than the restored log has."""
    with Secure() as cluster:
        c1 = cluster.found()
        server = cluster.admit("d1", "host", "services: [{name: web, port: 8080}]\n")
        done(c1, "control backup", cluster.dir / "backup")
        set_roles(server, "host, dns", f"dns: {{listen: ['127.0.0.1:{server.dns_port}'], zones: [{{name: home.arpa}}]}}\n")
        allow_what_it_says(c1, server)
        for number in range(5):
            done(cluster.admit(f"h{number}", "host"), "leave")
        until("it answers", lambda: is_served(server, "web"))
        server.stop()
        c1.kill()
        assert hivemind("control", "restore", cluster.dir / "backup", "-c", c1.file, "--yes", "--replace").returncode == 0
        until("it is restored", c1.start().is_healthy)
        server.start()
        until("it knows", lambda: server.logged("access to records withdrawn") and not (server.data / "state").exists())


def test_a_successor_keeps_its_right_to_an_nginx():
    """The keys of a machine and its nginx come in either order."""
    with Secure() as cluster:
        c1 = cluster.found()
        for name in "b1", "b2", "b3", "b4", "b5", "b6":
            former = [cluster.admit(one, "host") for one in (name, f"{name}-nginx")]
            key = former[0].facts()["node_key"]
            for node in former:
                done(c1, "allow", node.name, "nginx")
                done(node, "leave")
                node.kill()
                shutil.rmtree(node.data)
            successor = former[0].start()
            allow_what_it_says(c1, successor)
            until("it is in", successor.is_healthy)
            done(c1, "allow", name, "nginx")
            done(c1, "revoke", key)
            done(successor, "token create --roles nginx")


main()
