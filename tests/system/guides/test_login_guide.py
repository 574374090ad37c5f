"""Follows the guide for logins with Django behind LemonLDAP::NG, and counts the connections to the login service under load."""

import re
import time
import urllib.parse

import pytest

from cluster import until
from guide_machine import ZONE, GuideMachine, load
from real_servers import (LEMONLDAP_PORT, PASSWORD, PORTAL, PORTAL_PORT, STAND_IN_COOKIE, STAND_IN_PORT, START_DEADLINE_S, USER,
                          LoginServices, run_django)

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.namespaces("net"),
              pytest.mark.needs("nginx_module", "gunicorn", "django-admin", "uwsgi", "lemonldap")]

WIKI = f"wiki.{ZONE}"
SITE_FILE = f"""
sites:
  - name: {WIKI}
    service: wiki
    allow: any
    login: {{service: %s, path: /check}}
    routes:
      - {{prefix: /hooks, login: none}}
  - {{name: {PORTAL}, service: portal, allow: any}}
"""
LOAD_S = 60
# nginx also closes a connection that is idle for a second, which happens on a busy machine.
REQUESTS_PER_CONNECTION_MIN = 20


@pytest.fixture(scope="module")
def machine():
    with GuideMachine() as machine, run_django("wiki", 8080, WIKI):
        machine.logins = machine.enter_context(LoginServices(machine.dir / "login", WIKI))
        machine.add_certificate()
        machine.run("hivemind announce wiki 8080")
        for service, port in ("lemonldap", LEMONLDAP_PORT), ("portal", PORTAL_PORT), ("stand-in", STAND_IN_PORT):
            machine.run(f"hivemind announce {service} {port}")
        yield machine


def require_lemonldap(machine):
    """Protects the site, and ends the browser's session. The first request loads the handler, which can exceed nginx's timeout."""
    machine.apply(SITE_FILE % "lemonldap")
    (machine.dir / "cookies").unlink(missing_ok=True)
    until("the browser reaches the portal", lambda: machine.browse(f"https://{WIKI}/")[0] == 200, START_DEADLINE_S)


def sign_in(machine, url):
    """Opens `url`, and submits the portal's form. Returns what the application then reports."""
    status, portal_url, form = machine.browse(url)
    assert status == 200 and portal_url.startswith(f"https://{PORTAL}/"), portal_url
    fields = {**dict(re.findall(r'name="(token|url)" value="([^"]*)"', form)), "user": USER, "password": PASSWORD}
    return machine.ask_django(portal_url, "--data", urllib.parse.urlencode(fields))


def check_connections_under_load(machine, *requests):
    earlier_count = len(machine.logins.list_requests())
    with load(WIKI, *requests, uses_tls=True) as statuses:
        end = time.monotonic() + LOAD_S
        until("the load has lasted long enough", lambda: time.monotonic() >= end, 2 * LOAD_S)
    until("the login service has logged a check for each request", lambda: len(machine.logins.list_requests()) >= earlier_count + len(statuses))
    connection_count = len(set(machine.logins.list_requests()[earlier_count:]))
    summary = f"{len(statuses)} requests used {connection_count} connections to the login service"
    print(summary)
    assert connection_count * REQUESTS_PER_CONNECTION_MIN <= len(statuses), summary


def test_a_user_signs_in_submits_a_form_and_signs_out(machine):
    require_lemonldap(machine)
    page = f"https://{WIKI}/page?revision=2"
    forged_user = ("--header", "Remote-User: admin")
    assert machine.browse(page, *forged_user)[1].startswith(f"https://{PORTAL}/")
    assert machine.ask_django(f"https://{WIKI}/hooks", *forged_user)["user"] is None

    assert sign_in(machine, page) == {"instance": "wiki", "url": page, "user": USER}
    assert machine.ask_django(page, *forged_user)["user"] == USER
    _, _, token = machine.browse(f"https://{WIKI}/csrf-token")
    assert machine.ask_django(page, "--referer", page, "--data", f"csrfmiddlewaretoken={token}")["user"] == USER
    assert machine.browse(f"https://{WIKI}/admin", "--no-location")[0] in (302, 403)

    machine.browse(f"https://{PORTAL}/?logout=1")
    assert machine.browse(page)[1].startswith(f"https://{PORTAL}/")


def test_nginx_reuses_its_connections_to_lemonldap(machine):
    require_lemonldap(machine)
    sign_in(machine, f"https://{WIKI}/")
    session = re.search(r"\tlemonldap\t(\w+)", (machine.dir / "cookies").read_text())[1]
    check_connections_under_load(machine, ({"Cookie": f"lemonldap={session}"}, 200), ({"Accept": "text/html"}, 302))


def test_nginx_reuses_its_connections_to_a_login_service_whose_answers_have_a_body(machine):
    machine.apply(SITE_FILE % "stand-in")
    check_connections_under_load(machine, ({"Cookie": STAND_IN_COOKIE}, 200), ({}, 401))
