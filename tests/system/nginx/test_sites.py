"""Tests site rules in a cluster with two nginx instances, in a private network."""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import threading

import pytest

import namespaces
from cluster import DEADLINE_S, Cluster, free_ports, until
from nginx_program import load_stream_directive, nginx_version
from paths import NGINX_STREAM_MODULE
from site_file import apply, force, route, site
from site_proxy import CONFIG, INTRA, OFFICE, OFFICE_6, SHOP, VISITOR, VISITOR_6, WWW, Proxy, announce, start_application

pytestmark = [
    pytest.mark.plain,
    pytest.mark.namespaces("net"),
    pytest.mark.usefixtures("sbin_in_path"),
    pytest.mark.needs("nginx_module"),
]

GATEWAY, GATEWAY_6, PROXY = "192.168.7.1", "fd07::1", "198.51.100.1"


def code_of(connection):
    with connection:
        return int(connection.recv(100).split()[1])


class Sites(contextlib.ExitStack):
    """A control node, two hosts and two nginx."""

    def __enter__(self):
        namespaces.enter()
        if not os.path.exists("/proc/self/net/dev_snmp6/lan"):
            addresses = VISITOR, VISITOR_6, OFFICE, OFFICE_6, PROXY, GATEWAY, GATEWAY_6, "172.31.0.9", "172.32.0.9", "100.64.0.9"
            lines = ["link add lan type veth peer name router", "link set lan up", "link set router up", "addr add 192.168.7.2/24 dev lan",
                     "addr add fd07::2/64 dev lan nodad", f"route add default via {GATEWAY}", f"route add ::/0 via {GATEWAY_6}",
                     *(f"addr add {address} dev lo {'nodad' * (':' in address)}" for address in addresses)]
            subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)
        with contextlib.ExitStack() as stack:
            cluster = stack.enter_context(Cluster())
            control, dns, *ports = free_ports(4)
            self.control = cluster.add("c1", control, "control, dns, host", f"control: {{bootstrap: true}}\ndns: {{listen: ['127.0.0.1:{dns}'], "
                                       "zones: [{name: example}], vhosts_allow: [example, '*.example', '*.lab.example', '*.own.example']}\n").start()
            until("the control node is ready", self.control.is_healthy)
            self.hosts = [cluster.add(f"h{i}", port, "host", f"join: ['127.0.0.1:{control}']\n").start() for i, port in enumerate(ports)]
            self.proxies = [stack.enter_context(Proxy(cluster, name, control)) for name in ("p1", "p2")]
            for host in self.hosts:
                until("the host is ready", host.is_healthy)
            self.push(stack.pop_all())
        return self

    def answer(self, wanted, *request, **more):
        """Waits until both nginx answer so."""
        for proxy in self.proxies:
            until(f"{request} {more} is answered {wanted}", lambda proxy=proxy: proxy.get(*request, **more) == wanted)


def test_redirect_names_redirect_to_their_site():
    with Sites() as sites:
        one, two = sites.hosts
        shop, other = start_application("shop"), start_application("other")
        announce(two, "shop", shop, "--vhost", SHOP, "--vhost", "second.example")
        apply(sites.control, site(SHOP, "shop", redirects=[WWW, "old.example"]))
        sites.answer(f"308 http://{SHOP}/a%20b?c=%0d", WWW, "/a%20b?c=%0d")
        assert sites.proxies[0].headers["Cache-Control"] == "max-age=3600"
        sites.answer(f"308 https://{SHOP}:8443/", "OLD.example.:8443", X_Forwarded_Proto="https")
        sites.answer(f"308 http://{SHOP}/", WWW, X_Forwarded_Proto="http, https")
        if nginx_version() < (1, 29, 4):  # later versions reject such a port before the module sees the request
            sites.answer("400", f"{WWW}:1@evil.example")
            sites.answer(f"308 http://{SHOP}:1/", f"{WWW}:1.evil.example")
        sites.answer("200 proof", WWW, "/proof")
        for name in SHOP, "second.example":
            sites.answer("200 shop", name)

        # The name of a service comes first in DNS.
        announce(one, "turn", other, "--vhost", "t.example")
        clash = "t.example is a virtual host of service turn, but the name resolves to the instances of service t "
        assert clash in announce(two, "t", other)
        assert clash in announce(one, "turn", other, "--vhost", "t.example")
        assert announce(two, "t", other, "--vhost", "t.example", code=1).count(clash) == 1
        assert "PORT 0 only takes" in announce(sites.control, "turn", 0, "--vhost", "t.example", "--take-over", "--internal", code=2)

        # The last instance is gone, and nginx is reloaded.
        two.signal(signal.SIGKILL)
        until("the host is removed", lambda: "h1" not in sites.control.members(), 40)
        sites.answer("502", SHOP)
        sites.proxies[0].process.send_signal(signal.SIGHUP)
        sites.answer(f"308 http://{SHOP}/", WWW)


def test_only_allowed_clients_reach_an_internal_site():
    with Sites() as sites:
        one = sites.hosts[0]
        intra, proxy = start_application("intra"), sites.proxies[0]
        assert "--internal needs --vhost" in announce(one, "intra", intra, "--internal", code=2)
        apply(sites.control, site(INTRA, "intra", allow=["private", OFFICE, "192.168.7.0/24", "2001:db8:1::/48"], redirects=[f"www.{INTRA}"]))
        announce(one, "intra", intra)
        for source in "127.0.0.1", "::1", "192.168.7.2", "fd07::2", "172.31.0.9", "100.64.0.9", OFFICE, OFFICE_6:
            sites.answer("200 intra", INTRA, source=source)
        for source in VISITOR, VISITOR_6, "172.32.0.9", GATEWAY, GATEWAY_6:
            sites.answer("403", INTRA, source=source)
        log = (proxy.dir / "log").read_text()
        assert f'"{INTRA}" denies access to {VISITOR}.' in log and f"{GATEWAY} (the default gateway" in log, log
        sites.answer("403", f"www.{INTRA}", source=VISITOR)
        sites.answer(f"308 http://{INTRA}/", f"www.{INTRA}")
        sites.answer("200 proof", INTRA, "/proof", VISITOR)
        assert proxy.curl("--unix-socket", proxy.dir / "local", f"http://{INTRA}/") == "200"

        # Behind proxies.
        sites.answer("200 intra", INTRA, X_Forwarded_For=f"10.0.0.1, {OFFICE}:5000,[fd00::1]:5000,::ffff:10.0.0.1")
        for visitor in VISITOR, f"10.0.0.1, {VISITOR}", f"{VISITOR},10.0.0.1", f"10.0.0.1 {VISITOR}", f"::ffff:{VISITOR}", "unknown", "1" * 200:
            sites.answer("403", INTRA, X_Forwarded_For=visitor)
        sites.answer("403", INTRA, X_Forwarded_For="10.0.0.1", x_forwarded_for=VISITOR)
        sites.answer("403", INTRA, X_Real_IP=VISITOR)
        for forwarded in ("proto=https", f"for=10.0.0.1;by={VISITOR};host={VISITOR}", f'For="{OFFICE}:5000", for="10.0.0.1:_port"',
                          'for="[fd00::1]";proto=https,for="[fd00::1]:5000"'):
            sites.answer("200 intra", INTRA, Forwarded=forwarded)
        for forwarded in (f"for={VISITOR}", f'proto=https; FOR="{VISITOR}:_port"', f'for="[{VISITOR_6}]:4711"', f'for="[{VISITOR_6}]"',
                          f"for=10.0.0.1, for={VISITOR}", f"for=10.0.0.1;for={VISITOR}", "for=unknown", "for=_hidden", 'for=""', "for",
                          f'host=", for={VISITOR}', f'for="10.0.0.1, for={VISITOR}', f"for = {VISITOR}", "for=" + "1" * 200):
            sites.answer("403", INTRA, Forwarded=forwarded)
        sites.answer("403", INTRA, Forwarded="for=10.0.0.1", forwarded=f"for={VISITOR}")
        sites.answer("403", INTRA, source=VISITOR, Forwarded="for=10.0.0.1")
        sites.answer("403", INTRA, source=VISITOR, X_Forwarded_For="10.0.0.1")
        for client, code in (VISITOR, 403), ("10.0.0.1", 200):
            assert code_of(proxy.send(f"PROXY TCP4 {client} 10.0.0.2 1 2\r\nGET / HTTP/1.0\r\nHost: {INTRA}\r\n\r\n", "tls", "127.0.0.2", "127.0.0.1")) == code
        sites.answer("403", INTRA, "/real", Client=VISITOR)
        sites.answer("200 intra", INTRA, "/real", PROXY, Client="10.0.0.1")

        # The gateway must be listed by itself, and private addresses need the keyword.
        apply(sites.control, site(INTRA, "intra", allow=[GATEWAY, OFFICE]))
        for source, answer in (GATEWAY, "200 intra"), (OFFICE, "200 intra"), ("192.168.7.2", "403"):
            sites.answer(answer, INTRA, source=source)


def test_rules_cannot_be_bypassed():
    with Sites() as sites:
        one, two = sites.hosts
        intra, shop, proxy = start_application("intra"), start_application("shop"), sites.proxies[0]
        restricted = INTRA, "own.example", "*.lab.example", "*.own.example"
        apply(sites.control, site("open.lab.example", "intra"), *(site(name, "intra", allow=["private"]) for name in restricted))
        announce(one, "intra", intra, *(f"--vhost={name}" for name in restricted), "--internal")
        announce(two, "intra", shop, "--vhost", SHOP, "--vhost", "open.lab.example", "--vhost", "*.example")
        for name in f"{INTRA}:80", f"{INTRA}.", f"{INTRA}.:80", INTRA.upper(), "a.lab.example", "a.b.lab.example":
            sites.answer("200 intra", name)
            sites.answer("403", name, source=VISITOR)
        for name in SHOP, "open.lab.example", "any.example":  # the same service
            sites.answer("200 shop", name, source=VISITOR)
        for path in "/any", "/error", "/cached":
            sites.answer("200 intra", INTRA, path)
            assert proxy.get(INTRA, path, VISITOR) == "403", path
        assert code_of(proxy.send(f"GET http://{INTRA}/ HTTP/1.1\r\nHost: {SHOP}\r\n\r\n")) == 403
        for name in INTRA, f"{INTRA.upper()}.:80":  # which $http_host and FastCGI hand on
            assert code_of(proxy.send(f"GET http://{SHOP}/ HTTP/1.1\r\nHost: {name}\r\n\r\n")) == 403
        # nginx reads no header behind a bad one, so a proxy's X-Forwarded-For would be missed.
        bad = f"GET / HTTP/1.1\r\nHost: {INTRA}\r\nIf-Range: a\r\nIf-Range: b\r\nX-Forwarded-For: {VISITOR}\r\n\r\n"
        assert code_of(proxy.send(bad, source="127.0.0.1")) == 403

        # A server of one's own, by all that leads there.
        for name in "own.example", "alias":
            sites.answer("200 own", name)
            sites.answer("403", name, source=VISITOR)
        for version in "--http1.1", "--http2":
            for name, host in (SHOP, INTRA), ("own.example", "alias"), (SHOP, "own.example"):
                port = proxy.values["tls"]
                request = version, "--resolve", f"{name}:{port}:127.0.0.1", "-H", f"Host: {host}", f"https://{name}:{port}/"
                assert proxy.curl(*request, "--interface", VISITOR) == proxy.curl(*request, "-H", f"X-Forwarded-For: {VISITOR}") == "403", request
                assert proxy.curl(*request) == "200", request

        # A server whose first name is a restricted wildcard, by a public name.
        assert [proxy.get("also.example", "/conf", source)[:3] for source in ("127.0.0.1", VISITOR)] == ["200", "403"]

        # Upstreams that do not go by the request's name.
        for path in f"/named?site={INTRA}", "/app":
            sites.answer("200 intra", SHOP, path)
            assert proxy.get(SHOP, path, VISITOR) == "502", path


def test_an_internal_site_stays_closed_during_faults():
    """A visitor asks both nginx all the while, and gets no page."""
    with Sites() as sites:
        (one, two), (first, second) = sites.hosts, sites.proxies
        intra, answers, ends = start_application("intra"), set(), threading.Event()

        def visit():
            while not ends.wait(0.002):
                answers.update(proxy.get(INTRA, source=VISITOR) for proxy in sites.proxies)

        visitor = threading.Thread(target=visit)
        visitor.start()
        sites.callback(ends.set)
        announce(one, "intra", intra, "--vhost", INTRA, "--internal", code=1)  # waits for the allowlist
        apply(sites.control, site(INTRA, "intra", allow=["private", OFFICE]))
        sites.answer("200 intra", INTRA, "/cached")

        # The last instance is gone. An nginx that has lost its state gets the rule from the cluster.
        one.kill()
        sites.answer("502", INTRA)
        for proxy in sites.proxies:
            assert proxy.get(INTRA, "/cached", VISITOR) == "403"
        second.stop()
        shutil.rmtree(second.dir / "state")
        second.start()
        until("it has a table", lambda: INTRA in second.get("any", "/status"))
        assert second.get(INTRA, "/cached", VISITOR) == "403"
        one.start()
        sites.answer("200 intra", INTRA)

        # A site is closed while requests wait for its instance, or for their own body.
        announce(two, "shop", intra, "--vhost", SHOP)
        sites.answer("200 intra", SHOP)
        slow = second.send(f"GET / HTTP/1.1\r\nHost: {SHOP}\r\nContent-Length: 1\r\n\r\n")
        second.get("any", "/proof")  # nginx has read that by now
        assert two.cli("drain", "shop").returncode == 0
        waiting = [first.send(f"GET /patient HTTP/1.0\r\nHost: {SHOP}\r\n\r\n", source=source) for source in (VISITOR, "127.0.0.1")]
        apply(sites.control, site(SHOP, "shop", allow=["private"]))
        assert two.cli("undrain", "shop").returncode == 0
        assert [code_of(connection) for connection in waiting] == [502, 200]
        slow.sendall(b"x")
        assert code_of(slow) == 502

        ready = (first.dir / "log").read_text().count("reconfiguring")
        first.process.send_signal(signal.SIGHUP)
        until("it is reloaded", lambda: (first.dir / "log").read_text().count("reconfiguring") > ready)
        sites.answer("200 intra", INTRA)

        # Without a quorum, an instance with --internal joins no public name.
        announce(two, "blog", start_application("public"), "--vhost", WWW)
        until("the host is ready", one.is_healthy)
        sites.control.kill()
        announce(one, "blog", intra, "--vhost", WWW, "--internal", "--timeout", "1s", code=5)
        announce(one, "marker", intra, "--timeout", "1s", code=5)
        until("nginx has the uncommitted config", lambda: '"marker"' in first.get("any", "/status"))
        assert {first.get(WWW, source=VISITOR) for _ in range(20)} == {"200 public"}

        # nginx starts from its saved table, and hears from nobody.
        until("the table is saved", lambda: any(OFFICE.encode() in file.read_bytes() for file in (first.dir / "state").glob("table")))
        for node in one, two:
            node.kill()
        for proxy in sites.proxies:
            proxy.stop()
        first.start()
        assert (first.get(INTRA, source=OFFICE), first.get(INTRA, source=VISITOR)) == ("200 intra", "403")
        ends.set()
        visitor.join()
        assert "403" in answers and answers <= {"403", "404", "502", "closed"}, answers


def test_restricted_pages_do_not_outlast_their_route():
    with Sites() as sites:
        for service in "shop", "admin":
            announce(sites.hosts[0], service, start_application(service))
        apply(sites.control, site(SHOP, "shop", route("/cached", "admin", allow=["private"])))
        sites.answer("200 admin", SHOP, "/cached")
        sites.answer("403", SHOP, "/cached", source=VISITOR)
        force(sites.control, site(SHOP, "shop"))
        assert sites.proxies[0].get(SHOP, "/cached", VISITOR) == "200 shop"


def test_previews_inherit_the_allowlist_of_a_private_wildcard():
    with Sites() as sites:
        (one, two), preview = sites.hosts, "a.lab.example"
        announce(one, "intra", start_application("production"), "--vhost", INTRA)
        announce(one, "api", start_application("api"))
        sites.answer("200 production", SHOP, "/app", source=VISITOR)
        apply(sites.control, site("*.lab.example", "lab", route("/api", "api"), route("/v1", "lab"), allow=[OFFICE]))
        announce(two, "intra", start_application("preview"), "--vhost", preview)
        for path, page in ("/", "preview"), ("/api", "api"), ("/v1", "preview"):
            sites.answer(f"200 {page}", preview, path, source=OFFICE)
            sites.answer("403", preview, path, source=VISITOR)
        sites.answer("200 production", INTRA, source=VISITOR)
        sites.answer("502", SHOP, "/app", source=VISITOR)  # an upstream with service= can reach the preview

        force(sites.control, site("*.lab.example", "lab"))
        sites.answer("200 preview", preview, "/api", source=VISITOR)


def test_sessions_survive_drains_and_follow_the_primary():
    """Cookies hold at both nginx over a drain and a reload. TCP sessions follow a primary as that of Patroni."""
    with Sites() as sites:
        ports = [start_application(name) for name in ("0", "1")]
        doors, checks = free_ports(2), free_ports(2)

        def reload():
            for proxy, door in zip(sites.proxies, doors):
                (proxy.dir / "conf").write_text(CONFIG.replace("vhost=$host;", "vhost=$host sticky=srv;").replace("user root;", f"""
                    {load_stream_directive()} load_module {NGINX_STREAM_MODULE}; user root;
                    stream {{ upstream db {{ hivemind service=db close=failing; }} server {{ listen 127.0.0.1:{door}; proxy_pass db; }} }}
                    """) % proxy.values)
                ended = (proxy.dir / "log").read_text().count("exited with")
                proxy.process.send_signal(signal.SIGHUP)
                until("the old worker and node are gone", lambda: (proxy.dir / "log").read_text().count("exited with") >= ended + 2)

        def stay():
            for proxy in sites.proxies * 5:
                for page, cookie in cookies.items():
                    assert (proxy.get(SHOP, Cookie=cookie), proxy.headers["Set-Cookie"]) == (page, None)

        for host, port in zip(sites.hosts, ports):
            announce(host, "shop", port, "--vhost", SHOP)
        reload()
        cookies, first = {}, sites.proxies[0]
        until("both have a visitor", lambda: cookies.update({first.get(SHOP): first.headers["Set-Cookie"].split(";")[0]}) or len(cookies) == 2)
        assert sites.hosts[0].cli("drain").returncode == 0
        for proxy in sites.proxies:
            until("it gets no new visitors", lambda: {proxy.get(SHOP) for _ in range(20)} == {"200 1"})
        stay()
        reload()
        stay()
        undrained = sites.hosts[0].cli("undrain")
        assert undrained.returncode == 0, undrained
        first.get(SHOP, X_Forwarded_Proto="https")
        assert first.headers["Set-Cookie"].endswith("; Secure")

        # A new version that never passes its check.
        assert sites.hosts[0].cli("withdraw", "shop").returncode == 0
        sites.hosts[0].cli("announce", "shop", ports[0], "--vhost", SHOP, "--check", f"tcp:{checks[0]}", "--timeout", "1s")
        sites.answer("200 1", SHOP, Cookie=cookies["200 0"])
        assert sites.hosts[1].cli("withdraw", "shop").returncode == 0
        sites.answer("200 0", SHOP, Cookie=cookies["200 0"])

        def query(door):
            with socket.create_connection(("127.0.0.1", door), DEADLINE_S) as session, contextlib.suppress(ConnectionError):
                session.sendall(b"GET / HTTP/1.0\r\n\r\n")
                return session.makefile().read()[-1:]
            return None

        for host, port, check in zip(sites.hosts, ports, checks):
            host.cli("announce", "db", port, "--check", f"tcp:{check}", "--timeout", "1s")
        sessions = []
        for primary, check in enumerate(checks):
            with socket.create_server(("127.0.0.1", check)):
                for door in doors:
                    until("sessions go to the primary", lambda: {query(door) for _ in range(10)} == {str(primary)}, 40)
                assert [session.recv(1) for session in sessions] == [b""] * len(sessions), "those at the last one have ended"
                sessions = [sites.enter_context(socket.create_connection(("127.0.0.1", door), DEADLINE_S)) for door in doors]
        assert any("[error]" in line and "close=failing" in line for line in (first.dir / "log").read_text().splitlines())
