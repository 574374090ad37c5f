"""A service keeps its restrictions under undeclared names and in upstreams with `service=` ("Guards" in sites.md)."""

import json
import signal

import pytest

from cluster import free_ports, until
from site_cluster import Sites, start_application
from site_file import apply, force, route, site, try_apply
from site_logins import each_login
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

WWW, STAFF, PREVIEW, PREVIEWS = "www.example.com", "staff.example.com", "pr1.example.com", "*.pr.example.com"
OFFICE, PARTNER, VISITOR = "192.0.2.1", "192.0.2.2", "203.0.113.9"
LOCAL = "127.0.0.1"
LOGIN = {"service": "sso", "path": "/check"}
ALICE = {"Cookie": "user=alice"}
EACH_LOGIN = each_login(LOGIN, "user")
ADMIN = route("/admin", allow=[LOCAL, OFFICE])
EXEMPTION = "set $hivemind_guards off;"


@pytest.fixture(name="sites")
def start_sites():
    with Sites() as sites:
        sites.control.file.write_text(sites.control.text.replace("dns: {", f"dns: {{vhosts_allow: [corp.internal, example.com, '{PREVIEWS}'], "))
        sites.control.signal(signal.SIGHUP)
        for service in "web", "api", "sso":
            announce(sites.hosts[0], service, start_application(service))
        until("the domains are allowed", lambda: try_apply(sites.control, site(PREVIEWS, "sso"), options=["--dry-run"]).returncode == 0)
        sites.proxies[0].reload_with({"conf.d/reason.conf": "add_header X-Reason $hivemind_reason always;",
                                      "hivemind.d/reason.conf": "add_header X-Reason $hivemind_reason always;"})
        yield sites


def start_preview(sites, service="web", name=PREVIEW):
    """Returns the result of `announce`."""
    done = sites.hosts[1].cli("announce", service, start_application("preview"), "--vhost", name)
    assert done.returncode == 0, done
    until("nginx has the preview", lambda: sites.proxies[0].get(name)[:3] in ("200", "403"))
    return done


def visit(sites, name, path="/", client=VISITOR, **headers):
    """Returns the status, followed by the reason if there is one."""
    proxy = sites.proxies[0]
    return f"{proxy.get(name, path, X_Forwarded_For=client, **headers)[:3]} {proxy.headers.get('X-Reason', '')}".strip()


def add_servers(sites, servers, before=""):
    """`servers` is {name: the rest of its block}."""
    proxy = sites.proxies[0]
    blocks = [f"server {{ listen {LOCAL}:{proxy.values['http']}; server_name {name}; {text} }}" for name, text in servers.items()]
    proxy.reload_with({"conf.d/own.conf": "\n".join(["upstream web { hivemind service=web; }", "upstream api { hivemind service=api; }",
                                                     before, *blocks])})


def list_notices(sites):
    return {(one["rule"], one["site"], one["count"]): one for one in sites.control.json("doctor")["notices"] if one["node"] == "h0-nginx"}


@EACH_LOGIN
def test_an_undeclared_name_has_the_restrictions_of_its_service(sites, login):
    routes = [ADMIN, route("/admin/help", allow="any"), route("/app", login=login.everyone), route("/metrics", "api", allow=[LOCAL, OFFICE])]
    apply(sites.control, site(WWW, "web", *routes))
    done = start_preview(sites)
    assert f"{PREVIEW} has the guard /admin from the sites of its service: allow {LOCAL},{OFFICE}" in done.stdout
    assert f"{PREVIEW} has the guard /app from the sites of its service: allow none" in done.stdout and "not declared" not in done.stderr
    listed = [line.split()[:4] for line in sites.control.cli("site list").stdout.splitlines()]
    assert [PREVIEW, "web", "guards", "any"] in listed and [f"{PREVIEW}/app", "-", "guards", "none"] in listed

    for path in "/admin", "/ADMIN/help", "/admin.json?a", "/admin//help", "/metrics":
        assert [visit(sites, PREVIEW, path, client) for client in (VISITOR, OFFICE)] == ["403 guarded_name", "200"], path
        assert sites.proxies[0].headers["Cache-Control"] == "private"
    for path in "/", "/admin/help", "/administrator", "/admin.3f2a.js", "/?/admin":
        assert visit(sites, PREVIEW, path) == "200" and "Cache-Control" not in sites.proxies[0].headers, path
    for path in "/app", "/admin/help/%2e%2e/%2e%2e/app", "/page/..;/app":
        assert visit(sites, PREVIEW, path, OFFICE, **login.alice) == "403 guarded_name", path

    done = try_apply(sites.control, site(STAFF, "web", allow=[LOCAL, PARTNER]), options=["--force"])
    assert done.returncode == 0 and f"warning: {PREVIEW}/admin (allow {LOCAL},{PARTNER},{OFFICE}) admits more clients" in done.stdout, done
    assert [visit(sites, PREVIEW, "/admin", client)[:3] for client in (OFFICE, PARTNER, VISITOR)] == ["200", "200", "403"]
    assert [visit(sites, PREVIEW, "/app", client)[:3] for client in (OFFICE, PARTNER)] == ["403", "200"]

    below = "7.pr.example.com"
    start_preview(sites, name=below)
    assert visit(sites, below, "/admin") == "403 guarded_name"
    done = try_apply(sites.control, site(PREVIEWS, "sso"))
    assert done.returncode == 0 and f"warning: {below}/admin admits more clients than before" in done.stdout, done
    assert [visit(sites, name, "/admin") for name in (below, PREVIEW)] == ["200", "403 guarded_name"]


@EACH_LOGIN
def test_the_guards_follow_a_route_from_another_service(sites, login):
    start_preview(sites, "api")
    start_preview(sites, "sso", STAFF)
    force(sites.control, site(WWW, "web", route("/api", "api", strip=True), route("/api/admin", allow=[LOCAL, OFFICE]),
                              route("/app", login=login.everyone), route("/keys", "sso", allow=[LOCAL])))
    assert [visit(sites, PREVIEW, path)[:3] for path in ("/", "/admin")] == ["200", "403"]
    assert visit(sites, STAFF, "/keys") == "403 guarded_name"
    force(sites.control, site(WWW, "web", route("/api", "api", strip=True), route("/api/other", allow=[LOCAL, OFFICE]), route("/app", login=login.everyone)))
    assert [visit(sites, PREVIEW, path)[:3] for path in ("/other", "/admin")] == ["403", "200"]
    assert visit(sites, STAFF, "/keys") == "200"


@EACH_LOGIN
def test_a_closed_name_needs_force_and_has_a_notice_whose_template_opens_it(sites, login):
    start_preview(sites)
    start_preview(sites, name="pr1.corp.internal")
    apply(sites.control, site(STAFF, "web", route("/hooks", login="none"), login=login.everyone), options=["--dry-run"])
    staff = site(STAFF, "web", allow=["private"])
    done = try_apply(sites.control, staff)
    assert done.returncode == 1 and f"{PREVIEW} is not declared, so the restrictions of the service web would close all" in done.stderr, done
    assert "pr1.corp.internal is not" not in done.stderr
    force(sites.control, staff)
    until("the notice needs no request", lambda: list(list_notices(sites)) == [("guarded_name", PREVIEW, 0)])
    assert "no request was refused yet" in sites.control.cli("doctor").stdout
    apply(sites.control, site(STAFF, "web", allow=["private", OFFICE]))  # the name is closed already
    until("the notice is raised again", lambda: list(list_notices(sites)) == [("guarded_name", PREVIEW, 0)])

    assert visit(sites, PREVIEW, "/page") == "403 guarded_name"
    notice = until("the request is counted", lambda: list_notices(sites).get(("guarded_name", PREVIEW, 1)))
    assert "apply to all of its paths" in start_preview(sites, name=WWW).stderr
    notices = until("the second name has a notice", lambda: len(found := list_notices(sites)) == 2 and found)
    assert notices["guarded_name", PREVIEW, 1]["unverified"]["path"] == "/page"

    file = sites.control.dir / "remedy.yaml"
    file.write_text(f"sites: [{notice['template'].replace('NAME', PREVIEW).replace('SERVICE', 'web')}]")
    done = sites.control.cli("site apply", file)
    assert done.returncode == 0 and visit(sites, PREVIEW) == "200", done
    until("the notices are cleared", lambda: not list_notices(sites))


@EACH_LOGIN
def test_an_upstream_checks_the_path_that_the_backend_receives(sites, login):
    proxy, (scgi_port,) = sites.proxies[0], free_ports(1)
    start_preview(sites)
    announce(sites.hosts[0], "gateway", scgi_port, "--check", "none")
    apply(sites.control, site(WWW, "web", ADMIN, route("/app", login=login.everyone), route("/scgi/admin", "gateway", allow=[LOCAL, OFFICE])))
    locations = """location / { proxy_pass http://web; }
        location /in/ { proxy_pass http://web/admin/; }
        location /out/ { proxy_pass http://web/; }
        location /admin/public/ { proxy_pass http://web/public/; }
        location /rewritten/ { rewrite ^/rewritten(.*) $1 break; proxy_pass http://web; }
        location /variable { proxy_pass http://web$arg_to; }
        location /fixed/ { proxy_pass http://fixed/; }
        location /scgi/ { scgi_pass gateway; }
        location /admin/cached { proxy_cache own; proxy_cache_valid 1h; proxy_pass http://web; }"""
    add_servers(sites, {"old": locations}, f"""upstream fixed {{ hivemind vhost={PREVIEW}; }} upstream gateway {{ hivemind service=gateway; }}
        proxy_cache_path {proxy.dir}/own keys_zone=own:1m;""")
    for path in "/admin", "/ADMIN.json", "/in/page", "/out/admin", "/rewritten/admin", "/variable?to=/admin", "/fixed/admin", "/admin/cached":
        assert [visit(sites, "old", path, client) for client in (OFFICE, VISITOR)] == ["200", "502 guarded_upstream"], path
    for path in "/", "/out/page", "/admin/public/page", "/variable?to=/page", "/fixed/page":
        assert visit(sites, "old", path) == "200", path
    assert visit(sites, "old", "/app", OFFICE, **login.alice) == visit(sites, "old", "/scgi/admin") == "502 guarded_upstream"
    assert visit(sites, "old", "/scgi/page") == "502 instances_failed"


@EACH_LOGIN
def test_the_routes_of_a_site_apply_to_the_path_that_the_backend_receives(sites, login):
    proxy = sites.proxies[0]
    routes = [ADMIN, route("/staff", login=login.everyone), route("/team", login=login.everyone), route("/ops", login=login.only("alice")),
              route("/v1", "api", strip=True), route("/v1/keys", allow=[LOCAL, OFFICE]), route("/v2", "api"), route("/v2/users", login=login.everyone)]
    apply(sites.control, site(WWW, "web", *routes, redirects=[STAFF]))
    locations = """location /app/ { proxy_pass http://hivemind_sites/; }
        location /loose { proxy_pass http://hivemind_sites/; }
        location /team/ { proxy_pass http://hivemind_sites/; }
        location ~ ^/re(/[^#]*) { proxy_pass http://hivemind_sites$1; }
        location ~ ^/service(/[^#]*) { proxy_pass http://web$1; }
        location /host/ { proxy_pass http://by_host/; }
        location /fixed/ { proxy_pass http://fixed/; }
        location /renamed/ { proxy_pass http://renamed/; }
        location /cached/ { proxy_cache own; proxy_cache_valid 1h; proxy_pass http://hivemind_sites/; }
        location /admin/error { error_page 403 = /error; }
        location = /error { proxy_pass http://hivemind_sites$request_uri; }
        location /v1/whole/ { proxy_pass http://hivemind_sites/v1/; }
        location /v1/bare/ { proxy_pass http://hivemind_sites/; }
        location /v2/whole/ { proxy_pass http://hivemind_sites/v2/; }
        location /v2/bare/ { proxy_pass http://hivemind_sites/; }"""
    add_servers(sites, {}, f"""upstream by_host {{ hivemind vhost=$host; }} upstream fixed {{ hivemind vhost={WWW}; }}
        upstream renamed {{ hivemind vhost={STAFF}; }} proxy_cache_path {proxy.dir}/own keys_zone=own:1m;
        server {{ server_name {WWW}; include /etc/nginx/snippets/hivemind-site.conf; {locations} }}""")
    mappings = "/app", "/re", "/host", "/fixed", "/renamed", "/cached"
    for path in *(f"{mapping}/{page}" for mapping in mappings for page in ("admin", "ADMIN.json?a")), "/v1/whole/keys", "/v1/bare/keys", "/v2/bare/keys":
        assert [visit(sites, WWW, path, client) for client in (OFFICE, VISITOR)] == ["200", "502 service_allowlist"], path
    for path in *(f"{mapping}/staff" for mapping in mappings), "/app/staff.json", "/team/ops", "/v2/whole/users", "/v1/bare/v2/users":
        assert visit(sites, WWW, path, **login.alice) == "502 login_skipped", path
    assert visit(sites, WWW, "/admin/error")[:3] == "502"
    injection = "/page%20HTTP/1.1%0D%0AHost:%20a%0D%0A%0D%0AGET%20/admin"
    for path in "/loose../admin", "/loose/page", "/v1/bare/%5Chost/keys":
        assert visit(sites, WWW, path)[:3] in ("400", "502"), path
    for path, page in (*((f"{mapping}/page?/admin", "web /page") for mapping in mappings), ("/app/a%20b", "web /a%20b"), ("/team/staff", "web /staff"),
                       ("/v1/admin", "api /admin"), ("/v1/whole/admin", "api /admin"), ("/v1/bare/staff", "api /staff"), ("/v2/bare/admin", "api /admin")):
        assert proxy.get(WWW, path, X_Forwarded_For=VISITOR, **login.alice).startswith(f"200 {page}"), path

    force(sites.control, site(WWW, "web", route("/v1", "api", strip=True, allow=[LOCAL]), route("/v2", "api")))
    assert [visit(sites, WWW, path) for path in ("/v2/whole/page", "/v2/bare/page")] == ["200", "502 service_allowlist"]
    force(sites.control, site(WWW, "web", route("/hooks", login="none"), login=login.everyone))
    assert [visit(sites, WWW, "/app/page", **login.alice), visit(sites, WWW, "/app/page")] == ["200", "401 login_required"]

    force(sites.control, site(WWW, "web", ADMIN))  # a site with a login refuses a line break earlier
    for page in injection, "/admin%20HTTP/1.1%0D%0AX:", "/page%3F%0D%0AX:":
        assert [visit(sites, WWW, mapping + page) for mapping in ("/re", "/service")] == ["502 service_allowlist", "502 guarded_upstream"], page


def test_a_notice_has_the_remedy_for_a_path_that_proxy_pass_sends(sites):
    proxy = sites.proxies[0]
    routes = [ADMIN, route("/hooks", login="none"), route("/health", login="none"), route("/get", login="none"), route("/files/own", login="none")]
    apply(sites.control, site(WWW, "web", *routes, login=LOGIN))

    def add_locations(first):
        add_servers(sites, {}, f"""server {{ server_name {WWW}; include /etc/nginx/snippets/hivemind-site.conf; {first}
            location /hooks/ {{ proxy_pass http://hivemind_sites/api/hooks/; }}
            location = /health {{ proxy_pass http://hivemind_sites/admin/health; }}
            location /get {{ proxy_pass http://redirector; }}
            location /files/own/ {{ internal; proxy_pass http://hivemind_sites/storage/; }} }}
            upstream redirector {{ server unix:{proxy.dir}/redirector; }}
            server {{ listen unix:{proxy.dir}/redirector; hivemind_site_rules off; add_header X-Accel-Redirect /files/own/a; return 200; }}""")

    def find_notice(path, sent, **headers):
        assert visit(sites, WWW, path, **headers)[:3] == "502", path
        return next((one for key, one in list_notices(sites).items() if key[:2] == ("sent_path", WWW) and one["unverified"]["path"] == sent), None)

    add_locations("location /v1 { proxy_pass http://hivemind_sites/; }")
    assert "`location /v1/`" in until("doctor has the notice", lambda: find_notice("/v1/page?secret", "//page", **ALICE))["remedy"]
    assert 'as in "location /v1/"' in (proxy.dir / "log").read_text()
    add_locations("location /v1/ { proxy_pass http://hivemind_sites/; }")
    assert proxy.get(WWW, "/v1/page", **ALICE).startswith("200 web /page")

    pages = {"/hooks/push": "/api/hooks/push", "/health": "/admin/health", "/get": "/storage/a"}
    remedies = [until(f"doctor has the notice for {path}", lambda: find_notice(path, sent))["template"].replace("SENT_PREFIX", prefix)
                for (path, sent), prefix in zip(pages.items(), ("/api/hooks", "/admin/health", "/storage"))]
    assert "add a route with `login: none` for the sent path" in (proxy.dir / "log").read_text()
    file = sites.control.dir / "remedy.yaml"
    file.write_text(f"sites: [{{name: {WWW}, service: web, allow: any, login: {json.dumps(LOGIN)}, "
                    f"routes: [{', '.join([*map(json.dumps, routes), *remedies])}]}}]".replace("SERVICE", "web"))
    done = sites.control.cli("site apply", file)
    assert done.returncode == 0, done
    for path, sent in pages.items():
        assert proxy.get(WWW, path, X_Forwarded_For=VISITOR).startswith(f"200 web {sent}"), path
    assert [visit(sites, WWW, path) for path in ("/api/users", "/admin/users")] == ["401 login_required", "403 route_allowlist"]
    assert list_notices(sites) == {}


@EACH_LOGIN
def test_a_site_that_routes_the_path_to_the_service_replaces_the_guards(sites, login):
    apply(sites.control, site(WWW, "web", ADMIN, route("/api", "api", strip=True, login=login.everyone), route("/v2", "api", strip=True, login=login.everyone)))
    locations = """location /api/ { proxy_pass http://api/; }
        location /v2/ { rewrite ^/v2(.*) $1 break; proxy_pass http://api; }
        location /side/ { proxy_pass http://api/; }
        location /out/ { proxy_pass http://web/; }"""
    add_servers(sites, {}, f"server {{ server_name {WWW}; include /etc/nginx/snippets/hivemind-site.conf; {locations} }}")
    for path in "/api/orders", "/api/a%20b%2Cc?d", "/v2/orders":
        assert [visit(sites, WWW, path, **login.alice), visit(sites, WWW, path)] == ["200", "401 login_required"], path
    assert visit(sites, WWW, "/side/orders", **login.alice) == visit(sites, WWW, "/out/admin") == "502 guarded_upstream"


@EACH_LOGIN
def test_one_line_exempts_a_server_from_the_guards_and_from_nothing_else(sites, login):
    proxy = sites.proxies[0]
    location = "location / { proxy_pass http://api; } location /web/ { proxy_pass http://web/; }"
    add_servers(sites, {"jobs": location})
    www = site(WWW, "web", route("/api", "api", strip=True, login=login.everyone), allow=[LOCAL, OFFICE])
    done = until("the node has listed the upstream",
                 lambda: (done := try_apply(sites.control, www, options=["--dry-run"])).returncode == 1 and done)
    assert f"would close all paths of the upstream in {proxy.dir}/conf.d/own.conf:2 on h0-nginx" in done.stderr and EXEMPTION in done.stderr
    assert "service web would" not in done.stderr
    force(sites.control, www)
    apply(sites.control, {**www, "timeout": "30s"})  # the upstream is closed already

    assert visit(sites, "jobs", "/orders") == "502 guarded_upstream" and EXEMPTION in (proxy.dir / "log").read_text()
    notice = until("doctor has the notice", lambda: list_notices(sites).get(("guarded_upstream", "api", 1)))
    add_servers(sites, {"jobs": f"{notice['template']} {location}", "other": location})
    assert [visit(sites, name, "/orders") for name in ("jobs", "other")] == ["200", "502 guarded_upstream"]
    assert visit(sites, "jobs", "/web/page") == "502 service_allowlist"
    assert visit(sites, WWW, "/api/orders", OFFICE) == "401 login_required"
    assert "uninitialized" not in (proxy.dir / "log").read_text()


def test_the_saved_table_has_the_guards(sites):
    proxy = sites.proxies[0]
    apply(sites.control, site(WWW, "web", ADMIN))
    start_preview(sites)
    until("the table is saved", lambda: any(PREVIEW.encode() in (saved := file.read_bytes()) and b"\0\n/admin " in saved
                                            for file in (proxy.dir / "state").iterdir() if file.is_file()))
    sites.control.kill()
    proxy.stop()
    proxy.start()
    until("nginx serves its saved table", lambda: proxy.get(PREVIEW).startswith("200"))
    assert visit(sites, PREVIEW, "/admin") == "403 guarded_name"


def test_the_notice_offers_the_declaration_that_keeps_a_restricted_route(sites):
    apply(sites.control, site(WWW, "web", ADMIN))
    start_preview(sites)
    assert visit(sites, PREVIEW, "/admin") == "403 guarded_name"
    notice = until("the request is counted", lambda: list_notices(sites).get(("guarded_name", PREVIEW, 1)))
    assert 0 <= notice["remedy"].find("restricted routes") < notice["remedy"].find("--force")

    file = sites.control.dir / "remedy.yaml"
    file.write_text(f"sites: [{notice['template'].replace('NAME', PREVIEW).replace('SERVICE', 'web')}]")
    assert sites.control.cli("site apply", file).returncode == 1
    assert sites.control.cli("site apply", file, "--force", "--dry-run").returncode == 0
    apply(sites.control, site(PREVIEW, "web", route("/admin", allow=[LOCAL, OFFICE, PARTNER])))
    assert [visit(sites, PREVIEW, "/admin", client)[:3] for client in (PARTNER, VISITOR)] == ["200", "403"]


def test_doctor_counts_a_request_that_has_just_been_refused(sites):
    apply(sites.control, site(WWW, "web", ADMIN))
    start_preview(sites)
    for count in range(1, 6):
        assert visit(sites, PREVIEW, "/admin") == "403 guarded_name"
        assert list(list_notices(sites)) == [("guarded_name", PREVIEW, count)]


@EACH_LOGIN
def test_ending_a_declaration_needs_force_if_the_guards_then_close_the_name(sites, login):
    control, staff = sites.control, site(STAFF, "web", allow=["private"])
    start_preview(sites)
    force(control, staff, site(PREVIEW, "web"), site(WWW, "web"))
    assert control.cli("site delete", WWW).returncode == 0, "no instance lists the name"
    for done in (control.cli("site delete", PREVIEW), control.cli("site delete", PREVIEW, "--dry-run"),
                 try_apply(control, staff, options=["--prune", "--yes"])):
        assert done.returncode == 1 and f"{PREVIEW} loses its declaration" in done.stderr, done
        assert "allow any) => web / (1 instance, allow private)" in done.stdout, done
    assert visit(sites, PREVIEW) == "200"
    assert control.cli("site delete", PREVIEW, "--force").returncode == 0 and visit(sites, PREVIEW) == "403 guarded_name"

    force(control, site(WWW, "web", login=login.everyone, redirects=[PREVIEW]))
    done = try_apply(control, site(WWW, "web", login=login.everyone))
    assert done.returncode == 1 and f"{PREVIEW} loses its declaration" in done.stderr, done
    force(control, site(WWW, "web", login=login.everyone), {**staff, "redirects": [PREVIEW]})
    apply(control, staff)  # the redirect has admitted no further clients


def test_a_deletion_names_the_clients_that_an_open_name_loses(sites):
    private = "photos.corp.internal"
    start_preview(sites)
    start_preview(sites, "api", private)
    force(sites.control, site(WWW, "web", ADMIN), site(PREVIEW, "web"), site(private, "api"))
    done = sites.control.cli("site delete", PREVIEW)
    assert done.returncode == 0 and f"{PREVIEW}/admin (allow {LOCAL},{OFFICE}) admits fewer clients" in done.stdout, done
    assert "public peers" not in done.stdout
    done = sites.control.cli("site delete", private)
    assert done.returncode == 0 and f"warning: {private} is a private name" in done.stdout and "refuses its public peers" in done.stdout, done


@EACH_LOGIN
def test_a_wildcard_keeps_a_preview_on_its_own_instances_and_a_declaration_warns(sites, login):
    control, name = sites.control, "7.pr.example.com"
    start_preview(sites, name=name)
    staff = site(STAFF, "web", login=login.everyone)
    error = try_apply(control, staff).stderr
    force(control, staff)
    notice = until("the name has a notice", lambda: list_notices(sites).get(("guarded_name", name, 0)))
    for advice in error, start_preview(sites, name=PREVIEW).stderr, notice["remedy"] + notice["opens"]:
        assert "declare a wildcard above its name" in advice and "without --vhost" in advice, advice

    done = try_apply(control, site(name, "web", login="none"), options=["--dry-run"])
    assert done.returncode == 0 and f"warning: {name} gets 2 instances instead of 1" in done.stdout, done
    assert "instances instead of" not in try_apply(control, site(WWW, "web", login=login.everyone), options=["--dry-run"]).stdout
    done = try_apply(control, site(PREVIEWS, "previews", allow=[LOCAL, OFFICE]))
    assert done.returncode == 0 and "instances instead of" not in done.stdout, done
    assert {sites.proxies[0].get(name, X_Forwarded_For=OFFICE)[:11] for _ in range(10)} == {"200 preview"}
    assert visit(sites, PREVIEW) == "403 guarded_name"


def test_the_list_says_that_an_undeclared_private_name_refuses_public_peers(sites):
    private = "photos.corp.internal"
    start_preview(sites)
    start_preview(sites, "api", private)
    assert f"refuses the public peers of an undeclared private name, such as {private}" in sites.control.cli("site list").stderr
    apply(sites.control, site(private, "api"))
    assert "public peers" not in sites.control.cli("site list").stderr
