"""Tests that announce and undrain report the health of the instance and the settings that it loses."""

import contextlib
import json
import shlex
import socket
import subprocess

from cluster import HIVEMIND, Cluster, free_ports, hivemind, until
from site_file import force, route, site
from web_servers import NAME, serve_plain, serve_tls


@contextlib.contextmanager
def single_node():
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n").start()
        until("the node is healthy", node.is_healthy)
        yield node


def expect_report(node, command, status, warning="", code=0):
    done = node.cli(*shlex.split(command), "--format", "json")
    assert done.returncode == code and json.loads(done.stdout)["status"] == status and warning in done.stderr, done


def test_status_follows_the_first_check():
    with single_node() as node:
        announce = f"announce web {serve_plain()} --vhost {NAME}"
        expect_report(node, f"{announce} --check /missing", "NOT_READY", "HTTP status 421")
        expect_report(node, "undrain web", "NOT_READY", "HTTP status 421")
        expect_report(node, f"{announce} --check /health", "OK")
        assert node.json("services", "web")[0]["served"]
        # The second check inherits the health `passing`, but has never passed.
        expect_report(node, f"{announce} --check /health --check /missing", "NOT_READY", "HTTP status 421")
        expect_report(node, "drain web", "OK")
        expect_report(node, f"{announce} --check /health", "NOT_READY", "web is drained")
        expect_report(node, "undrain web", "OK")
        expect_report(node, "announce job 9 --tag check=told", "NOT_READY", "has not passed")
        with socket.create_server(("127.0.0.1", 0)) as unresponsive:
            expect_report(node, f"announce slow {unresponsive.getsockname()[1]} --check /", "NOT_READY", "timed out")


def test_a_check_url_sets_the_host_header_and_the_server_name():
    with single_node() as node:
        port, tls_port = serve_plain(), serve_tls(node.dir)
        expect_report(node, f"announce bare {port} --check /health", "NOT_READY", f"HTTP status 421 (Host: 127.0.0.1:{port})")
        expect_report(node, f"announce other {port} --vhost {NAME} --check http://other.example/health", "NOT_READY",
                      "HTTP status 421 (Host: other.example)")
        expect_report(node, f"announce other-tls {tls_port} --check https://other.example/health", "NOT_READY", "TLS: ")
        checks = {"plain": f"{port} --check http://{NAME}/health",
                  "tls": f"{tls_port} --check https://{NAME}/health",
                  "second-port": f"{port} --check https://{NAME}:{tls_port}/health",
                  "tagged": f"{port} --tag 'check=/health name=sni={NAME}'"}
        for name, arguments in checks.items():
            expect_report(node, f"announce {name} {arguments} --wait-healthy", "OK")
        # Release 2.0 reads this tag, so its daemon can run the check, also after a rollback.
        assert node.json("services", "plain")[0]["tags"] == [f"check=/health name=sni={NAME}"]
        node.stop()
        until("the node is healthy", node.start().is_healthy)
        for name in checks:
            expect_report(node, f"undrain {name} --wait-healthy", "OK")


def test_a_check_that_gains_a_host_name_is_not_reported_as_dropped():
    with single_node() as node:
        port = serve_plain()
        assert node.cli("announce", "shop", port, "--check", "/health").returncode == 0
        assert "drops settings" not in node.cli("announce", "shop", port, "--check", f"http://{NAME}/health").stderr
        assert f"--tag 'check=/health name=sni={NAME}'" in node.cli("announce", "shop", port, "--check", "/health").stderr
        assert "drops settings" not in node.cli("announce", "shop", port, "--check", "/other").stderr
        assert "--tag check=/other" in node.cli("announce", "shop", port).stderr


def test_an_invalid_check_url_is_not_taken_for_a_command():
    for url in ("http://127.0.0.1:8080/health", "http://[::1]/health", "https://shop", "http://shop:65536/", "http:///health",
                "http://user@shop/", "http://*.example/", "HTTP://shop/a b"):
        done = hivemind("announce", "shop", 80, "--check", url)
        assert done.returncode == 2 and "use http[s]://NAME[:PORT]/PATH" in done.stderr, done


def test_check_commands_combine_with_other_checks():
    with single_node() as node:
        port = serve_plain()
        checks = {"passes": ["tcp", f"http://{NAME}/health", "exit 0 # it's fine", "true"], "bad-page": ["/missing", "true"],
                  "bad-first": ["false", "true"], "bad-last": ["tcp", "exit 0", "false"]}
        for name, values in checks.items():
            done = node.cli("announce", name, port, *(f"--check={value}" for value in values))
            assert done.returncode == 0, done
        expect_report(node, "undrain passes --wait-healthy", "OK")
        for name in "bad-page", "bad-first", "bad-last":
            expect_report(node, f"undrain {name}", "NOT_READY", "status")


def test_wait_healthy_fails_until_the_check_passes():
    with single_node() as node:
        port, = free_ports(1)
        assert node.cli("announce web 80 --wait-healthy=soon").returncode == 2
        assert node.cli("undrain --wait-healthy=soon").returncode == 2
        expect_report(node, f"announce plain {port} --wait-healthy=300ms", "NOT_READY", "nothing listens", code=1)
        expect_report(node, "undrain plain --wait-healthy=300ms", "NOT_READY", "nothing listens", code=1)
        announce = f"announce web {port} --check tcp --wait-healthy"
        expect_report(node, f"{announce}=300ms", "NOT_READY", "refused", code=1)
        with subprocess.Popen([HIVEMIND, *announce.split(), "--socket", node.socket], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as waiting:
            assert "waiting: " in waiting.stderr.readline()
            with socket.create_server(("127.0.0.1", port)):
                assert waiting.wait() == 0, waiting.stderr.read()
                assert node.json("services", "web")[0]["served"]
                expect_report(node, "drain", "OK")
                expect_report(node, f"{announce}=300ms", "NOT_READY", "web is drained", code=1)
                expect_report(node, "undrain --wait-healthy", "OK")


def test_wait_healthy_ignores_an_earlier_pass():
    """A deployment restarts the application, and repeats the command before the next regular check."""
    with single_node() as node:
        for service, command in ("web", "announce web {port} --tag {tag}"), ("api", "undrain api"):
            tag = "'check=tcp every=3600000'"
            with socket.create_server(("127.0.0.1", 0)) as application:
                port = application.getsockname()[1]
                expect_report(node, f"announce {service} {port} --tag {tag}", "OK")
                expect_report(node, command.format(port=port, tag=tag), "OK")
            expect_report(node, command.format(port=port, tag=tag), "NOT_READY", "refused")


def test_wait_healthy_needs_the_service_port_although_the_check_uses_another():
    with single_node() as node:
        port, = free_ports(1)
        announce = f"announce web {port} --check tcp:{serve_plain()} --wait-healthy"
        expect_report(node, f"{announce}=300ms", "NOT_READY", "nothing listens", code=1)
        with socket.create_server(("127.0.0.1", port)):
            expect_report(node, announce, "OK")


def test_wait_healthy_fails_for_a_site_without_nginx():
    with single_node() as node:
        announce = f"announce web {serve_plain()} --vhost {NAME}"
        expect_report(node, announce, "OK")
        for command in announce, "undrain":
            expect_report(node, f"{command} --wait-healthy=300ms", "NOT_READY", "no nginx node", code=1)


def test_an_internal_instance_waits_for_an_allowlist():
    with single_node() as node:
        expect_report(node, "announce admin 8080 --vhost a.example --internal", "NAME_TAKEN", code=1)
        assert "a.example has no IP allowlist" in node.cli("announce admin 8080 --vhost a.example --internal").stderr
        assert "site file" in node.facts()["failing service admin"]
        assert "needs a declaration with an allowlist" in node.cli("services", "admin").stdout
        expect_report(node, "announce admin 8080 --vhost a.example", "OK", "and add: --internal")
        expect_report(node, "announce admin 8080 --vhost a.example --internal", "NAME_TAKEN", code=1)
        force(node, site("a.example", "admin", allow=["private"]))
        until("the host learns of the grant", lambda: "failing service admin" not in node.facts())
        expect_report(node, "announce admin 8080 --vhost a.example --internal", "OK")
        assert "drops settings" not in node.cli("announce", "admin", 8080).stderr


def test_a_replacement_needs_force_to_take_the_last_instance_from_a_declared_site():
    with single_node() as node:
        force(node, site("shop.example", "shop", route("/api", "api")))
        for command in "announce shop 8080", "announce api 8081", "announce shop 8080 --vhost shop.example":
            expect_report(node, command, "OK")
        for command, loss in (("announce shop 8080 --vhost new.example", "shop.example."),
                              ("announce shop 8080 --vhost shop.example --internal", "shop.example."),
                              ("announce api 8081 --vhost api.example", "shop.example/api.")):
            done = node.cli(command)
            assert done.returncode == 1 and f"no working instance would remain for {loss}" in done.stderr, done
        assert [(one["vhosts"], one["tags"]) for one in node.json("services")] == [([], []), (["shop.example"], [])]
        expect_report(node, "announce api 8082", "OK")
        expect_report(node, "announce api 8081 --vhost api.example", "OK")
        expect_report(node, "announce api 8082 --vhost api.example --force", "OK")


def test_a_lost_site_is_reported_with_the_option_that_restores_it():
    with single_node() as node:
        force(node, site("shop.example", "shop"))
        for command in "announce shop 8080", "announce blog 8081 --vhost blog.example":
            expect_report(node, command, "OK")
        for command, advice in (("announce blog 8081 --vhost news.example", "announce blog with --vhost blog.example\n"),
                                ("announce shop 8080 --vhost new.example --force", "announce shop without --vhost\n"),
                                ("withdraw blog", "announce blog with --vhost news.example\n")):
            done = node.cli(command)
            assert f"so the site is unavailable. To restore the site, {advice}" in done.stderr, done
            assert "`hivemind announce`" not in done.stderr, done


def test_a_replacement_reports_the_settings_that_it_drops():
    with single_node() as node:
        def dropped_by(options):
            done = node.cli("announce", "shop", 8080, *shlex.split(options), "--format", "json")
            assert done.returncode == 0, done
            return done.stderr.partition("and add: ")[2].strip()

        settings = ("--vhost a.example "
                    "--sticky=srv --backend-https --tag check=none --tag 'a $b' --weight 3 --ttl 600s")
        assert dropped_by(settings) == "" and dropped_by(settings) == ""
        assert shlex.split(dropped_by("")) == shlex.split(settings)
        dropped_by(settings)
        replaced = "--vhost a.example --vhost b.example --sticky=id --check none --weight 1 --ttl 1h"
        assert dropped_by(replaced) == "--backend-https --tag 'a $b'"
        dropped_by(" ".join(f"--vhost {'x' * 60}.n{i}.example" for i in range(64)))
        assert dropped_by("").endswith(" more)")
        assert dropped_by("--udp") == "" and dropped_by("") == "--udp"


def test_a_check_command_reports_the_dropped_ttl():
    with single_node() as node:
        assert node.cli("announce", "shop", 8080, "--ttl", "600s").returncode == 0
        assert "has lost --ttl 600s" in node.cli("announce", "shop", 8080, "--check", "true").stderr
        assert "--ttl" not in node.cli("announce", "shop", 8080).stderr


def test_status_does_not_report_a_role_as_waiting_with_another_token():
    """The services of such a node are served, so its status must not claim that the role is waiting."""
    with Cluster() as cluster:
        ports = free_ports(2)
        control = cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n").start()
        until("the control node is healthy", control.is_healthy)
        host = cluster.add("h1", ports[1], "host", f"join: [127.0.0.1:{ports[0]}]\ntoken_file: {cluster.nginx_token}\n"
                                                   "services: [{name: web, port: 9}]\n").start()
        until("the service is listed", lambda: control.json("services", "web"))
        until("the host is healthy", host.is_healthy)
        assert "hivemind allow h1 host" in host.json("status")["summary"]
        assert control.cli("allow", "h1", "host").returncode == 0
        until("the advice disappears", lambda: host.json("status")["summary"] == "healthy")
        assert control.json("services", "web")


def test_a_tcp_check_of_mysql_causes_a_warning():
    with single_node() as node, socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        assert "MySQL" not in node.cli("announce", "db", port, "--check", "tcp").stderr
        assert "MySQL" in node.cli("announce", "db", port, "--check", "tcp:3306").stderr
