"""close=unresponsive moves requests away from an instance that hangs, and leaves all other requests alone."""

import concurrent.futures
import contextlib
import http.client
import select
import urllib.request

import pytest

from cluster import free_ports, until
from stalling_backend import StallingBackend
from traffic_cluster import TrafficCluster

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module")]

SERVER = """access_log off;
    upstream moving { hivemind service=$arg_service close=unresponsive; }
    upstream web { hivemind service=web close=unresponsive; }
    upstream sticky { hivemind service=web sticky=srv close=failing; }
    server {
        listen 127.0.0.1:%d;
        location / { proxy_pass http://moving; }
        location /default { proxy_pass http://named; }
        location /method { proxy_pass http://moving; proxy_method POST; }
        location /login { auth_request /subrequest; proxy_pass http://web; }
        location /subrequest { proxy_pass http://web/login; }
        location /sticky { proxy_pass http://sticky; proxy_buffering off; }
        location /patient { proxy_pass http://moving; proxy_next_upstream off; proxy_read_timeout 5m; }
        location /errors { proxy_pass http://moving; proxy_next_upstream error; }
        location /tries { proxy_pass http://moving; proxy_next_upstream_tries 1; }
        location /time { proxy_pass http://moving; proxy_next_upstream_timeout 100ms; }
    }"""


class Site:
    def __init__(self, cluster, pool):
        self.cluster, self.pool, self.port = cluster, pool, free_ports(1)[0]
        self.proxy = cluster.add_proxy("n1", SERVER % self.port)

    def add_instance(self, service, name, node=None):
        """Announces a backend that passes its check, and holds all other requests."""
        backend = StallingBackend(self.cluster, name)
        done = (node or self.cluster.control).cli("announce", service, backend.port, "--tag", name, "--check", "/health", "--wait-healthy")
        assert done.returncode == 0, done
        return backend

    def send(self, service, backend, path="/", body=None):
        """Waits until `backend` holds a new request, and returns the future name of the backend that responds."""
        def fetch():
            with urllib.request.urlopen(f"http://127.0.0.1:{self.port}{path}?service={service}", body, 120) as response:
                return response.read().decode()
        future = self.pool.submit(fetch)
        until(f"{backend.name} has {path}", lambda: path in backend.paths)
        return future


@pytest.fixture
def site():
    with concurrent.futures.ThreadPoolExecutor(16) as pool, TrafficCluster() as cluster:
        yield Site(cluster, pool)


def test_only_safe_requests_leave_a_hung_instance(site):
    services = "web", "graceful", "stopping", "withdrawn", "drained", "split", "alone", "slow"
    first = {service: site.add_instance(service, "first") for service in services}
    requests = {service: site.send(service, backend) for service, backend in first.items()}
    requests.update({path: site.send("web", first["web"], path) for path in ("/begun", "/default", "/method", "/errors", "/tries", "/time")})
    requests["post"] = site.send("web", first["web"], "/post", b"")
    login = site.send("web", first["web"], "/login", b"")
    for service in first.keys() - {"alone", "slow"}:
        site.add_instance(service, "second").running.set()
    second = site.add_instance("slow", "second")
    site.cluster.run("split", "split", "first=100", "second=0")
    site.cluster.run("withdraw", "withdrawn", first["withdrawn"].port)
    site.cluster.run("drain", "drained", first["drained"].port)
    for service, backend in first.items():
        if service == "stopping":
            backend.last_health = 503
        else:
            backend.health = 503 if service == "graceful" else None
    assert requests.pop("web").result(30) == "second"

    # A later request shows when nginx knows that the second instance hangs too.
    until("the slow page has moved", lambda: "/" in second.paths)
    later = site.send("slow", second, "/later")
    second.health = first["graceful"].health = None
    site.add_instance("slow", "third").running.set()
    assert later.result(30) == "third"
    has_login_moved = login.done()
    for backend in (second, *first.values()):
        backend.running.set()
    assert requests.pop("slow").result(30) == "second"
    assert {name: request.result(30) for name, request in requests.items()} == dict.fromkeys(requests, "first")
    assert login.result(30) and not has_login_moved, "the subrequest of a POST request must stay"


def test_requests_stay_on_a_busy_instance(site):
    """New requests avoid an instance whose check fails, so the busy instance responds from its queue."""
    busy, hung = site.add_instance("busy", "first"), site.add_instance("hung", "first")
    staying, moving = site.send("busy", busy), site.send("hung", hung)
    queued = [site.send("busy", busy, f"/{number}/queued") for number in range(12)]
    for service in "busy", "hung":
        site.add_instance(service, "second").running.set()
    busy.health = None
    for _ in queued:  # the application needs a second for each queued request
        busy.turns.release()
        if concurrent.futures.wait([moving], 1).done:
            break
        if "failing" in site.cluster.run("services"):
            hung.health = None
    busy.running.set()
    busy.turns.release(len(queued))
    assert moving.result(30) == "second"
    assert {request.result(30) for request in (staying, *queued)} == {"first"}


def test_sessions_stay_on_an_instance_only_while_it_is_busy(site):
    """The backend begins its response to /begun at once, and sets no end to it."""
    def start_request(path, cookie=""):
        connection = site.cluster.enter_context(contextlib.closing(http.client.HTTPConnection("127.0.0.1", site.port, timeout=30)))
        connection.request("GET", f"{path}?service=web", headers={"Cookie": cookie})
        return connection

    def new_cookie(cookie=""):
        with contextlib.closing(start_request("/sticky/begun", cookie)) as connection:
            return connection.getresponse().getheader("Set-Cookie", "").partition(";")[0]

    def respond_late():
        """Returns after the backend has answered one request from its queue."""
        assert queue, "the session has not stayed on the busy instance"
        busy.turns.release()
        answered, _, _ = select.select(queue, [], [], 30)
        queue.remove(answered[0])

    def is_session_kept():
        respond_late()
        connection = start_request("/sticky/begun", session)
        if connection.getresponse().getheader("Set-Cookie"):
            return False
        log = site.proxy.dir / "log"
        before = log.read_text().count("close=failing")
        for _ in range(4):  # nginx examines the request twice a second
            select.select([], [], [], 0.3)
            respond_late()
        return log.read_text().count("close=failing") == before

    busy = site.add_instance("web", "first")
    session = until("nginx has the instance", new_cookie)
    queue = [start_request("/patient/queued").sock for _ in range(40)]
    until("the requests have arrived", lambda: busy.paths.count("/patient/queued") == len(queue))
    site.cluster.callback(busy.turns.release, len(queue))
    site.add_instance("web", "second").running.set()
    busy.health = None
    until("the session has left the instance that hangs", lambda: new_cookie(session))
    until("the session stays on the busy instance", is_session_kept)
    until("prompt responses alone keep no session", lambda: new_cookie(session))


def test_requests_leave_a_removed_host_that_still_acknowledges(site):
    host = site.cluster.add_node("h1", "host")
    request = site.send("web", site.add_instance("web", "first", host))
    site.add_instance("web", "second").running.set()
    host.kill()
    assert request.result(30) == "second"
