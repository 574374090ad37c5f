"""The workers cache the rules of 512 sites."""

import concurrent.futures
import itertools
import threading

import pytest

from cluster import until
from site_file import apply, force, route, site
from site_proxy import announce, start_application

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

NAMES = [f"site-{number}.example" for number in range(560)]
OFFICE, VISITOR = "127.0.0.2", "127.0.0.3"
NETWORKS = [f"2001:db8:{number}::/48" for number in range(1, 6)]  # a shorter list is not cached


def test_a_restriction_applies_at_once_under_load_with_more_sites_than_entries(one_machine):
    node, proxy = one_machine
    announce(node, "web", start_application("web"))
    apply(node, *(site(name, "web", allow=[*NETWORKS, OFFICE, VISITOR]) for name in NAMES))
    until("nginx serves the sites", lambda: proxy.get(NAMES[0], source=VISITOR) == "200 web")
    watched, requested, is_done = NAMES[0], set(), threading.Event()

    def send_requests(names):
        for name in itertools.cycle(names):
            assert proxy.get(name, source=OFFICE) == "200 web", name
            requested.add(name)
            if is_done.is_set():
                return

    with concurrent.futures.ThreadPoolExecutor() as pool:
        loads = [pool.submit(send_requests, names) for names in (NAMES[::2], NAMES[1::2], [watched])]
        try:
            until("every site was requested", lambda: len(requested) == len(NAMES) or any(load.done() for load in loads), 120)
            for keys in {"deny": [*NETWORKS, VISITOR]}, {"allow": [*NETWORKS, OFFICE]}, {"routes": [route("/admin", allow=[*NETWORKS, OFFICE])]}:
                force(node, site(watched, "web"))
                assert proxy.get(watched, "/admin", source=VISITOR) == "200 web"
                force(node, site(watched, "web", **keys))
                assert proxy.get(watched, "/admin", source=VISITOR) == "403", keys
            force(node, *(site(name, "web", allow=[*NETWORKS, OFFICE]) for name in NAMES))
            assert {proxy.get(name, source=VISITOR) for name in NAMES} == {"403"}
        finally:
            is_done.set()
    for load in loads:
        load.result()
