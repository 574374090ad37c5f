"""The site changes that would open an upstream with `service=` ("Upstreams with service=" in sites.md)."""

import pytest

from cluster import until
from site_cluster import Sites, start_application
from site_file import apply, force, route, site, try_apply
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

WIKI, DOCS, PORTAL = "wiki.corp.internal", "docs.corp.internal", "portal.corp.internal"
OFFICE, PARTNER = "192.0.2.1", "192.0.2.2"
ALLOW = ["127.0.0.1", OFFICE]
PRUNE = ["--prune", "--yes"]
REFUSAL = "would no longer restrict the upstream"


def start_services(sites):
    for service in "web", "portal", "green":
        announce(sites.hosts[0], service, start_application(service))
    return sites.proxies[0]


def review(sites, *declarations):
    """Returns the errors of a dry run."""
    return try_apply(sites.control, *declarations, options=[*PRUNE, "--dry-run"]).stderr


def test_only_a_change_that_opens_an_upstream_needs_force():
    with Sites() as sites:
        proxy = start_services(sites)
        wiki, portal = site(WIKI, "web", allow=ALLOW), site(PORTAL, "portal", allow=ALLOW)
        merged = site(PORTAL, "portal", route("/wiki", "web"), allow=ALLOW, redirects=[WIKI])
        apply(sites.control, wiki, portal)
        apply(sites.control, merged, options=[*PRUNE, "--dry-run"])  # the generated configuration has no such upstream

        proxy.reload_with({"conf.d/tools.conf": f"""upstream tools {{
            hivemind service=WEB; }}
            server {{ listen 127.0.0.1:{proxy.values['http']}; server_name tools; location / {{ proxy_pass http://tools; }} }}"""})
        until("the node has listed the upstream", lambda: REFUSAL in review(sites, merged))
        switched = site(WIKI, "green", allow=ALLOW)
        for declarations in [merged], [switched, portal], [switched, portal, site(DOCS, "web", allow=[*ALLOW, PARTNER])]:
            done = try_apply(sites.control, *declarations, options=PRUNE)
            assert done.returncode == 1 and f"{WIKI} {REFUSAL} in {proxy.dir}/conf.d/tools.conf:2 on h0-nginx" in done.stderr, done
            assert "declare another site for web with the same `allow`" in done.stderr, done

        portal = site(PORTAL, "green", allow=ALLOW)
        for declarations in ([wiki], [site(DOCS, "web", allow=ALLOW, redirects=[WIKI])], [site(WIKI, "web", allow=ALLOW, redirects=[DOCS])],
                             [site(WIKI, "web", allow=[*ALLOW, PARTNER])], [switched, site(DOCS, "web", allow=ALLOW)]):
            apply(sites.control, *declarations, portal, options=PRUNE)
            assert [proxy.get("tools", X_Real_IP=client) for client in (OFFICE, "203.0.113.9")] == ["200 web /", "502"], declarations

        force(sites.control, site(DOCS, "green", allow=ALLOW))
        assert proxy.get("tools", X_Real_IP="203.0.113.9") == "200 web /"


def test_streams_variables_long_lists_and_stopped_nodes_count():
    with Sites() as sites:
        proxy = start_services(sites)
        login = {"service": "portal", "path": "/check"}
        apply(sites.control, site(WIKI, "web", login=login))
        switched = site(WIKI, "green", login=login)
        many = "".join(f"upstream u{number} {{ hivemind service=s{number}; }}\n" for number in range(500))
        for file, text in (("stream.conf", "stream { upstream db { hivemind service=web; } }"),
                           ("conf.d/variable.conf", "upstream any { hivemind service=$arg_service; }"),
                           ("conf.d/many.conf", many + "upstream last { hivemind service=web; }")):
            proxy.reload_with({"stream.conf": "", "conf.d/variable.conf": "", file: text})
            until(f"{file} is listed", lambda file=file: f"{REFUSAL} in {proxy.dir}/{file}:" in review(sites, switched))
        proxy.stop()
        assert "with the same `login`" in review(sites, switched)
        done = sites.control.cli("revoke", "h0-nginx", "--yes")
        assert done.returncode == 0, done
        apply(sites.control, switched, options=[*PRUNE, "--dry-run"])
