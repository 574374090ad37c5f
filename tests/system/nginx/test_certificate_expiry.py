"""The problem `certificate_expiring`."""

import contextlib
import json
import time

import pytest

from api_node import Observer
from cluster import Cluster, hivemind, until
from nginx_acme import DAY, add_nginx, https
from nginx_https import Authority, reload

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.needs("nginx_module", "uacme")]


def test_only_an_overdue_certificate_that_a_site_needs_is_a_problem():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        cluster.dir.chmod(0o755)  # for the users of nginx
        observer = Observer(cluster)
        host, nginx = observer.add("h1", "host"), add_nginx(cluster, stack, "n1")
        authority = Authority(cluster.dir / "authority")

        def upload(names, age_days, left_s, issuer=authority):
            """Returns the expiry time as the subject of a problem."""
            start, end = time.gmtime(time.time() - age_days * DAY), time.gmtime(time.time() + left_s)
            issuer.make("site", *names)
            path = issuer.postdate("site", *(time.strftime("%Y%m%d%H%M%SZ", one) for one in (start, end)))
            until(f"{names} are added", lambda: "added a certificate" in https(nginx, "add", path))
            return time.strftime("%Y-%m-%dT%H:%M:%S", end)

        def announce(service, site):
            host.cli("announce", service, 8080, "--vhost", site, "--check", "none")

        def expect(*wanted):
            def list_problems():
                problems = observer.problems()
                assert all(one["severity"] == "critical" for one in problems if one["kind"] == "certificate_expiring")
                return sorted((one["subject"][:19], one["title"].partition(" is valid")[0].removeprefix("the certificate for "))
                              for one in problems if one["kind"] in ("certificate_expiring", "query_failed"))
            until(f"the problems are {wanted}", lambda: list_problems() == sorted(wanted))

        upload(["long.example"], 358, 40 * DAY)  # less than a sixth, but more than 14 days
        upload(["short.example"], 4, 2 * DAY)  # less than 14 days, but more than a sixth
        upload(["gone.example"], 90, DAY)
        upload(["own.wild.example"], 1, 89 * DAY)
        wildcard = upload(["*.wild.example"], 88, 2 * DAY)
        automatic = upload(["automatic.example"], 87, 3 * DAY)
        shared = upload(["blog.example", "shop.example"], 85, 5 * DAY)
        for name in "long", "short", "own.wild", "automatic", "blog", "shop":
            announce(name.partition(".")[0], f"{name}.example")
        expect((automatic, "automatic.example"), (shared, "blog.example and 1 more"))

        findings = json.loads(hivemind("doctor", "-c", observer.node.file, "--format", "json").stdout)["findings"]
        assert [one["check"] for one in findings if "certificate for blog.example" in one["what"]] == ["certificates"], findings

        # The CA is never contacted, because the certificate is replaced only in its last hour.
        until("HTTPS is enabled", lambda: "HTTPS is enabled" in https(
            nginx, "on", "--yes", "--directory", "https://127.0.0.1:1/dir", "--zone", "automatic.example"))
        host.cli("withdraw", "blog")
        expect((shared, "shop.example"))
        reload(nginx)
        announce("covered", "covered.wild.example")
        expect((shared, "shop.example"), (wildcard, "*.wild.example"))

        # In the last hour, the order fails.
        automatic = upload(["automatic.example"], 90, 1800)
        https(nginx, "remove", "shop.example")
        expect((automatic, "automatic.example"), (wildcard, "*.wild.example"))

        # A wildcard certificate takes over from a site's own certificate.
        upload(["*.next.example"], 1, 89 * DAY)
        upload(["ending.next.example"], 89, DAY)
        upload(["ended.next.example"], 90, 4, Authority(cluster.dir / "previous", "Previous CA"))
        for name in "ending", "ended":
            announce(name, f"{name}.next.example")

        def describe(site):
            """Returns the columns of `https list` that follow the site's name."""
            return next(line.split()[1:] for line in https(nginx, "list").splitlines() if line.startswith(site))
        until("the wildcard is listed for the site", lambda: describe("ended.next.example") == describe("*.next.example"))
        assert "takes over" in " ".join(describe("ending.next.example"))
        expect((automatic, "automatic.example"), (wildcard, "*.wild.example"))
