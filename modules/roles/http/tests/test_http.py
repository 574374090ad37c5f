"""The HTTP API of real nodes, with Python's http.client and curl."""

import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import time

import pytest

from api_client import Api
from api_node import ADMIN, TOKENS, start_node, start_with_tokens
from cluster import ENVIRONMENT, Cluster, free_ports, hivemind, own_process_name, until
from npm_packages import download_from_npm, find_node_modules
from tls_proxy import running_tls_proxy


def test_read_endpoints_match_the_cli_output():
    """What commands print; without tokens nothing can be changed."""
    with Cluster() as cluster:
        node, port = start_node(cluster)
        api = Api(port)
        assert api.get("/services") == []
        assert node.cli("announce", "web", "8080", "--tag", "canary", "--vhost", "shop.test").returncode == 0
        assert api.get("/services") == node.json("services")
        assert (one := api.get("/services")[0])["tags"] == ["canary"] and one["vhosts"] == ["shop.test"]
        assert api.get("/services/web") == node.json("services", "web")
        assert api.refusal("GET", "/services/wbe") == (404, "service wbe is not registered; did you mean web?")
        assert node.cli("withdraw", "web").returncode == 0
        assert api.get("/services") == []
        assert api.get("/members") == node.json("members")
        assert api.get("/status")["summary"] == "healthy"
        assert api.get("/livez") == api.get("/readyz") == "ok\n"
        assert "\nphase: ready\n" in api.get("/readyz?verbose")
        assert api.refusal("POST", "/services", {"name": "web", "port": 80})[0] == 403
        assert api.refusal("GET", "/services", Host="evil.example")[0] == 403
        for site in ("cross-site", "same-site"):  # another program of this machine has a page, too
            assert api.refusal("GET", "/services", **{"Sec-Fetch-Site": site})[0] == 403
        assert api.get("/services", **{"Sec-Fetch-Site": "same-origin"}) == []
        for host in ("localhost:1", f"127.0.0.1:{port}", "[::1]", "hive.localhost"):
            assert api.get("/services", Host=host) == []


def test_a_starting_node_never_reports_an_empty_service_list():
    """A node that is not in the control plane fetches the services when it starts. Until then they are not told as none,
    by which a proxy would lose its backends."""
    port, other, api = free_ports(3)
    with Cluster() as cluster:
        control = cluster.add("a", port, "control, host", "control: {bootstrap: true}\n").start()
        until("the control node is ready", control.is_healthy)
        assert control.cli("announce", "web", "8080").returncode == 0
        node = cluster.add("b", other, "http", f"join: ['127.0.0.1:{port}']\nhttp: {{listen: '127.0.0.1:{api}'}}\n")
        for _ in range(10):
            node.start()

            def listed():
                with contextlib.suppress(OSError):
                    status, _, response = Api(api).send("GET", "/services")
                    return (status, response) if status == 200 else None
            status, response = until("the services are told", listed)
            assert len(response) == 1, response
            assert node.stop() == 0


def test_check_failures_are_reported_with_their_reason():
    """Why a service is not served, in the words of the host that checks it."""
    with Cluster() as cluster:
        closed = free_ports(1)[0]
        _, port = start_node(cluster, f"services: [{{name: web, port: {closed}, check: {{tcp: true, interval: 100ms, fall: 1}}}}]\n")
        found = until("the check has failed", lambda: Api(port).get("/services/web/checks"))
        assert found == [{"host": "a", "port": closed, "why": found[0]["why"]}] and "refused" in found[0]["why"], found
        assert Api(port).refusal("GET", "/services/db/checks")[0] == 404


def test_a_duplicate_token_is_rejected():
    """Neither line would win silently: the file is refused, and the tokens before stay."""
    with Cluster() as cluster:
        node, port, tokens = start_with_tokens(cluster)
        tokens.write_text(f"{TOKENS}web-0123456789abcdefgh announce db\n")
        node.signal(signal.SIGHUP)
        until("the file is refused", lambda: node.logged("line 7: duplicate token, already on line 4"))
        api = Api(port, "web-0123456789abcdefgh")
        assert api.refusal("POST", "/services", {"name": "db", "port": 80})[0] == 403
        assert api.send("POST", "/services", {"name": "web", "port": 80})[0] == 200


def test_etags_stay_valid_until_a_change():
    """An answer has a tag until something changes, whoever asks."""
    with Cluster() as cluster:
        node, port = start_node(cluster)
        api = Api(port)
        status, headers, response = api.send("GET", "/services")
        assert (status, response, headers["Content-Type"]) == (200, [], "application/json")
        tag = headers["ETag"]
        for _ in range(2):
            assert api.send("GET", "/services", headers={"If-None-Match": tag})[::2] == (304, "")
        assert node.cli("announce", "web", "8080").returncode == 0
        status, headers, _ = api.send("GET", "/services", headers={"If-None-Match": tag})
        assert status == 200 and headers["ETag"] != tag
        version = "application/vnd.hivemind.v1+json"
        status, headers, response = api.send("GET", "/services", headers={"Accept": version})
        assert headers["Content-Type"] == version and response == node.json("services")
        assert api.refusal("GET", "/services", Accept=version.replace("v1", "v2"))[0] == 406
        status, headers, response = api.send("HEAD", "/services")
        assert status == 200 and int(headers["Content-Length"]) > 2 and response == ""


def test_write_endpoints_change_the_cluster():
    with Cluster() as cluster:
        node, port, _ = start_with_tokens(cluster, roles="control, host, http, names")
        api = Api(port, ADMIN)
        status, _, report = api.send("POST", "/services", {"name": "web", "port": 8080, "tags": ["v1"], "vhosts": ["a.b"]})
        assert status == 200 and report["status"] == "OK" and report["addr"] == "127.0.0.1:8080", report
        assert len(api.get("/services/web")) == 1
        assert api.send("POST", "/services/web/drain")[0] == 200
        assert api.get("/services/web")[0]["served"] is False
        assert api.send("POST", "/services/web/undrain")[0] == 200
        assert api.get("/services/web")[0]["served"] is True
        assert api.refusal("DELETE", "/services/web/81")[0] == 404
        assert api.send("DELETE", "/services/web/8080")[0] == 200
        assert api.get("/services") == []
        assert api.send("POST", "/services", {"name": "brief", "port": 8081, "ttl": 1})[0] == 200
        until("nobody renews it, so it ends", lambda: api.get("/services") == [])
        happened = api.get("/events?service=brief")
        assert [event["kind"] for event in happened["events"]] == ["host_changed"] * 2, happened
        assert api.get(f"/events?from={happened['next']}")["events"] == []

        until("names have a quorum", lambda: api.send("POST", "/names/user:ann", {"owner": "x"})[0] == 201)
        status, _, report = api.send("POST", "/names/user:ann", {"owner": "y"})
        assert (status, report["owner"]) == (409, "x")
        assert api.get("/names/user:ann")["owner"] == "x"
        assert [item["name"] for item in api.get("/names?prefix=user")] == ["user:ann"]
        assert api.refusal("GET", "/names/user%2Fbob")[0] == 404
        assert api.refusal("DELETE", "/names/user:ann?owner=y")[0] == 409
        assert api.send("DELETE", "/names/user:ann?owner=x")[0] == 200
        assert node.json("names list") == []


def test_unhealthy_instance_is_not_ok():
    with Cluster() as cluster:
        _, port, _ = start_with_tokens(cluster, roles="control, host, http")
        api = Api(port, ADMIN)
        service = {"name": "web", "port": free_ports(1)[0], "tags": ["check=tcp"]}
        for request in ("/services", service), ("/services/web/undrain",):
            status, _, report = api.send("POST", *request)
            assert (status, report["status"]) == (200, "NOT_READY") and "refused" in report["reason"], report


def test_changes_are_logged():
    """Who changed what: by the line of the token, which is never logged itself. Others leave no such line."""
    with Cluster() as cluster:
        node, port, _ = start_with_tokens(cluster, http_text=", consul: yes")
        web, admin = Api(port, "web-0123456789abcdefgh"), Api(port, ADMIN)
        assert web.send("POST", "/services", {"name": "web", "port": 8080})[0] == 200
        assert web.refusal("POST", "/services", {"name": "db", "port": 8081})[0] == 403
        assert admin.refusal("DELETE", "/services/nobody")[0] == 404
        assert admin.send("PUT", "/v1/agent/service/register?replace-existing-checks=secret", {"Name": "db", "Port": 8081})[0] == 200
        assert len(admin.get("/services")) == 2
        assert admin.send("GET", "/v1/agent/service/deregister/db")[0] == 200
        until("the last is logged", lambda: node.logged("/deregister/db"))
        lines = re.findall(r'msg="changed over http" module=http client=127.0.0.1:\d+ (.*)', node.log.read_text())
        assert lines == ['token_line=4 method=POST path="/services" subject="web"',
                         'token_line=2 method=PUT path="/v1/agent/service/register" subject="db"',
                         'token_line=2 method=GET path="/v1/agent/service/deregister/db" subject="db"'], lines
        assert not re.search("0123456789|secret", node.log.read_text())


def test_tokens_are_required_and_limit_access():
    with Cluster() as cluster:
        node, port, tokens = start_with_tokens(cluster)
        reader, web = Api(port, "reader-0123456789abcdef"), Api(port, "web-0123456789abcdefgh")
        service = {"name": "web", "port": 8080}
        status, headers, report = Api(port).send("GET", "/services")
        assert status == 401 and headers["WWW-Authenticate"].startswith("Bearer") and "Authorization" in report["error"]
        assert Api(port).refusal("GET", "/nothing")[0] == Api(port, "wrong" + ADMIN).refusal("GET", "/services")[0] == 401
        assert Api(port).refusal("GET", f"/services?token={ADMIN}")[0] == 401
        assert Api(port).get("/livez") == "ok\n" and Api(port).get("/readyz?verbose") == "healthy\n"
        assert reader.get("/services", Host="hive.example.org") == []
        assert reader.refusal("POST", "/services", service) == (
            403, "this request requires the announce permission, but the token has the read permission")
        assert web.send("POST", "/services", service)[0] == 200
        assert web.refusal("POST", "/services", {"name": "db", "port": 1}) == (403, "this token can modify only web, not db")
        assert web.refusal("POST", "/services", {**service, "tags": ["id=db"]})[0] == 403
        for site in ("login.home.arpa", "webmail.home.arpa", "web.evil.org"):
            status, report = web.refusal("POST", "/services", {**service, "vhosts": [site]})
            assert status == 403 and "virtual host" in report, report
        # A cookie changes something from a page of this host alone.
        cookie = {"Cookie": f"a=b; hivemind={ADMIN}", "Host": "hive.example.org"}
        page = Api(port)
        assert len(page.get("/services", **cookie)) == 1
        assert page.refusal("DELETE", "/services/web", **cookie)[0] == 403
        assert page.refusal("DELETE", "/services/web", **cookie, Origin="https://evil.example")[0] == 403
        assert page.send("DELETE", "/services/web", headers={**cookie, "Origin": "https://hive.example.org"})[0] == 200

        # Read anew; what is wrong changes nothing.
        tokens.write_text("later-0123456789abcdef read\n")
        node.signal(signal.SIGHUP)
        until("the new token counts", lambda: Api(port, "later-0123456789abcdef").send("GET", "/services")[0] == 200)
        assert reader.refusal("GET", "/services")[0] == 401
        tokens.chmod(0o644)
        node.signal(signal.SIGHUP)
        until("the file is refused", lambda: node.logged("chmod 600"))
        assert Api(port, "later-0123456789abcdef").get("/services") == []
        report = node.log.read_text()
        assert "0123456789abcdef" not in report, report


def test_a_scoped_token_cannot_use_all_service_slots():
    """A token for one service takes half of what a host can have."""
    with Cluster() as cluster:
        _, port, _ = start_with_tokens(cluster)
        web = Api(port, "web-0123456789abcdefgh")
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            output = list(pool.map(lambda i: web.send("POST", "/services", {"name": "web", "port": i})[0], range(1, 600)))
        assert output.count(200) == 512 and set(output) == {200, 429}, output
        assert web.refusal("POST", "/services", {"name": "web", "port": 999}) == (
            429, "this host has reached the limit of 512 services for this token's scope; deregister unused services")
        assert web.send("POST", "/services", {"name": "web", "port": 1})[0] == 200
        for name, token in ("web2", "web2-0123456789abcdefgh"), ("db", ADMIN):
            assert Api(port, token).send("POST", "/services", {"name": name, "port": 1000})[0] == 200
        assert web.send("POST", "/services", {"name": "web", "port": 1})[0] == 200, "a renewal beyond the smaller share"


def test_a_scope_leaves_space_for_tags_and_virtual_hosts():
    with Cluster() as cluster:
        node, port, tokens = start_with_tokens(cluster)
        tokens.write_text("shop-0123456789abcdefgh announce shop *.test\n")
        node.signal(signal.SIGHUP)
        shop = Api(port, "shop-0123456789abcdefgh")
        until("the token is loaded", lambda: shop.send("GET", "/services")[0] == 200)

        def register(number, **settings):
            return shop.send("POST", "/services", {"name": "shop", "port": number, **settings})[0]

        def list_vhosts(number):
            return [f"v{index}-{number}.test" for index in range(64)]

        assert [register(number, vhosts=list_vhosts(number)) for number in range(1, 10)] == 8 * [200] + [429]
        assert register(9, vhosts=list_vhosts(1)) == 200, "another instance needs no new claims"
        tags = [f"t{index}" for index in range(32)]
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            assert set(pool.map(lambda number: register(number, tags=tags), range(10, 230))) == {200, 429}
        assert register(1, vhosts=list_vhosts(1), tags=tags) == 429, "an existing instance cannot grow either"
        assert node.cli("announce", "pay", "8080", "--vhost", "pay.test").returncode == 0


def test_a_scope_cannot_publish_the_port_of_another_service():
    with Cluster() as cluster:
        node, port, _ = start_with_tokens(cluster)
        web = Api(port, "web-0123456789abcdefgh")
        assert web.send("POST", "/services", {"name": "web", "port": 1})[0] == 200
        for arguments in ["1"], ["2"], ["3", "--tag", "own-address=198.51.100.1"]:
            assert node.cli("announce", "wiki", *arguments).returncode == 0
        status, error = web.refusal("POST", "/services", {"name": "web", "port": 2})
        assert status == 403 and "service wiki" in error, error
        assert web.send("POST", "/services", {"name": "web", "port": 1})[0] == 200, "a renewal"
        assert web.send("POST", "/services", {"name": "web", "port": 3})[0] == 200, "the port of another machine"


def test_long_names_block_no_other_client():
    """What a host announces fits into one write, or else nothing of it could change any more."""
    with Cluster() as cluster:
        node, port, _ = start_with_tokens(cluster)
        api, long = Api(port, ADMIN), ".".join(3 * [60 * "v"]) + ".example"

        def announce(number):
            vhosts = [f"{one}.{number}.{long}" for one in range(64)]
            return api.send("POST", "/services", {"name": f"s{number}", "port": 1000 + number, "vhosts": vhosts})[2]
        refused = next(expected for expected in map(announce, range(64)) if "tags and virtual hosts" in str(expected))
        assert "total size limit" in str(refused)
        assert "committed (log index" in node.cli("announce", "other", "9000").stdout


def test_virtual_hosts_require_a_scope():
    """But for a service's own name in a zone."""
    with Cluster() as cluster:
        dns = free_ports(1)[0]
        _, port, _ = start_with_tokens(
            cluster, roles="control, host, dns, http",
            text=f"dns: {{listen: ['127.0.0.1:{dns}'], zones: [{{name: home.arpa}}, {{name: web.dev.home.arpa}}, {{name: dev.home.arpa}}]}}\n")
        web = Api(port, "web-0123456789abcdefgh")
        until("the zone is there", lambda: web.get("/zones"))

        def announce(*sites):
            return web.send("POST", "/services", {"name": "web", "port": 80, "vhosts": list(sites), "wait": "100ms"})
        assert announce("web.shop.org")[0] == 403  # the first of all
        until("it may have its own name", lambda: announce("Web.home.arpa")[0] in (200, 202))
        for site in ("login.home.arpa", "web.dev.home.arpa", "web.login.home.arpa", "shop.org", "home.arpa"):
            status, _, report = announce("web.home.arpa", site)
            assert status == 403 and "virtual host" in report["error"], (site, report)


def test_a_removed_tag_points_to_the_site_file():
    with Cluster() as cluster:
        _, port, _ = start_with_tokens(cluster)
        web = Api(port, "web-0123456789abcdefgh")

        def announce(tag):
            return web.send("POST", "/services", {"name": "web", "port": 80, "tags": [tag], "wait": "100ms"})
        for tag in "route=/admin=database", "allow=10.0.0.0/8", "allow=any", "redirect=www.test":
            status, _, body = announce(tag)
            assert status == 400 and "site file" in str(body), body
        assert announce("sticky=srv,samesite=none")[0] in (200, 202)


def test_tokens_stay_required_while_the_api_is_public():
    """A file without tokens, and with a `listen` that needs a restart, opens nothing meanwhile."""
    with Cluster() as cluster:
        port, api = free_ports(2)
        tokens = cluster.dir / "tokens"
        tokens.write_text(TOKENS)
        tokens.chmod(0o600)
        section = f"http: {{listen: '0.0.0.0:{api}', tokens: {tokens}}}\n"
        node = cluster.add("a", port, "control, http", "control: {bootstrap: true}\n" + section).start()
        until("the node is a member", node.is_healthy)
        assert Api(api).refusal("GET", "/members")[0] == 401
        node.file.write_text(node.text.replace(section, f"http: {{listen: '127.0.0.1:{api}'}}\n"))
        node.signal(signal.SIGHUP)
        until("the reload is through", lambda: node.logged("tokens kept until restart"))
        assert Api(api).refusal("GET", "/members")[0] == 401


def test_invalid_input_is_rejected_with_its_position():
    with Cluster() as cluster:
        _, port, _ = start_with_tokens(cluster)
        api = Api(port, ADMIN)
        assert api.refusal("POST", "/services", '{"name": "web",\n "port" 80}')[1].startswith(
            "invalid JSON in the request body: line 2, column ")
        assert api.refusal("POST", "/services", {"name": "web", "prot": 80}) == (
            400, "line 1, column 17: unknown key 'prot': did you mean 'port'?; port is missing: port on which the instance listens")
        assert api.refusal("GET", "/servces") == (404, "path not found; did you mean /services?")
        for path, role in ("/store", "store"), ("/store/blog", "store"), ("/zones", "dns"):
            status, why = api.refusal("GET", path)
            assert status == 503 and f"no member has the {role} role" in why, (path, status, why)
        status, headers, _ = api.send("PUT", "/services")
        assert (status, headers["Allow"]) == (405, "GET, HEAD, POST, OPTIONS")
        assert api.refusal('P"T', "/services")[0] == 405
        status, headers, _ = api.send("OPTIONS", "/services")
        assert (status, headers["Allow"]) == (204, "GET, HEAD, POST, OPTIONS")
        assert api.refusal("POST", "/services", "x" * (2 << 20)) == (413, "the request exceeds the limit of 1 MiB; split it into smaller requests")
        assert api.refusal("GET", "/services/%00")[0] == 400
        assert api.get("/services") == []


def test_a_write_without_a_quorum_gets_retry_after():
    """Refused with a time to come again, and it does work then."""
    with Cluster() as cluster:
        ports = free_ports(3)
        tokens = cluster.dir / "tokens"
        tokens.write_text(TOKENS)
        tokens.chmod(0o600)
        first = cluster.add("a", ports[0], "control", "control: {bootstrap: true}\n").start()
        until("the first one is healthy", first.is_healthy)
        other = cluster.add("b", ports[1], "host, http", f"join: ['127.0.0.1:{ports[0]}']\n"
                            f"http: {{listen: '127.0.0.1:{ports[2]}', tokens: {tokens}}}\n").start()
        until("the other one is healthy", other.is_healthy)
        api = Api(ports[2], ADMIN)
        first.signal(signal.SIGSTOP)
        status, headers, report = api.send("POST", "/services", {"name": "web", "port": 80, "wait": "100ms"})
        assert (status, headers["Retry-After"]) == (503, "1") and report["error"], (status, report)
        first.signal(signal.SIGCONT)
        until("it is committed", lambda: api.send("POST", "/services", {"name": "web", "port": 80})[0] == 200)


def test_a_client_reads_its_own_writes():
    """Who has changed something reads it from the same node, though that is no control node."""
    with Cluster() as cluster:
        ports = free_ports(3)
        tokens = cluster.dir / "tokens"
        tokens.write_text(TOKENS)
        tokens.chmod(0o600)
        first = cluster.add("a", ports[0], "control", "control: {bootstrap: true}\n").start()
        until("the first one is healthy", first.is_healthy)
        other = cluster.add("b", ports[1], "host, http", f"join: ['127.0.0.1:{ports[0]}']\n"
                            f"http: {{listen: '127.0.0.1:{ports[2]}', tokens: {tokens}}}\n").start()
        until("the other one is healthy", other.is_healthy)
        api = Api(ports[2], ADMIN)
        for count in range(1, 41):
            assert api.send("POST", "/services", {"name": "web", "port": 8000 + count})[0] == 200
            assert len(api.get("/services")) == count


def test_excess_requests_are_rejected_with_retry_after():
    """More questions than a node keeps are refused at once, with a time to come again. Those who only read leave
    room for changes and probes."""
    with Cluster() as cluster:
        ports = free_ports(3)
        tokens = cluster.dir / "tokens"
        tokens.write_text(TOKENS)
        tokens.chmod(0o600)
        first = cluster.add("a", ports[0], "control, names", "control: {bootstrap: true}\n").start()
        until("the first one is healthy", first.is_healthy)
        other = cluster.add("b", ports[1], "http", f"join: ['127.0.0.1:{ports[0]}']\n"
                            f"http: {{listen: '127.0.0.1:{ports[2]}', tokens: {tokens}}}\n").start()
        until("the other one is healthy", other.is_healthy)
        first.signal(signal.SIGSTOP)
        with contextlib.ExitStack() as stack:
            def send(method):
                client = stack.enter_context(socket.create_connection(("127.0.0.1", ports[2])))
                client.sendall(f"{method} /names/x HTTP/1.0\r\nAuthorization: Bearer {ADMIN}\r\n\r\n".encode())
                return client
            for _ in range(1024):
                send("GET")
            status, headers, output = Api(ports[2], ADMIN).send("GET", "/names/x")
            assert (status, headers["Retry-After"]) == (429, "1"), (status, output)
            assert Api(ports[2]).send("GET", "/livez")[0] == 200
            change = send("POST")
            first.signal(signal.SIGCONT)
            assert b" 201 " in change.recv(100)


# The search for the owner of a port has a budget of CPU time, which the processes of other tests can exhaust.
@pytest.mark.namespaces("pid", optional=True)
def test_configuration_errors_are_reported_with_their_position():
    """What cannot work is said where it is written."""
    with Cluster() as cluster:
        port, taken = free_ports(2)
        file = cluster.dir / "node.yaml"

        def check(http_text):
            file.write_text(f"key_file: {cluster.key}\nroles: [host, http]\nhttp: {{{http_text}}}\n")
            return hivemind("check-config", "--modules", file).stderr
        assert f"{file}:3:8: listen: a non-loopback address" in check("listen: 10.0.0.1")
        assert "create the file with mode 0600" in check("tokens: /nowhere/tokens")
        assert "chmod 600" in check("tokens: /etc/passwd")
        assert check("listen: '127.0.0.1:80'") == ""
        with socket.socket() as other:
            other.bind(("127.0.0.1", taken))
            other.listen()
            node = cluster.add("a", port, "control, http", f"control: {{bootstrap: true}}\nhttp: {{listen: '127.0.0.1:{taken}'}}\n").start()
            until("its vote does not wait for the port", node.is_healthy)
            why = f"http.listen: TCP 127.0.0.1:{taken} is in use by {own_process_name()} (pid {os.getpid()})"
            assert node.logged(why) and why in hivemind("doctor", "-c", node.file).stdout
            name = pathlib.Path("/proc/self/comm")  # any user chooses that of his processes
            before = name.read_text().strip()
            name.write_text("; evil #")
            output = hivemind("doctor", "-c", node.file).stdout
            name.write_text(before)
            assert f"by , evil # (pid {os.getpid()}), stop that process, or choose another port\n    ss -ltnp sport = :{taken}\n" in output, output
        until("the port is free", lambda: "http.listen" in node.facts())
        assert Api(taken).get("/services") == []


def test_a_stop_ends_waiting_requests_immediately():
    """A node that stops ends the requests that wait, and does so at once."""
    with Cluster() as cluster:
        node, port = start_node(cluster)
        waiting = [http.client.HTTPConnection("127.0.0.1", port, timeout=20) for _ in range(50)]
        newest = Api(port).get("/events")["next"]
        for connection in waiting:
            connection.request("GET", f"/events?from={newest}&wait=20s")
        until("they wait", lambda: int(node.facts().get("http.connections", 0)) >= 50)
        start = time.monotonic()
        assert node.stop() == 0
        assert time.monotonic() - start < 5
        for connection in waiting:
            connection.close()


def test_slow_clients_do_not_block_others():
    """Many that do not finish their request, and others are answered as if they were not there."""
    with Cluster() as cluster:
        node, port = start_node(cluster)
        slow = [socket.create_connection(("127.0.0.1", port)) for _ in range(400)]
        for i, client in enumerate(slow):
            client.sendall(b"POST /services HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n{"[:10 + i % 70])
        until("they are connected", lambda: int(node.facts().get("http.connections", 0)) >= len(slow))
        for _ in range(20):
            assert Api(port).get("/services") == []
        assert node.is_healthy()
        for client in slow:
            client.close()
        until("they are gone", lambda: int(node.facts()["http.connections"]) == 0)


def test_the_api_works_behind_nginx_with_tls():
    """With the server block of docs/how-to/web-ui-and-http-api.md: over TLS, by token and by cookie."""
    with Cluster() as cluster:
        _, port, _ = start_with_tokens(cluster)

        def curl(*arguments):
            return subprocess.run(["curl", "-sS", "--cacert", cluster.dir / "cert.pem", "--resolve",
                                   f"hive.example.org:{tls}:127.0.0.1", "-w", " %{http_code}", *arguments],
                                  text=True, capture_output=True, check=False).stdout
        with running_tls_proxy(cluster.dir, f"127.0.0.1:{port}") as tls:
            url = f"https://hive.example.org:{tls}/services"
            until("nginx answers", lambda: curl(url).endswith(" 401"))
            assert curl("-H", f"Authorization: Bearer {ADMIN}", url) == "[]\n 200"
            change = ("-b", f"hivemind={ADMIN}", "-d", '{"name": "web", "port": 80}', url)
            assert curl(*change).endswith(" 403")
            assert curl("-H", f"Origin: https://hive.example.org:{tls}", *change).endswith(" 200")


def mismatch(schema, value, location="answer"):
    """What of a value its JSON Schema does not allow, as far as our descriptions use JSON Schema; None: nothing."""
    names = {dict: "object", list: "array", str: "string", bool: "boolean", int: "integer", float: "number", type(None): "null"}
    types = schema.get("type", names[type(value)])
    if {"integer": "number"}.get(names[type(value)]) == types:
        return None
    if names[type(value)] not in ([types] if isinstance(types, str) else types):
        return f"{location} is {value!r} and no {types}"
    if isinstance(value, list):
        found = [mismatch(schema.get("items", {}), item, f"{location}[{i}]") for i, item in enumerate(value)]
    elif isinstance(value, dict) and "properties" in schema:
        found = [f"{location} has no {key}" for key in schema["required"] if key not in value]
        varies = len(schema["required"]) < len(schema["properties"])
        found += [mismatch(schema["properties"][key], item, f"{location}.{key}") if key in schema["properties"]
                  else None if varies else f"{location}.{key} is not described" for key, item in value.items()]
    else:
        found = []
    return next(filter(None, found), None)


def schema_of(described, example):
    """The schema of the answer to an example: `-X POST $URL/services/web/drain`."""
    method = re.search(r"-X (\w+)", example)
    method = method.group(1).lower() if method else "post" if " -d " in example else "get"
    path = re.search(r"\$URL([^ ?\"]*)", example).group(1)
    for known, operations in described["paths"].items():
        if method in operations and re.fullmatch(re.sub(r"{\w+}", "[^/]+", known), path):
            return operations[method]["responses"]["200"]["content"]["application/json"]["schema"]
    raise AssertionError(f"{method} {path} is not described")


def test_the_examples_of_the_api_reference_work():
    """Each example of the API reference returns the response that the reference shows."""
    printed = hivemind("http", "document").stdout
    examples = re.findall(r"^    \$ curl (.*)\n    (.*)\n", printed, re.M)
    assert len(examples) == printed.count("\n### ") + 1
    # What there must be before: an order in which each works.
    order = sorted(examples, key=lambda row: ("DELETE" in row[0], "-d" not in row[0]))
    with Cluster() as cluster:
        assert hivemind("keygen", "-o", cluster.dir / "federation").returncode == 0
        node, port, _ = start_with_tokens(cluster, roles="control, dc, host, http, names, dns, store, vip",
                                          text=f"dc: {{key_file: {cluster.dir / 'federation'}}}\ndns: {{listen: "
                                          f"['127.0.0.1:{free_ports(1)[0]}'], zones: [{{name: corp.internal}}]}}\n")
        until("names have a quorum", lambda: node.cli("names list").returncode == 0)
        assert node.cli("store create", "blog").returncode == 0
        until("the dataset is there", lambda: node.cli("store set", "blog", "user:ann", "name=Ann").returncode == 0)
        for _ in range(6):
            assert node.cli("emit", "deploy", "v2").returncode == 0
        described = Api(port, ADMIN).get("/openapi.json")
        names = [operation["operationId"] for path in described["paths"].values() for operation in path.values()]
        assert len(set(names)) == len(names), names
        for example, answer in order:
            if "$URL/nginx/" in example:  # needs nginx: see test_site_list_matches_the_reference in tests/system/nginx/test_site_settings.py
                continue
            if example.startswith("-X DELETE $URL/services/web"):
                node.cli("announce", "web", "8080")
            if example.startswith("-X PUT $URL/splits/web"):
                node.cli("announce", "web", "8080", "--tag", "v1", "--tag", "v2")
            done = subprocess.run(["bash", "-c", f"curl -sS -H 'Authorization: Bearer {ADMIN}' {example}"], text=True,
                                  env={**ENVIRONMENT, "URL": f"http://127.0.0.1:{port}"}, capture_output=True, check=True)
            if answer.startswith(("{", "[")):
                report = json.loads(done.stdout)
                wrong = mismatch(schema_of(described, example), report)
                assert not wrong, (example, wrong)
                # All checks pass, and there is no VIP. Role vip has a problem only without CAP_NET_ADMIN.
                assert example.endswith("/problems") or bool(report) != example.endswith(("/checks", "/vip")), report
            else:
                assert done.stdout.strip() == answer, (example, done.stdout)


CLIENT = """
import type { operations } from "./api";
type Answer<name extends keyof operations> = operations[name] extends
    { responses: { 200: { content: { "application/json": infer Json } } } } ? Json : never;
declare const services: Answer<"getServices">, change: Answer<"postServices">, rows: Answer<"getStoreByDataset">;
const host: string = services[0].host, weight: number = services[0].weight, served: boolean = services[0].served;
const address: string | null = change.addr, row: { [key: string]: unknown } = rows.rows[0].row;
// @ts-expect-error: an address can be missing
const wrong: string = change.addr;
// @ts-expect-error: there is no such key
services[0].hots;
"""


@pytest.mark.full
@pytest.mark.plain
@pytest.mark.needs("npm")
# The generator installs the older TypeScript that it requires, so the latest compiler gets another name.
@download_from_npm("openapi", "openapi-typescript@7.13.0", "compiler@npm:typescript@7.1.2")
def test_a_client_generated_from_openapi_compiles():
    """In the full tests: a client with types is generated from the description, and compiled."""
    with Cluster() as cluster:
        _, port = start_node(cluster)
        (cluster.dir / "api.json").write_text(json.dumps(Api(port).get("/openapi.json")))
        (cluster.dir / "client.ts").write_text(CLIENT)
        (cluster.dir / "node_modules").symlink_to(find_node_modules("openapi"))
        for command in ("node_modules/.bin/openapi-typescript api.json -o api.ts",
                        "node_modules/compiler/bin/tsc --noEmit --strict client.ts"):
            done = subprocess.run(command.split(), cwd=cluster.dir, capture_output=True, text=True, check=False)
            assert done.returncode == 0, (command, done.stdout, done.stderr)
