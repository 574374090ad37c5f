"""How nginx reads and judges the answers of a login service."""

import concurrent.futures
import http.server
import re
import socket
import subprocess
import threading
import time

import pytest

from cluster import DEADLINE_S, until
from site_cluster import Sites, start_application
from site_file import apply, site
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"),
              pytest.mark.namespaces("net")]

WIKI = "wiki.corp.internal"
OK, CHUNKED = b"HTTP/1.1 200 OK\r\n", b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"


def with_body(head, body=b"secret"):
    return b"%sContent-Length: %d\r\n\r\n%s" % (head, len(body), body)


class LoginService(http.server.BaseHTTPRequestHandler):
    """Sends the answer that the request's cookie selects from `answers`: bytes, or a function that writes to the connection."""
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    answers, connections, closed_connections = {}, [], set()

    def do_GET(self):
        self.connections.append(self.connection)  # not its port, which a later connection can get too
        answer = self.answers[self.headers["Cookie"]]
        if callable(answer):
            answer(self)
        else:
            self.wfile.write(answer)

    def finish(self):
        self.closed_connections.add(self.connection)
        super().finish()


def repeat(head, data, pause_s=0):
    """Returns an answer that ends only when nginx closes the connection."""
    def write(handler):
        handler.wfile.write(head)
        while not threading.Event().wait(pause_s):
            handler.wfile.write(data)
    return write


def close_after(data):
    def write(handler):
        handler.wfile.write(data)
        handler.close_connection = True
    return write


def refuse_in_two_writes(handler):
    """With Nagle's algorithm, the body waits until nginx has acknowledged the headers."""
    handler.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 0)
    handler.wfile.write(b"HTTP/1.1 401 Unauthorized\r\nContent-Length: 6\r\n\r\n")
    handler.wfile.write(b"secret")


def time_refusal(proxy, cookie):
    start = time.monotonic()
    assert proxy.get(WIKI, Cookie=cookie) == "401"
    return time.monotonic() - start


def start_wiki(sites, answers):
    """Returns an nginx whose connections to the login service do not expire during the test."""
    LoginService.answers = answers
    proxy = sites.proxies[0]
    config = (proxy.dir / "conf.d/hivemind.conf").read_text()
    proxy.reload_with({"conf.d/hivemind.conf": config.replace("keepalive_timeout 1s", "keepalive_timeout 1h")})
    announce(sites.hosts[0], "wiki", start_application("wiki"))
    announce(sites.hosts[0], "sso", start_application("sso", handler=LoginService))
    apply(sites.control, site(WIKI, "wiki", login={"service": "sso", "path": "/check"}))
    return proxy


def fetch_twice(proxy, version, cookie):
    """Returns the pages and statuses of two requests, each followed by the number of connections that it has opened."""
    url = f"https://{WIKI}:{proxy.values['tls']}/"
    return subprocess.run(["curl", "-sk", version, "--noproxy", "*", "--resolve", f"{WIKI}:{proxy.values['tls']}:127.0.0.1", "-m", str(DEADLINE_S),
                           "-H", f"Cookie: {cookie}", "-w", " %{http_code} %{num_connects};", url, url], capture_output=True, text=True, check=False).stdout


def test_the_body_of_an_answer_costs_no_connection_and_reaches_no_client():
    complete = {"short": with_body(OK), "large": with_body(OK, b"secret" * 50000), "chunked": CHUNKED + b"6\r\nsecret\r\n0\r\n\r\n",
                "empty": b"HTTP/1.1 204 No Content\r\n\r\n", "refused": with_body(b"HTTP/1.1 401 Unauthorized\r\n"),
                "missing": with_body(b"HTTP/1.1 404 Not Found\r\n")}
    broken = {"stalled": with_body(OK)[:-1], "unframed": OK + b"\r\nsecret", "truncated": close_after(with_body(OK)[:-1]),
              "invalid": CHUNKED + b"6\r\nsecret\r\nsecret\r\n", "huge": repeat(OK + b"Content-Length: 99999999999\r\n\r\n", b"secret" * 9999),
              "endless": repeat(CHUNKED, b"6000\r\n%s\r\n" % (b"secret" * 0x1000)), "slow": repeat(CHUNKED, b"6\r\nsecret\r\n", 0.05),
              "extension": repeat(CHUNKED + b"6;", b"secret", 0.05)}
    with Sites() as sites:
        proxy = start_wiki(sites, complete | broken | {"nagle": refuse_in_two_writes})
        for cookie in complete:
            LoginService.connections.clear()
            for _ in range(10):
                with proxy.send(f"GET / HTTP/1.0\r\nHost: {WIKI}\r\nCookie: {cookie}\r\n\r\n", source="127.0.0.1") as connection:
                    response = connection.makefile().read()
                assert response.split()[1] == {"refused": "401", "missing": "502"}.get(cookie, "200") and "secret" not in response, response
            assert len(set(LoginService.connections)) <= 3, cookie  # on a loaded machine, a body can be late
        until("three checks avoid the 40 ms of a delayed acknowledgment", lambda: all(time_refusal(proxy, "nagle") < 0.039 for _ in range(3)))

        LoginService.connections.clear()
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            pages = {(version, cookie): pool.submit(fetch_twice, proxy, version, cookie) for version in ("--http1.1", "--http2") for cookie in broken}
        assert {key: page.result() for key, page in pages.items()} == dict.fromkeys(pages, "wiki / 200 1;wiki / 200 0;")
        assert len(set(LoginService.connections)) == len(LoginService.connections), "nginx has reused a connection with an unread body"

        with proxy.send(f"GET / HTTP/1.1\r\nHost: {WIKI}\r\nCookie: slow\r\n\r\n", source="127.0.0.1"):
            until("the client leaves during the body", lambda: len(LoginService.connections) > 2 * len(pages))
        until("nginx has closed the connections", lambda: set(LoginService.connections) <= LoginService.closed_connections)
        assert proxy.get(WIKI, Cookie="stalled") == "200 wiki /"  # outlasts the timer of the abandoned request
        assert "[alert]" not in (proxy.dir / "log").read_text()


def count_checks(proxy):
    """Returns the requests and the errors of the login service."""
    metrics = proxy.get("hivemind.localhost", Accept="text/plain")
    return [int(re.search(rf'^hivemind_nginx_service_{name}_total{{service="sso"}} (\d+)', metrics, re.M)[1]) for name in ("requests", "errors")]


def test_exactly_the_answers_that_give_502_count_as_errors():
    def answer(status, location="Location: https://id.example/\r\n"):
        return with_body(f"HTTP/1.1 {status} Text\r\n{location}Set-Cookie: state=1\r\n".encode())

    cases = [(answer(200), "200 wiki /"), (answer(299), "200 wiki /"), (close_after(answer(200)[:-1]), "200 wiki /"), (answer(401), "401"),
             (answer(403), "403"), (answer(302), "302 https://id.example/"), (answer(303), "303 https://id.example/"),
             (answer(307), "302 https://id.example/"), *((answer(status), "502") for status in (300, 301, 308, 400, 404, 429, 500)),
             *((answer(status, location), "502") for status in (302, 303, 307) for location in ("", "Location:\r\n")),
             (close_after(b"no status line\n"), "502"), (close_after(b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n\r\n"), "502")]
    with Sites() as sites:
        proxy = start_wiki(sites, {"silent": b"", **{str(number): answer for number, (answer, _) in enumerate(cases)}})
        errors = 0
        for number, (_, expected) in enumerate(cases):
            assert proxy.get(WIKI, Cookie=str(number)) == expected, cases[number]
            assert proxy.headers["Set-Cookie"] == ("state=1" if expected < "400" else None), cases[number]
            errors += expected == "502"
            assert count_checks(proxy) == [number + 1, errors], cases[number]

        LoginService.connections.clear()
        with proxy.send(f"GET / HTTP/1.1\r\nHost: {WIKI}\r\nCookie: silent\r\n\r\n", source="127.0.0.1"):
            until("the login service has the check", lambda: LoginService.connections)
        until("nginx has ended the check", lambda: LoginService.connections[0] in LoginService.closed_connections)
        assert count_checks(proxy)[1] == errors, "a client that leaves is no error"
        assert proxy.get(WIKI, Cookie=str(len(cases) - 1), Upgrade="websocket", Connection="upgrade") == "502"
