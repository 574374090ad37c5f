"""Tests site rules in a cluster with two nginx instances, in a private network."""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import threading

import pytest

import cluster as system
import namespaces
from cluster import BUILD, DEADLINE_S, Cluster, free_ports, until
from nginx_program import load_stream_directive, nginx_version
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


def test_redirect():
    with Sites() as sites:
        one, two = sites.hosts
        shop, other = start_application("shop"), start_application("other")
        for wrong in (), ("--vhost", f"*.{SHOP}"):
            assert "--redirect needs --vhost" in announce(one, "shop", shop, "--redirect", WWW, *wrong, code=2)
        assert "cannot be both" in announce(one, "shop", shop, "--redirect", WWW.upper(), "--vhost", SHOP, "--vhost", WWW, code=2)
        announce(one, "shop", shop, "--redirect", WWW, "--vhost", SHOP, "--redirect", "Old.example", "--vhost", "second.example")
        sites.answer(f"308 http://{SHOP}/a%20b?c=%0d", WWW, "/a%20b?c=%0d")
        assert sites.proxies[0].headers["Cache-Control"] == "max-age=3600"
        sites.answer(f"308 https://{SHOP}:8443/", "OLD.example.:8443", X_Forwarded_Proto="https")
        sites.answer(f"308 http://{SHOP}/", WWW, X_Forwarded_Proto="http, https")
        if nginx_version() < (1, 29, 4):  # later versions reject such a port before the module sees the request
            sites.answer(f"308 http://{SHOP}:1/", f"{WWW}:1@evil.example")
        sites.answer("200 proof", WWW, "/proof")
        for name in SHOP, "second.example":
            sites.answer("200 shop", name)

        # A tag names its site in the same ways as `vhosts` does.
        announce(two, "dot", other, "--vhost", "main.example", "--vhost", "dot.example", "--tag", "redirect=DOT.example.")
        sites.answer("308 http://main.example/", "dot.example")
        turned = "dot", other, "--vhost", "dot.example", "--redirect", "main.example"
        assert "redirect loop" in announce(two, *turned) and "redirect loop" not in announce(two, *turned)
        assert "add: --vhost dot.example --redirect main.example" in announce(two, "dot", other)

        # Machines that disagree, while the redirect is turned round.
        for option in "--vhost", "--redirect":
            announce(two, "shop", shop, "--vhost", WWW, option, SHOP)
            for name in SHOP, WWW:
                sites.answer("200 shop", name)
        assert one.cli("withdraw", "shop").returncode == 0
        sites.answer(f"308 http://{WWW}/", SHOP)
        sites.answer("200 shop", WWW)

        # Two services want one name. The redirect begins when the site is that of the same service.
        assert f"{WWW} belongs to service shop" in announce(one, "other", other, "--vhost", WWW, "--redirect", "w.example", code=1)
        sites.answer("200 other", "w.example")
        announce(two, "shop", shop, "--vhost", "new.example", "--redirect", SHOP)
        sites.answer(f"308 http://{WWW}/", "w.example")

        # Of two targets the one of an instance that gets requests counts.
        for host, name in (one, "blue.example"), (two, "green.example"):
            announce(host, "turn", other, "--vhost", name, "--redirect", "t.example")
        assert two.cli("drain", "shop").returncode == 0
        for host, lost, name in (one, "blue.example", "green.example"), (two, "green.example", "blue.example"):
            output = host.cli("drain", *["turn"] * (host is two)).stderr
            assert f"no instance of turn is left for {lost}" in output and "of shop" not in output, output
            sites.answer(f"308 http://{name}/", "t.example")
            assert host.cli("undrain").returncode == 0

        # The name of a service comes first in DNS.
        clash = "t.example is a virtual host of service turn, but the name resolves to the instances of service t "
        assert clash in announce(two, "t", other)
        assert clash in announce(one, "turn", other, "--vhost", "blue.example", "--redirect", "t.example")
        assert announce(two, "t", other, "--vhost", "t.example", code=1).count(clash) == 1
        for option in "--internal", "--public", "--redirect=t.example":
            assert "PORT 0 only takes" in announce(sites.control, "turn", 0, "--vhost", "blue.example", "--take-over", option, code=2)

        # The last instance is gone, and nginx is reloaded.
        two.signal(signal.SIGKILL)
        until("the host is removed", lambda: "h1" not in sites.control.members(), 40)
        sites.answer("502", "new.example")
        sites.proxies[0].process.send_signal(signal.SIGHUP)
        sites.answer("308 http://new.example/", SHOP)


def test_internal_clients():
    with Sites() as sites:
        one, two = sites.hosts
        intra, proxy = start_application("intra"), sites.proxies[0]
        site = "intra", intra, "--vhost", INTRA
        assert "--internal needs --vhost" in announce(one, "intra", intra, "--internal", code=2)
        assert "needs a virtual host" in announce(one, "intra", intra, "--tag", "allow=private", code=2)
        announce(one, "text", intra, "--tag", "allow=europe")
        for wrong in "", "office", "10.0.0.1,", "10.0.0.1:80", "203.0.113.7/2", "0.0.0.0/0", "10.0.0.0/33":
            assert "is not a list of networks" in announce(one, *site, "--internal", f"--allow-from={wrong}", code=2)
            assert "is not a list of networks" in announce(one, *site, "--tag", f"allow={wrong}", code=2)

        announce(one, *site, "--internal", f"--allow-from={OFFICE},192.168.7.0/24", "--internal", "--allow-from=2001:db8:1::/48", "--redirect", f"www.{INTRA}")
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

        # Each instance that says something has to allow the visitor.
        second = site[0], start_application("intra"), *site[2:]
        assert "Access stays restricted" in announce(two, *second, "--public")
        sites.answer("403", INTRA, source=VISITOR)
        announce(two, *second, "--internal", f"--allow-from={VISITOR},{OFFICE_6},{GATEWAY}")
        for source, answer in (OFFICE, "403"), (VISITOR, "403"), (GATEWAY, "403"), (OFFICE_6, "200 intra"):
            sites.answer(answer, INTRA, source=source)
        assert "is still restricted" in announce(one, *site, code=1)
        sites.answer("200 intra", INTRA, source=GATEWAY)

        # Without --internal, private addresses are not allowed.
        announce(one, "partner", intra, "--vhost", "partner.example", "--allow-from", OFFICE)
        sites.answer("200 intra", "partner.example", source=OFFICE)
        sites.answer("403", "partner.example", source="192.168.7.2")

        # A refused announcement keeps the site without the tag, and so does one that forgets it.
        announce(one, "shop", 1, "--vhost", SHOP)
        assert one.cli("withdraw", "intra").returncode == 0
        announce(two, *second[:2], "--vhost", SHOP, code=1)
        announce(two, *second, code=1)
        sites.answer("403", INTRA, source="172.32.0.9")
        announce(two, *second, "--public")
        sites.answer("200 intra", INTRA, source="172.32.0.9")

        # That has ended one rule, and ends no later one.
        assert "allowlist also applies to that instance" in announce(one, *site, "--internal")
        assert one.cli("withdraw", "intra").returncode == 0
        assert two.cli("drain").returncode == 0 == two.cli("undrain").returncode
        sites.answer("403", INTRA, source="172.32.0.9")
        sites.control.signal(signal.SIGSTOP)
        assert "was not saved" in announce(two, *second, "--public", "--timeout", "1s", code=5)
        sites.control.signal(signal.SIGCONT)
        until("the tag is gone", lambda: not two.json("services", "intra")[0]["tags"])
        assert "--public needs --vhost" in announce(two, *second[:2], "--public", code=2)


def test_rules_cannot_be_bypassed():
    with Sites() as sites:
        one, two = sites.hosts
        intra, shop, proxy = start_application("intra"), start_application("shop"), sites.proxies[0]
        announce(one, "intra", intra, "--vhost", INTRA, "--vhost", "own.example", "--vhost", "*.lab.example", "--internal")
        announce(two, "intra", shop, "--vhost", SHOP, "--vhost", "open.lab.example", "--vhost", "*.example", "--public")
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

        # Upstreams that do not go by the request's name.
        for path in f"/named?site={INTRA}", "/app":
            sites.answer("200 intra", SHOP, path)
            assert proxy.get(SHOP, path, VISITOR) == "502", path


def test_fault_scenarios():
    """A visitor asks both nginx all the while, and gets no page."""
    with Sites() as sites:
        (one, two), (first, second) = sites.hosts, sites.proxies
        intra, answers, ends = start_application("intra"), set(), threading.Event()
        site = "intra", intra, "--vhost", INTRA

        def visit():
            while not ends.wait(0.002):
                answers.update(proxy.get(INTRA, source=VISITOR) for proxy in sites.proxies)

        visitor = threading.Thread(target=visit)
        visitor.start()
        sites.callback(ends.set)
        announce(one, *site, "--internal")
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
        announce(two, "shop", intra, "--vhost", SHOP, "--internal")
        assert two.cli("undrain", "shop").returncode == 0
        assert [code_of(connection) for connection in waiting] == [502, 200]
        slow.sendall(b"x")
        assert code_of(slow) == 502

        ready = (first.dir / "log").read_text().count("reconfiguring")
        first.process.send_signal(signal.SIGHUP)
        until("it is reloaded", lambda: (first.dir / "log").read_text().count("reconfiguring") > ready)
        sites.answer("200 intra", INTRA)

        # Without a quorum tags of known sites count at once, and new names wait.
        until("the host is ready", one.is_healthy)
        announce(one, *site, "--internal")
        sites.control.kill()
        announce(one, *site, "--internal", f"--allow-from={OFFICE}", "--redirect", WWW, "--timeout", "1s", code=5)
        sites.answer("200 intra", INTRA, source=OFFICE)
        sites.answer("404", WWW)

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


def test_a_rule_outlasts_its_site():
    with Sites() as sites:
        (one, two), (first, second) = sites.hosts, sites.proxies
        intra, own = start_application("intra"), "own.example"

        def is_closed():
            for proxy in sites.proxies:
                until("the site is gone", lambda: '"service":"intra"' not in proxy.get("any", "/status"), 40)
                assert [proxy.get(own, source=source) for source in (VISITOR, OFFICE)] == ["403", "200 own"]
                assert [proxy.get(INTRA, source=source) for source in (VISITOR, OFFICE)] == ["403", "502"]
                assert proxy.get(INTRA, "/cached", VISITOR) == "403"

        announce(one, "intra", intra, "--vhost", INTRA, "--vhost", own, "--internal", f"--allow-from={OFFICE}")
        sites.answer("200 intra", INTRA, "/cached")
        assert one.cli("leave").returncode == 0
        is_closed()
        assert "until the name is announced with --public" in (first.dir / "log").read_text()

        # The service returns without its sites. One nginx is restarted, and the other one is new.
        announce(two, "intra", intra)
        for proxy in sites.proxies:
            proxy.stop()
        shutil.rmtree(second.dir / "state")
        for proxy in sites.proxies:
            proxy.__enter__()
        is_closed()

        # Neither taking the name opens it, nor announcing it. --public does, and it stays open without the service.
        announce(sites.control, "other", 0, "--vhost", own, "--take-over")
        is_closed()
        assert f"{own} is still restricted by an earlier --internal" in announce(two, "other", intra, "--vhost", own, code=1)
        assert "is still restricted" in two.cli("doctor").stdout
        sites.answer("200 own", own, source=OFFICE)
        sites.answer("403", own, source=VISITOR)
        # An upstream with service= has the kept rule, too.
        announce(two, "intra", intra, "--vhost", INTRA, code=1)
        sites.answer("200 intra", SHOP, "/app", source=OFFICE)
        sites.answer("502", SHOP, "/app", source=VISITOR)
        announce(two, "intra", intra)
        announce(two, "other", intra, "--vhost", own, "--public")
        sites.answer("200 own", own, source=VISITOR)
        assert two.cli("withdraw", "other").returncode == 0
        for proxy in sites.proxies:
            until("the site is gone", lambda: own not in proxy.get("any", "/status"), 40)
        sites.answer("200 own", own, source=VISITOR)
        sites.answer("403", INTRA, source=VISITOR)


def test_rules_of_a_failed_host_keep_applying():
    with Sites() as sites:
        (one, two), second, control, app = sites.hosts, sites.proxies[1], sites.control, start_application("app")
        wiki, lost_app = ("wiki", app, "--vhost", "wiki.example"), start_application("app")
        restricted = ("wiki.example", "/"), (SHOP, "/admin")
        announce(two, *wiki, f"--allow-from={OFFICE},{VISITOR}")
        announce(one, "wiki", lost_app, "--vhost", "wiki.example", f"--allow-from={OFFICE}")
        for service, *options in ("admin", "--vhost", INTRA, f"--allow-from={OFFICE}"), ("shop", "--vhost", SHOP, "--redirect", WWW, "--route", "/admin=admin"):
            announce(one, service, lost_app, *options)
            announce(two, service, app)

        def check_rules():
            for request in restricted:
                sites.answer("200 app", *request, source=OFFICE)
                assert [proxy.get(*request, source=VISITOR) for proxy in sites.proxies] == ["403", "403"], request
            sites.answer(f"308 http://{SHOP}/", WWW)

        check_rules()
        one.kill()
        for proxy in sites.proxies:
            until("the host is removed", lambda: '"h0"' not in proxy.get("any", "/status"))
        check_rules()
        assert "its rules for wiki.example (service wiki) still apply" in control.cli("doctor").stdout

        # An instance restarts, and an nginx loses its state.
        assert two.cli("withdraw", "wiki").returncode == 0
        announce(two, *wiki, f"--allow-from={OFFICE},{VISITOR}")
        second.stop()
        shutil.rmtree(second.dir / "state")
        second.__enter__()
        check_rules()

        def forget(name):
            return control.cli("forget", name)

        assert "machine nobody not found" in forget("nobody").stderr
        assert "no longer apply" in forget("wiki").stdout
        sites.answer("200 app", *restricted[0], source=VISITOR)
        sites.answer("403", *restricted[1], source=VISITOR)
        assert "no longer apply" in forget("h0").stdout
        sites.answer("200 app", *restricted[1], source=VISITOR)
        sites.answer("200 app", WWW)


def test_alias_that_a_scale_in_restricts_is_reported():
    """Only the denial of /api/admin is new: /v1 and /v2 lead to the application that /admin restricts."""
    with Sites() as sites:
        (old, new), control = sites.hosts, sites.control
        shop = start_application("shop")
        for host in old, new:
            announce(host, "admin", start_application("admin"), "--vhost", INTRA, f"--allow-from={OFFICE}")
        announce(new, "api", start_application("api"))
        announce(new, "twin", shop)
        site = "shop", shop, "--vhost", SHOP, "--route=/admin=admin", "--route=/v1=shop,strip", "--route=/v2=twin,strip"
        announce(new, *site, "--route=/api=api,strip")
        sites.answer("200 api", SHOP, "/api/admin", source=VISITOR)
        old.kill()
        sites.answer("403", SHOP, "/api/admin", source=VISITOR)
        until("the denial is reported", lambda: f"of h0 denies clients of {SHOP}/api/admin" in control.cli("doctor").stdout)
        announce(new, *site)
        assert "denies clients" not in control.cli("doctor").stdout
        announce(new, *site, "--route=/api=api,strip")
        assert control.cli("forget", "h0").returncode == 0
        sites.answer("200 api", SHOP, "/api/admin", source=VISITOR)
        assert "denies clients" not in control.cli("doctor").stdout


def test_retained_routes_only_deny():
    with Sites() as sites:
        (old, new), control = sites.hosts, sites.control
        shop = "shop", start_application("shop"), "--vhost", SHOP
        announce(control, "admin", start_application("admin"), "--vhost", INTRA, f"--allow-from={OFFICE}")
        announce(old, "api1", start_application("api1"))
        announce(old, *shop, "--route=/api=api1", "--route=/search=api1", "--route=/admin=admin", "--route=/admin/help=shop")
        announce(new, "api2", start_application("api2"))
        announce(new, *shop, "--route=/api=api2", "--route=/v1=shop,strip")
        sites.answer("200 shop", SHOP, "/admin/help", source=VISITOR)
        old.kill()
        sites.answer("200 api2", SHOP, "/api", source=VISITOR)
        sites.answer("200 shop", SHOP, "/search", source=VISITOR)
        for path in "/admin", "/admin/help", "/ADMIN;x", "/v1/admin":
            sites.answer("403", SHOP, path, source=VISITOR)
            sites.answer("200 shop", SHOP, path, source=OFFICE)
        report = control.cli("doctor").stdout
        assert f"a retained rule of h0 denies clients of {SHOP}/admin" in report and "hivemind site export" in report, report

        assert "open" not in control.cli("withdraw", "admin").stderr
        sites.answer("403", SHOP, "/admin", source=OFFICE)
        assert control.cli("forget", "h0").returncode == 0
        sites.answer("200 shop", SHOP, "/admin", source=VISITOR)
        assert "retained" not in control.cli("doctor").stdout


def test_rules_of_an_expired_instance_keep_applying():
    with Sites() as sites:
        (one, two), app = sites.hosts, start_application("app")
        shop = "shop", start_application("app"), "--vhost", SHOP
        announce(two, "admin", start_application("admin"), "--vhost", INTRA, f"--allow-from={OFFICE}")
        announce(two, "shop", app, "--vhost", SHOP)
        announce(one, *shop, "--route", "/admin=admin", "--ttl", "2s")

        def is_removed():
            assert [proxy.get(SHOP, "/admin", VISITOR) for proxy in sites.proxies] == ["403", "403"]
            return "h0" not in sites.control.cli("services", "shop").stdout

        until("the instance is removed", is_removed)
        assert "route=/admin=admin. To end them, run `hivemind forget h0`" in announce(two, "shop", app, "--vhost", SHOP)
        assert "retained" not in announce(two, "shop", app, "--vhost", SHOP, "--route", "/admin=admin")
        announce(two, "shop", app, "--vhost", SHOP)
        assert is_removed()
        assert "retained" not in announce(one, *shop)
        sites.answer("200 app", SHOP, "/admin", source=VISITOR)


def test_stored_allowlist_of_an_expired_instance_keeps_restricting_routes():
    with Sites() as sites:
        (one, two), admin = sites.hosts, ("admin", start_application("admin"))
        announce(two, "admin", start_application("admin"))
        announce(two, "shop", start_application("shop"), "--vhost", SHOP, "--route", "/admin=admin")
        announce(one, *admin, "--vhost", INTRA, f"--allow-from={OFFICE}")
        one.cli("announce", *admin, "--vhost", INTRA, "--ttl", "1s")
        until("the instance is removed", lambda: '"h0"' not in sites.proxies[0].get("any", "/status"))
        assert sites.proxies[0].get(SHOP, "/admin", VISITOR) == "403"
        assert f"a retained rule of h0 denies clients of {SHOP}/admin" in sites.control.cli("doctor").stdout


def test_a_route_without_instances_bypasses_the_cache():
    with Sites() as sites:
        host = sites.hosts[0]
        announce(host, "admin", start_application("admin"), "--vhost", INTRA, "--internal")
        announce(host, "shop", start_application("shop"), "--vhost", SHOP, "--route", "/cached=admin")
        sites.answer("200 admin", SHOP, "/cached")
        sites.answer("200 admin", INTRA, "/cached")
        sites.answer("403", SHOP, "/cached", source=VISITOR)
        assert host.cli("withdraw", "admin").returncode == 0
        sites.answer("502", SHOP, "/cached", source=VISITOR)
        sites.answer("200 admin", INTRA, "/cached")  # other requests still use the cache


def test_restricted_pages_do_not_outlast_their_route():
    with Sites() as sites:
        host, shop = sites.hosts[0], start_application("shop")
        announce(host, "admin", start_application("admin"), "--vhost", INTRA, "--internal")
        announce(host, "shop", shop, "--vhost", SHOP, "--route", "/cached=admin")
        sites.answer("200 admin", SHOP, "/cached")
        announce(host, "shop", shop, "--vhost", SHOP)
        assert sites.proxies[0].get(SHOP, "/cached", VISITOR) == "200 shop"


@pytest.mark.slow
def test_rules_outlast_a_restore():
    """nginx keeps the rules that are younger than the backup, and gives them back to the cluster."""
    with Sites() as sites:
        (one, two), (first, second), control = sites.hosts, sites.proxies, sites.control
        intra, own, backup = start_application("intra"), "own.example", control.data.parent / "backup"
        announce(control, "wiki", intra, "--vhost", INTRA)
        assert control.cli("control backup", backup).returncode == 0
        announce(control, "wiki", intra, "--vhost", INTRA, "--internal")
        announce(one, "intra", intra, "--vhost", own, "--internal", f"--allow-from={OFFICE}")
        announce(one, "shop", intra, "--vhost", SHOP, "--internal")
        announce(one, "shop", intra, "--vhost", SHOP, "--public")
        assert one.cli("leave").returncode == 0
        second.stop()
        control.stop()
        shutil.rmtree(control.data)
        assert system.hivemind("control", "restore", backup, "-c", control.file, "--yes").returncode == 0
        control.start()

        def is_back():
            assert [first.get(site, source=VISITOR) for site in (own, INTRA)] == ["403", "403"]
            return control.cli("events").stdout.count("nginx.vhosts_closed") == 2
        until("the rules are back", is_back, 40)
        assert "restoring lost IP allowlist" in (first.dir / "log").read_text()

        # A second restore has the same epoch, and nginx meets it at its next start.
        first.stop()
        control.stop()
        shutil.rmtree(control.data)
        assert system.hivemind("control", "restore", backup, "-c", control.file, "--yes").returncode == 0
        control.start()
        first.start()
        until("the rules are back again", is_back, 40)
        two.stop()
        two.start()
        shutil.rmtree(second.dir / "state")
        second.__enter__()
        for site, source, wanted in (own, VISITOR, "403"), (own, OFFICE, "200 own"), (INTRA, VISITOR, "403"):
            sites.answer(wanted, site, source=source)
        until("the host has followed", lambda: two.cli("announce", "shop", str(intra), "--vhost", SHOP).returncode == 0, 40)
        announce(control, "wiki", intra, "--vhost", INTRA, "--public")
        for site in SHOP, INTRA:
            sites.answer("200 intra", site, source=VISITOR)


def test_names_below_a_closed_wildcard():
    """A new name begins with the rule of the wildcard that has answered for it so far."""
    with Sites() as sites:
        (one, two), app, names = sites.hosts, start_application("app"), ("a.lab.example", "b.c.lab.example")
        announce(two, "old", app, "--vhost", "old.lab.example")
        announce(one, "lab", app, "--vhost", "*.lab.example", "--internal", f"--allow-from={OFFICE}")
        output = announce(two, "new", app, "--vhost", names[0], "--vhost", names[1], code=1)
        assert "is still restricted" in output and all(name in output for name in names), output
        for name in names:
            sites.answer("200 app", name, source=OFFICE)
            sites.answer("403", name, source=VISITOR)
        announce(two, "new", app, "--vhost", names[0], "--public")
        for name in names[0], "old.lab.example":
            sites.answer("200 app", name, source=VISITOR)
        # Both in one change, with the name first.
        path = sites.control.file
        path.write_text(path.read_text() + f"services:\n  - {{name: one, port: {app}, vhosts: [x.y.example]}}\n"
                        f"  - {{name: rest, port: {app}, vhosts: ['*.example'], tags: [allow=private]}}\n")
        sites.control.process.send_signal(signal.SIGHUP)
        sites.answer("200 app", "x.y.example")
        sites.answer("403", "x.y.example", source=VISITOR)
        announce(two, "new", app, "--vhost", names[0], "--tag", "allow=any")
        assert "with the tag allow=any" in announce(one, "new", app + 1, "--vhost", names[0], "--internal")


def test_nothing_opens_a_site_that_it_does_not_name():
    with Sites() as sites:
        (one, two), app = sites.hosts, start_application("app")
        announce(one, "intra", app, "--vhost", INTRA, "--internal")
        announce(two, "old", app, "--vhost", SHOP)
        output = announce(one, "intra", app, "--vhost", SHOP, "--public", code=1)
        assert "no effect on a rejected virtual host" in output, output
        sites.answer("200 app", INTRA)
        sites.answer("403", INTRA, source=VISITOR)
        # A public name stays, also with the tag for good. It does not go to another instance.
        announce(one, "blog", app, "--vhost", "blog.example")
        announce(one, "blog", app, "--vhost", SHOP, "--tag", "allow=any", code=1)
        sites.answer("200 app", "blog.example", source=VISITOR)
        announce(one, "blog", start_application("next"), "--vhost", SHOP, "--internal", code=1)
        assert one.cli("withdraw", "blog", str(app)).returncode == 0
        sites.answer("404", "blog.example")
        # Nothing says that a name is refused when the service has got it.
        assert one.cli("withdraw", "blog").returncode == 0 and "belongs to" in str(one.facts())
        announce(two, "old", app, "--vhost", "old.example")
        until("it has the name", lambda: "belongs to" not in str(one.facts()))
        # A server whose first name is a closed wildcard, by a public name.
        announce(one, "own", app, "--vhost", "*.own.example", "--internal")
        announce(two, "also", app, "--vhost", "also.example")
        for proxy in sites.proxies:
            assert proxy.get("also.example", "/conf").startswith("200")
            assert proxy.get("also.example", "/conf", source=VISITOR).startswith("403")


def test_sessions():
    """Cookies hold at both nginx over a drain and a reload. TCP sessions follow a primary as that of Patroni."""
    with Sites() as sites:
        ports = [start_application(name) for name in ("0", "1")]
        doors, checks = free_ports(2), free_ports(2)

        def reload():
            for proxy, door in zip(sites.proxies, doors):
                (proxy.dir / "conf").write_text(CONFIG.replace("vhost=$host;", "vhost=$host sticky=srv;").replace("user root;", f"""
                    {load_stream_directive()} load_module {BUILD}/nginx/ngx_stream_hivemind.so; user root;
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
