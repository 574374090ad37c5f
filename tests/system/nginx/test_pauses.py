"""`hivemind pause` and `hivemind resume`, with two nginx instances."""

import contextlib
import http.client

import pytest

from cluster import DEADLINE_S, until
from site_cluster import Sites, start_application
from site_file import force, route, site
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

SHOP, WIKI, PREVIEW, OFFICE = "shop.corp.internal", "wiki.corp.internal", "preview.corp.internal", "127.0.0.2"
TOKENS = {"s" * 20: "write shop", "o" * 20: "write other"}
SHOP_TOKEN, OTHER_TOKEN = TOKENS
SERVERS = """upstream named {{ hivemind service=shop; }}
server {{ listen 127.0.0.1:{0}; server_name named.example; location / {{ proxy_pass http://named; }} }}
server {{
    listen 127.0.0.1:{0};
    server_name own.corp.internal;
    error_page 503 /own.html;
    location = /own.html {{ root /etc/nginx/pages; }}
    location / {{ proxy_pass http://named; }}
}}"""


def fetch(proxy, host):
    """Returns the status, the headers and the body of the first page."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", proxy.values["http"], DEADLINE_S)) as connection:
        connection.request("GET", "/", headers={"Host": host})
        response = connection.getresponse()
        return response.status, response.headers, response.read().decode()


def run(sites, *arguments):
    done = sites.control.cli(*arguments)
    assert done.returncode == 0, done
    return done.stdout


def expect_now(sites, wanted, *request, **more):
    """The commands wait for nginx, so the first request must show their effect."""
    assert [proxy.get(*request, **more) for proxy in sites.proxies] == [wanted] * 2, (request, more)


def list_problems(sites):
    return {(one["kind"], one["severity"]) for one in sites.request_api("GET", "/problems", OTHER_TOKEN)[1] if one["subject"] == "shop"}


def check_refusals(sites):
    for arguments, code, text in ((["shpo"], 3, "no instance or site"), (["shop", "--for", "0s"], 2, "1s to 7d"), (["shop", "--for", "8d"], 2, "1s to 7d"),
                                  (["shop", "--except", "0.0.0.0/0"], 2, "exempt networks"), (["shop", "--message", "a\nb"], 2, "one line"),
                                  (["shop", "--message", "a" * 201], 2, "200 bytes"), (["--for", "1h"], 2, "NAME"),
                                  (["shop", "--except", OFFICE, "--except", "private"], 2, "commas"),
                                  (["shop", "--except", f"{OFFICE},", "private"], 2, "remove the space after the comma")):
        done = sites.control.cli("pause", *arguments)
        assert done.returncode == code and text in done.stderr, done
    assert sites.hosts[0].cli("pause", "shop").returncode != 0
    assert sites.hosts[0].json("pause") == []
    assert "changed nothing" in run(sites, "resume", "shpo")


def check_responses(sites):
    assert "2 of 2 nginx" in run(sites, "pause", "shop", "--message", "Back at <noon> $host %s\u200f\r", "--except", f"192.0.2.77, {OFFICE}")
    assert run(sites, "pause").endswith("$host %s\n")
    status, headers, page = fetch(sites.proxies[0], SHOP)
    assert (status, headers.get_all("Cache-Control")) == (503, ["no-store"]) and 3500 < int(headers["Retry-After"]) <= 3600
    assert "Back at &lt;noon&gt; $host %s\u200f</p>" in page
    for wanted, *request in (("503", WIKI, "/shop"), ("503", PREVIEW), ("200 wiki /", WIKI), ("403", SHOP, "/staff"),
                             (f"308 http://{WIKI}/", SHOP, "/help")):
        expect_now(sites, wanted, *request)
    assert sites.proxies[0].get("named.example") == "502"
    assert sites.proxies[0].get("named.example", source=OFFICE) == "200 shop /"
    assert fetch(sites.proxies[0], "own.corp.internal")[::2] == (503, "own page")
    expect_now(sites, "503", SHOP, X_Forwarded_For=OFFICE)
    expect_now(sites, "503", SHOP, source=OFFICE, X_Forwarded_For="192.0.2.1")
    expect_now(sites, "200 shop /", SHOP, source=OFFICE, X_Forwarded_For=OFFICE)
    assert sites.proxies[0].headers["Cache-Control"].startswith("private")
    assert "shop is paused" in run(sites, "events", "--service", "shop")


def check_paused_login(sites):
    run(sites, "pause", "sso", "--except", OFFICE)
    expect_now(sites, "503", WIKI, "/edit", Cookie="user=alice")
    expect_now(sites, "200 wiki /", WIKI)
    expect_now(sites, "401", WIKI, "/edit", source=OFFICE)
    expect_now(sites, "200 wiki /edit", WIKI, "/edit", source=OFFICE, Cookie="user=alice")
    run(sites, "resume", "sso")


def check_absent_service(sites):
    assert sites.hosts[0].cli("withdraw", "shop", "--force").returncode == 0
    sites.expect("403", PREVIEW, "/staff")
    until("the instances are gone", lambda: not sites.request_api("PUT", "/pauses/shop", SHOP_TOKEN, {})[1]["available"])
    expect_now(sites, "503", SHOP)
    expect_now(sites, "403", PREVIEW, "/staff")
    assert list_problems(sites) == {("service_paused", "warning")}
    summary = sites.request_api("GET", "/ui/summary", OTHER_TOKEN)[1]
    assert (summary["headline"], summary["paused"], summary["services"]) == ("service shop is paused", ["shop"], {"shop": "warning"})
    assert "any site or route that uses it now returns status 502" in run(sites, "resume", "shop")
    until("the outage is reported", lambda: ("service_down", "critical") in list_problems(sites))


def check_api(sites):
    pause = {"for": "1s", "message": "Später", "except": [OFFICE, "10.0.0.0/8"]}
    for token, body, status in ((OTHER_TOKEN, pause, 403), (SHOP_TOKEN, {"except": ["any"]}, 400), (SHOP_TOKEN, {"for": "0s"}, 400),
                                (SHOP_TOKEN, {**pause, "message": "Später\r\n", "except": [f"{OFFICE}, 10.0.0.0/8"]}, 200)):
        assert sites.request_api("PUT", "/pauses/shop", token, body)[0] == status, (token, body)
    assert sites.request_api("DELETE", "/pauses/shop", OTHER_TOKEN)[0] == 403
    until("the pause is overdue", lambda: list_problems(sites) == {("pause_overdue", "critical")})
    [listed] = sites.request_api("GET", "/pauses", OTHER_TOKEN)[1]
    assert (listed["overdue"], listed["message"], listed["except"]) == (True, pause["message"], pause["except"])


def check_restart_without_cluster(sites):
    proxy = sites.proxies[0]
    proxy.stop()
    sites.control.kill()
    proxy.start()
    until("nginx has loaded its saved table", lambda: proxy.get(SHOP) == "503")
    _, headers, page = fetch(proxy, SHOP)
    assert headers["Retry-After"] == "60" and "Später" in page
    assert proxy.get(PREVIEW) == "503"


def test_a_pause_works_as_documented():
    with Sites(tokens=TOKENS) as sites:
        proxy = sites.proxies[0]
        proxy.reload_with({"conf.d/own.conf": SERVERS.format(proxy.values["http"]), "pages/own.html": "own page"})
        force(sites.control, site("own.corp.internal", "shop", route("/staff", allow=["192.0.2.0/24"])),
              site(SHOP, "shop", route("/staff", allow=["192.0.2.0/24"]), route("/help", redirect=f"http://{WIKI}/"),
                   response_headers={"Cache-Control": "max-age=600"}),
              site(WIKI, "wiki", route("/shop", "shop", allow="any"), route("/edit", login={"service": "sso", "path": "/check"})))
        for name in "shop", "wiki", "sso":
            announce(sites.hosts[0], name, start_application(name))
        announce(sites.hosts[0], "shop", start_application("shop"), "--vhost", PREVIEW)
        sites.expect("200 shop /", PREVIEW)
        sites.expect("200 wiki /edit", WIKI, "/edit", Cookie="user=alice")
        for check in check_refusals, check_responses, check_paused_login, check_absent_service, check_api, check_restart_without_cluster:
            check(sites)
