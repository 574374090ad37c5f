"""Follows the guides for health checks and sites with Django, which answers only for the names in ALLOWED_HOSTS.
modules/extensions/containers/tests/test_container_engines.py follows the guide for containers."""

import re
import signal

import pytest

from cluster import until
from guide_machine import ZONE, GuideMachine, load, read_guide, read_site_file
from paths import ROOT
from real_servers import run_django

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.namespaces("net"), pytest.mark.needs("nginx_module", "gunicorn", "django-admin")]

SHOP = f"shop.{ZONE}"


def wait_until_passing(machine, service, port):
    def passes():
        instance = machine.instance(service, port)
        return instance.get("health") == "passing" and instance["served"]

    until(f"{service} passes its check on port {port}", passes)


def test_the_health_check_guide_explains_and_corrects_a_rejected_check():
    plain_command, _ = read_guide("health-checks", "Add an HTTP, HTTPS or TCP check")
    reason, url_command = read_guide("health-checks", "Set the `Host` header of a check")
    guide = (ROOT / "docs/how-to/health-checks.md").read_text()
    configured_check = re.search(r"`(check: {http: /health, host: .*})`", guide)[1]
    tag = re.search(r"The tag `(check=.*)`", guide)[1]
    with GuideMachine() as machine, run_django("shop", 8080, SHOP):
        machine.run(plain_command)
        until("the report names the Host header", lambda: reason in machine.instance("web", 8080)["reason"])
        assert not machine.instance("web", 8080)["served"]

        machine.run(url_command)
        machine.run(f"hivemind announce tagged 8080 --tag '{tag}'")
        machine.node.file.write_text(f"{machine.node.text}services: [{{name: configured, port: 8080, {configured_check}}}]\n")
        machine.node.signal(signal.SIGHUP)
        for service in "shop", "tagged", "configured":
            wait_until_passing(machine, service, 8080)


def test_a_declared_site_routes_to_three_applications():
    announce_commands, _ = read_guide("declared-sites", "Declare a site")
    with GuideMachine() as machine, run_django("shop", 8080, SHOP), run_django("api", 9000, SHOP), run_django("admin", 9100, SHOP):
        machine.run(announce_commands)
        machine.apply(read_site_file("declared-sites"))
        for url, instance, backend_url in [(f"{SHOP}/cart", "shop", f"{SHOP}/cart"),
                                           (f"www.{SHOP}/cart", "shop", f"{SHOP}/cart"),
                                           (f"{SHOP}/api/items?page=2", "api", f"{SHOP}/items?page=2"),
                                           (f"{SHOP}/admin/users", "admin", f"{SHOP}/admin/users")]:
            assert machine.ask_django(f"http://{url}") == {"instance": instance, "url": f"http://{backend_url}", "user": None}


def test_a_published_site_can_be_declared_and_then_deployed():
    """The deployment matters, because nginx keeps using the only instance of a service even if its check begins to fail."""
    announce_command, = read_guide("declared-sites", "Declare a site that is already published")
    with GuideMachine() as machine, run_django("old", 8080, SHOP), run_django("new", 8081, SHOP):
        machine.run(f"hivemind announce shop 8080 --vhost {SHOP} --check /health --wait-healthy")
        with load(SHOP, ({}, 200)):
            machine.apply(f"sites: [{{name: {SHOP}, service: shop, allow: any}}]")
            warnings = machine.run(announce_command)
            machine.run(announce_command.replace("8080", "8081") + " --wait-healthy=20s")
            machine.run("hivemind withdraw shop 8080")
            until("the new instance answers", lambda: machine.ask_django(f"http://{SHOP}/")["instance"] == "new")
        assert "drops settings" not in warnings
