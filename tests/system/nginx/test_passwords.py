"""The key `login.users` of the site file. site_logins.py also runs the tests of other logins with passwords."""

import http.server
import re

import pytest

import previous_release
from cluster import until
from site_cluster import Sites, start_application
from site_file import apply, route, site, try_apply
from site_logins import encode_credentials, list_users, make_password
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

SHOP, MIRROR = "shop.corp.internal", "mirror.corp.internal"
ALICE, BOB = encode_credentials("alice"), encode_credentials("bob")
UNENCRYPTED = f"{SHOP} has neither a certificate nor automatic HTTPS"


class Echo(http.server.BaseHTTPRequestHandler):
    """Responds with the headers Remote-User and Authorization. As a login service, admits every client as `carol`."""

    def do_GET(self):
        self.send_response(200)
        self.send_header("Cache-Control", "public, max-age=60")
        self.send_header("Remote-User", "carol")
        self.end_headers()
        self.wfile.write(" ".join(",".join(self.headers.get_all(name, "-")) for name in ("Remote-User", "Authorization")).encode())

    def log_message(self, *args):
        pass


def start_shop(sites):
    for service in "shop", "sso":
        announce(sites.hosts[0], service, start_application(service, handler=Echo))
    return sites.proxies[0]


@pytest.fixture(name="sites", scope="module")
def start_sites():
    with Sites() as sites:
        start_shop(sites)
        yield sites


def declare_shop(sites, *routes, **keys):
    """Replaces the sites of earlier tests, and returns the output for the new site."""
    sites.control.cli("site delete", MIRROR, "--force")
    sites.control.cli("site delete", SHOP, "--force")
    return apply(sites.control, site(SHOP, "shop", *routes, **keys))


def test_only_a_listed_user_with_the_generated_password_passes(sites):
    proxy, generated = sites.proxies[0], sites.control.json("password", "a.b@c")
    assert re.fullmatch(r"([0-9a-z]{4}-){4}[0-9a-z]{4}", generated["password"]), generated
    assert generated["password"] != sites.control.json("password", "a.b@c")["password"]
    declare_shop(sites, route("/admin", login={"users": {generated["user"]: generated["digest"]}}), route("/admin/hook", login="none"),
                 login=list_users("alice", "bob"))
    own = encode_credentials("a.b@c", generated["password"])
    assert [proxy.get(SHOP, "/admin/a", **own, Remote_User="root"), proxy.get(SHOP, **BOB)] == ["200 a.b@c -", "200 bob -"]
    assert proxy.headers["Cache-Control"] == "private, max-age=60"

    wrong = [encode_credentials(user, password) for user, password in (
        ("a.b@c", ""), ("a.b@c", generated["digest"]), ("a.b@c", generated["password"] + "x"), ("a.b@c", make_password("bob")),
        ("A.B@C", generated["password"]), ("", generated["password"]), ("a" * 65, generated["password"]), ("a.b@c", "x" * 2000))]
    malformed = [{"Authorization": value} for value in ("Basic", "Basic ====", "Basic !", "Basic YQ==", "Bearer a")]
    for headers in {}, BOB, *wrong, *malformed:
        assert proxy.get(SHOP, "/admin/a", **headers) == "401", headers
        assert proxy.headers.get_all("WWW-Authenticate") == [f'Basic realm="{SHOP}/admin"']
    assert proxy.get(SHOP, **own) == "401" and proxy.headers["WWW-Authenticate"] == f'Basic realm="{SHOP}"'
    for path in "/ADMIN", "/admin;a/b", "/%61dmin", "/admin.json", "/admin/HOOK":
        assert proxy.get(SHOP, path, **BOB) in ("400", "401"), path
    assert generated["password"] not in (proxy.dir / "log").read_text()


def test_no_backend_receives_a_password_or_a_forged_user(sites):
    proxy = sites.proxies[0]
    declare_shop(sites, route("/admin", login=list_users("alice")), route("/staff", login={"service": "sso", "path": "/check"}))
    for headers in ALICE, encode_credentials("mistyped", make_password("alice")), {"authorization": "basic  " + ALICE["Authorization"][6:]}:
        assert [proxy.get(SHOP, path, **headers) for path in ("/", "/staff")] == ["200 - -", "200 carol -"], headers
    for headers in BOB, {"Authorization": "Bearer own"}:
        assert proxy.get(SHOP, **headers) == f"200 - {headers['Authorization']}"

    apply(sites.control, site(SHOP, "shop", route("/admin", login=list_users("alice")), route("/staff", login="none")),
          site(MIRROR, "shop", route("/admin", allow="none"), route("/staff", login="none")))
    apply(sites.control, site(MIRROR, "shop", route("/admin", allow="none")))
    assert proxy.get(MIRROR, Remote_User="alice") == "200 - -"


def test_a_list_changes_without_force_and_survives_an_export(sites):
    control, proxy = sites.control, sites.proxies[0]
    assert UNENCRYPTED in declare_shop(sites, route("/admin", login=list_users("alice", "bob")))
    assert UNENCRYPTED in control.cli("doctor").stdout
    users = list_users("carol", "007", "null")["users"] | {"alice": control.json("password", "alice")["digest"]}
    output = apply(control, site(SHOP, "shop", route("/admin", login={"users": users})))
    for line in "~ user alice of /admin: new password", "- user bob of /admin", "+ user carol of /admin":
        assert line in output, output
    assert UNENCRYPTED not in output and "pw1-" not in output, output
    assert [proxy.get(SHOP, "/admin", **encode_credentials(user))[:3] for user in ("alice", "bob", "007")] == ["401", "401", "200"]

    (control.dir / "export.yaml").write_text(control.cli("site export").stdout)
    assert "0 changed, 1 unchanged" in control.cli("site apply", control.dir / "export.yaml").stdout
    assert control.json("site export")["sites"][0]["routes"][0]["login"] == {"users": users}
    assert re.search(rf"^{SHOP}/admin .* 4 users ", control.cli("site list").stdout, re.M)
    refusal = try_apply(control, site(SHOP, "shop"))
    assert refusal.returncode == 1 and "login users 007, alice, carol, null" in refusal.stderr, refusal


@pytest.mark.full
@pytest.mark.plain_nginx  # nginx loads the module of the previous release
def test_both_releases_load_a_saved_site_with_users():
    with Sites() as sites:
        proxy = start_shop(sites)
        apply(sites.control, site(SHOP, "shop", route("/admin", login=list_users("alice"))), site(MIRROR, "sso"))
        until("the table is saved", lambda: all(text in (proxy.dir / "state/table").read_bytes() for text in (b"pw1-", MIRROR.encode())))
        proxy.stop()
        sites.control.kill()
        proxy.start()
        until("this release loads the table", lambda: proxy.get(SHOP, "/admin", **ALICE) == "200 alice -")
        proxy.stop()
        proxy.values["module"] = previous_release.build() / "nginx/ngx_hivemind.so"
        proxy.start()
        until("the previous release loads the table", lambda: proxy.get(MIRROR).startswith("200"))
        assert [proxy.get(SHOP, "/admin", **headers) for headers in ({}, ALICE)] == ["401", "200 alice -"]
