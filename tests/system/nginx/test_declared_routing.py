"""Tests what nginx, DNS and the reports do with declared sites. The tests share a cluster, and use different names."""

import contextlib
import shutil
import socket
import subprocess

import pytest

import dnsquery
import site_file
from cluster import Cluster, free_ports, hivemind, until
from nginx_acme import Authority, add_nginx, https
from secure import Secure, run_ok
from site_cluster import GeneratedProxy, Sites, start_application
from site_file import apply, force, try_apply
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.namespaces("net"), pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module")]

OFFICE, PARTNER = "127.0.0.7", "127.0.0.8"  # other requests come from 127.0.0.1


@pytest.fixture(scope="module")
def sites():
    with Sites() as running:
        yield running


def host_of(label):
    return f"{label}.corp.internal"


def site(service, *routes, **keys):
    return site_file.site(keys.pop("name", host_of(service)), service, *routes, **keys)


def route(prefix, service=None, allow="any", **keys):
    return site_file.route(prefix, service, allow=allow, **keys)


def run_service(host, service, *options, name=None, code=0):
    return announce(host, service, start_application(name or service), *options, code=code)


def responses(sites, label, path="/", source="127.0.0.1", count=1, **headers):
    """Does not wait, because the commands wait for nginx."""
    return {proxy.get(host_of(label), path, source, **headers) for proxy in sites.proxies for _ in range(count)}


def addresses(port, name):
    return [data for kind, _, data in dnsquery.lookup(("127.0.0.1", port), name, dnsquery.A)[1] if kind == dnsquery.A]


def test_a_declared_site_survives_first_deployment_and_scaling_to_zero(sites):
    declaration = site("shop", route("/admin", "shop", [OFFICE]), redirects=[host_of("www")])
    assert "2 of 2" in apply(sites.control, declaration)
    assert responses(sites, "shop") == {"502"}
    assert responses(sites, "www", "/a?b") == {f"308 http://{host_of('shop')}/a?b"}
    until("DNS has both names", lambda: addresses(sites.dns, host_of("shop")) and addresses(sites.dns, host_of("www")))
    assert 'service="shop"' not in sites.control.cli("metrics").stdout

    assert "--vhost" not in run_ok(sites.hosts[0], "announce", "shop", start_application("shop"))
    assert responses(sites, "shop", "/admin", OFFICE) == {"200 shop /admin"}
    losses = sites.hosts[0].json("withdraw", "shop")["losses"]
    assert {"service": "shop", "site": host_of("shop"), "cause": "no_instance"} in losses
    assert responses(sites, "shop", "/admin") == {"403"}
    assert addresses(sites.dns, host_of("shop"))


def test_no_service_takes_a_declared_name(sites):
    def expect_address(address):
        until(f"the name resolves to {address}", lambda: set(addresses(sites.dns, host_of("mail"))) == {socket.inet_aton(address)})

    def announce_mail(port):
        return announce(sites.hosts[0], "mail", port, "--address", "192.0.2.9", "--check", "none")

    announce(sites.hosts[1], "webmail", start_application("webmail"), "--vhost", host_of("mail"))
    announce_mail(25)
    expect_address("192.0.2.9")
    apply(sites.control, {**site("mail"), "service": "webmail"}, options=["--take-over"])
    expect_address("127.0.0.1")
    assert "is a declared site of service webmail" in announce_mail(26)
    expect_address("127.0.0.1")
    run_ok(sites.control, "site delete", host_of("mail"))
    expect_address("192.0.2.9")


def test_exemption_lifts_only_routes_without_a_service(sites):
    run_service(sites.hosts[0], "desk")
    routes = route("/v1", "desk", [OFFICE, PARTNER], strip=True), route("/v1/admin/help")
    assert "needs an allowlist" in try_apply(sites.control, site("desk", *routes)).stderr
    apply(sites.control, site("desk", *routes, route("/v1/admin", allow=[OFFICE])))
    assert responses(sites, "desk", "/v1/admin/help/x", PARTNER) == {"200 desk /admin/help/x"}
    assert responses(sites, "desk", "/v1/admin/help/x") == {"403"}
    for path in "/v1/admin", "/v1/admin/helper", "/v1/admin//help", "/v1/admin;x/help":
        assert responses(sites, "desk", path, PARTNER) == {"403"}, path


def test_allowlists_of_routes_cover_other_spellings(sites):
    for service in "cms", "files":
        run_service(sites.hosts[0], service)
    apply(sites.control, site("cms", route("/admin", "cms", [OFFICE]), route("/admin/help", "cms"), route("/v1", "cms", strip=True),
                              route("/files", "files", strip=True), route("/files/secret", allow=[OFFICE]),
                              route("/mirror", "files", strip=True)), site("files"))
    for path in "/admin", "/ADMIN/x", "/%61dmin", "/admin;x/", "/admin//help", "/v1/admin", "/files/secret", "/mirror/secret":
        assert responses(sites, "cms", path) == {"403"}, path
        assert {text[:3] for text in responses(sites, "cms", path, OFFICE)} == {"200"}, path
    for path, response in ("/admin/help", "cms /admin/help"), ("/v1/admin/help", "cms /admin/help"), ("/files/admin", "files /admin"):
        assert responses(sites, "cms", path) == {f"200 {response}"}
    assert responses(sites, "cms", "/files/secret", OFFICE) == {"200 files /secret"}
    assert responses(sites, "cms", "/x/../admin") == {"400"}
    assert responses(sites, "cms", "/admin", OFFICE, X_Forwarded_For=PARTNER) == {"403"}
    assert responses(sites, "files", "/admin", X_Forwarded_Host=host_of("cms")) == {"403"}

    force(sites.control, site("cms", route("/admin", allow=["127.0.0.1", OFFICE]), allow=[OFFICE, PARTNER]))
    assert [responses(sites, "cms", "/admin", source) for source in ("127.0.0.1", PARTNER, OFFICE)] == [{"403"}, {"403"}, {"200 cms /admin"}]


def test_a_canary_without_a_virtual_host_serves_an_undeclared_site_until_it_is_declared(sites):
    one, two = sites.hosts
    run_service(one, "news", "--vhost", host_of("news"), "--vhost", host_of("draft"))
    run_service(two, "news", name="canary")
    both = {"200 news /", "200 canary /"}
    assert responses(sites, "news", count=30) == responses(sites, "draft", count=30) == both
    apply(sites.control, site("news", allow=[OFFICE]), options=["--force"])
    assert responses(sites, "news", source=OFFICE, count=30) == both
    assert responses(sites, "draft", source=OFFICE, count=20) == {"200 news /"}
    assert responses(sites, "draft", count=20) == {"403"}, "an undeclared name has the guards of its service"
    apply(sites.control, site("news", name=host_of("staging"), allow=[OFFICE]))
    assert responses(sites, "staging", source=OFFICE, count=20) == {"200 canary /"}


def test_an_internal_instance_serves_a_name_only_while_it_has_an_allowlist(sites):
    one, two = sites.hosts
    run_service(one, "hr", "--vhost", host_of("hr"))
    run_service(two, "hr", "--vhost", host_of("hr"), "--internal", name="internal", code=1)
    assert responses(sites, "hr", count=20) == {"200 hr /"}
    apply(sites.control, site("hr", allow=[OFFICE]))
    assert responses(sites, "hr", source=OFFICE, count=30) == {"200 hr /", "200 internal /"}
    run_ok(sites.control, "site delete", host_of("hr"), "--force")
    assert responses(sites, "hr", count=20) == {"200 hr /"}


def test_declared_routes_respect_previews_and_splits_and_report_problems(sites):
    one, two = sites.hosts
    apply(sites.control, site("app", route("/api", "api"), route("/staff", "api", [OFFICE])), site("app", name=host_of("second")))
    run_service(one, "api")
    run_service(two, "api", "--vhost", host_of("preview"), name="preview")
    assert responses(sites, "app", "/api", count=20) == {"200 api /api"}
    assert responses(sites, "app", "/staff", OFFICE, count=20) == {"200 api /staff"}
    assert responses(sites, "preview", count=20) == {"200 preview /"}

    for host, version in (one, "v1"), (two, "v2"):
        run_service(host, "app", "--vhost", host_of("app"), "--tag", version, name=version)
    run_ok(sites.control, "split", "app", "v2=100")
    assert responses(sites, "app", count=10) == {"200 v2 /"}
    assert responses(sites, "app", "/staff") == {"403"}
    assert host_of("second") in sites.control.cli("metrics").stdout

    assert {loss.get("path") for loss in one.json("withdraw", "api")["losses"]} == {"/api", "/staff"}
    assert sites.proxies[0].get(host_of("app"), "/api") == "502"
    assert "every instance of api has --vhost" in " ".join(sites.control.cli("doctor").stdout.split())
    assert f'service="api",site="{host_of("app")}/api"' in sites.control.cli("metrics").stdout
    run_ok(two, "withdraw", "api")
    assert f"{host_of('app')} points to the unknown service api" in sites.control.cli("doctor").stdout


def test_a_tag_can_depend_on_the_service_of_the_route(sites):
    apply(sites.control, site("portal", route("/search", "search")))
    run_service(sites.hosts[0], "portal", "--tag", "blue")
    run_service(sites.hosts[0], "search", "--tag", "blue", name="blue")
    run_service(sites.hosts[1], "search", "--tag", "green", name="green")
    proxy = sites.proxies[0]
    proxy.reload_with({"conf.d/tags.conf": f"""map $hivemind_service $color {{ search green; default blue; }}
        upstream colored {{ hivemind vhost=$host tag=$color; }}
        server {{ listen 127.0.0.1:{proxy.values['http']}; server_name {host_of('portal')}; location / {{ proxy_pass http://colored; }} }}"""})
    until("nginx serves the site", lambda: proxy.get(host_of("portal")) == "200 portal /")
    assert {proxy.get(host_of("portal"), "/search") for _ in range(10)} == {"200 green /search"}


def test_the_allowlist_of_a_route_leaves_its_service_usable_as_a_login(sites):
    for service in "crm", "login":
        run_service(sites.hosts[0], service)
    apply(sites.control, site("crm", route("/login", "login", [OFFICE])))
    proxy = sites.proxies[0]
    proxy.reload_with({"conf.d/login.conf": f"""
        upstream crm {{ hivemind service=crm; }}
        upstream login {{ hivemind service=login; }}
        server {{
            server_name {host_of("crm")} alias;
            include /etc/nginx/snippets/hivemind-site.conf;
            location = /check {{ proxy_pass http://login; }}
            location ~ ^/ {{ auth_request /check; proxy_pass http://crm; }}
        }}"""})
    sites.expect("404", host_of("leak"))  # the new node has synchronized
    assert proxy.get(host_of("crm")) == "401"
    assert proxy.get(host_of("crm"), Cookie="user=alice") == "200 crm /"
    assert proxy.get("alias", "/login", Cookie="user=alice") == "403"


def test_without_nginx_a_name_resolves_to_the_instances_that_serve_it():
    with Cluster() as cluster:
        port, dns = free_ports(2)
        node = cluster.add("c1", port, "control, dns, host",
                           f"control: {{bootstrap: true}}\ndns: {{listen: ['127.0.0.1:{dns}'], zones: [{{name: corp.internal}}]}}\n").start()
        until("the node is ready", node.is_healthy)

        def expect(label, *wanted):
            until(f"{label} resolves to {wanted}", lambda: sorted(map(socket.inet_ntoa, addresses(dns, host_of(label)))) == list(wanted))

        announce(node, "web", 80, "--address", "192.0.2.1", "--check", "none")
        announce(node, "web", 81, "--address", "192.0.2.2", "--check", "none", "--vhost", host_of("preview"))
        expect("preview", "192.0.2.1", "192.0.2.2")
        apply(node, site("web", name=host_of("shop")))
        expect("shop", "192.0.2.1")
        expect("preview", "192.0.2.2")


def test_hosts_cannot_declare_sites(sites):
    done = try_apply(sites.hosts[0], site("mine"))
    assert done.returncode != 0 and "role control" in done.stderr, done
    assert host_of("mine") not in run_ok(sites.control, "site list")


@pytest.mark.full
def test_an_instance_with_one_name_does_not_serve_a_second_name(sites):
    apply(sites.control, site("forum"), site("forum", name=host_of("board")))
    run_service(sites.hosts[0], "forum", "--vhost", host_of("forum"))
    assert sites.proxies[0].get(host_of("board")) == "502"  # after the wait for an instance
    run_service(sites.hosts[1], "forum", name="both")
    assert responses(sites, "board", count=10) == {"200 both /"}


@pytest.mark.full
def test_doctor_finds_a_public_port_behind_a_declared_route(sites):
    with socket.create_server(("", 0)) as listener, contextlib.ExitStack() as stack:
        subprocess.run("ip link add public type veth && ip address add 203.0.113.5/24 dev public && ip link set public up",
                       shell=True, check=True)
        stack.callback(subprocess.run, ["ip", "link", "delete", "public"], check=True)
        announce(sites.hosts[0], "ledger", listener.getsockname()[1])
        apply(sites.control, site("bank", route("/ledger", "ledger", [OFFICE])))
        assert f"bypass the IP allowlist for {host_of('bank')}" in str(sites.hosts[0].json("doctor")["notes"])


@pytest.mark.full
def test_declared_sites_survive_crashes_lost_quorum_and_restore():
    with Sites() as own:
        control, backup = own.control, own.cluster.dir / "backup"
        restricted = route("/admin", "admin", [OFFICE])
        run_service(own.hosts[0], "shop")
        run_service(own.hosts[1], "admin")
        apply(control, site("shop", restricted))
        own.hosts[1].kill()
        until("the host is removed", lambda: "h1" not in control.members(), 60)
        assert responses(own, "shop", "/admin") == {"403"}
        run_service(own.hosts[0], "admin", name="moved")
        own.expect("200 moved /admin", host_of("shop"), "/admin", OFFICE)

        late = GeneratedProxy(own.cluster, "late-nginx", control.port)
        late.start()
        own.callback(late.stop)
        seen = set()
        until("the new nginx has the site", lambda: seen.add(late.get(host_of("shop"), "/admin")[:3]) or "403" in seen)
        assert "200" not in seen

        run_ok(control, "control backup", backup)
        force(control, site("shop", restricted, allow=[OFFICE]), site("admin", allow=[OFFICE]))
        control.kill()
        own.proxies[0].stop()
        own.proxies[0].start()
        own.expect("200 shop /", host_of("shop"), "/", OFFICE)
        assert responses(own, "shop") == {"403"}

        shutil.rmtree(control.data)
        done = hivemind("control", "restore", backup, "-c", control.file, "--yes")
        assert "hivemind site apply" in done.stdout, done
        control.start()
        until("nginx follows the restored node", lambda: "3 of 3" in try_apply(control, site("docs"), options=["--force"]).stdout, 60)
        assert responses(own, "shop") == responses(own, "admin") == {"403"}
        apply(control, site("shop", restricted), options=["--prune", "--yes", "--force"])
        own.expect("200 shop /", host_of("shop"))
        assert responses(own, "shop", "/admin") == {"403"}
        assert responses(own, "admin") == {"404"}
        assert "3 of 3" in until("nginx confirms again", lambda: try_apply(control, site("shop", allow=[OFFICE])).stdout)


@pytest.mark.full
@pytest.mark.namespaces("net", "mount")
@pytest.mark.needs("pebble", "uacme")
def test_certificates_need_no_instance():
    with Secure() as cluster, contextlib.ExitStack() as stack:
        cluster.dir.chmod(0o755)
        control = cluster.found("control")
        nginx = add_nginx(cluster, stack, "front")
        authority = Authority(cluster.dir / "acme", nginx.values["proof"])
        stack.callback(authority.stop)
        until("HTTPS is on", lambda: control.cli("https on", "--yes", "--directory", authority.url).returncode == 0)
        apply(control, site("shop", name="shop.example", redirects=["www.shop.example"]))
        for name in "shop.example", "www.shop.example":
            until(f"{name} has a certificate", lambda name=name: "PRIVATE KEY" in https(nginx, "export", name), 60)
