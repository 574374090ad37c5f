"""The request ID, and the error page that shows it."""

import contextlib
import http.client
import http.server
import os
import re

import pytest
from cluster import DEADLINE_S, free_ports
from site_cluster import start_application
from traffic_cluster import TrafficCluster

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module")]

SHOP = "shop.example"
SERVERS = """access_log off;
    server {{ listen 127.0.0.1:{own};
        location / {{ add_header Nginx-ID $request_id; proxy_pass http://sites; }}
        location /set {{ proxy_set_header X-Request-ID own-$request_id; add_header X-Request-ID $request_id; proxy_pass http://sites; }}
        location /page {{ error_page 502 /own; proxy_pass http://absent; }}
        location /other-page {{ error_page 404 /own; proxy_pass http://absent; }}
        location /own {{ default_type text/html; return 200 $hivemind_request_id; }}
        location /text {{ if ($hivemind_vhost = "") {{ return 404 text; }} }} }}
    server {{ listen 127.0.0.1:{variable}; set $target sites; location / {{ proxy_pass http://$target; }} }}
    server {{ listen 127.0.0.1:{exempt}; hivemind_site_rules off; return 403; }}"""


class Echo(http.server.BaseHTTPRequestHandler):
    """Responds with the IDs that it has received. /fail returns status 502, and /app sets another ID."""

    def do_GET(self):
        self.send_response(502 if self.path == "/fail" else 200)
        if self.path == "/app":
            self.send_header("X-Request-ID", "from-app")
        self.end_headers()
        self.wfile.write(",".join(self.headers.get_all("X-Request-ID", [])).encode())

    def log_message(self, *args):
        pass


@pytest.fixture(name="ports", scope="module")
def start_proxy():
    ports = dict(zip(("own", "variable", "exempt"), free_ports(3)))
    with pytest.MonkeyPatch.context() as patch, TrafficCluster() as cluster:
        patch.setenv("PATH", os.environ["PATH"] + ":/usr/sbin")
        proxy = cluster.add_proxy("n1", SERVERS.format(**ports))
        cluster.run("announce", "shop", start_application("shop", handler=Echo), "--vhost", SHOP)
        yield {"sites": proxy.port, "unrelated": proxy.good, **ports}


def fetch(port, path="/", host=SHOP, own_id=None, method="GET"):
    """Returns the status, the IDs in the response, the body, and all headers."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, DEADLINE_S)) as connection:
        connection.request(method, path, headers={"Host": host, **({} if own_id is None else {"X-Request-ID": own_id})})
        response = connection.getresponse()
        return response.status, ",".join(response.headers.get_all("X-Request-ID", [])), response.read().decode(), response.headers


def test_the_client_the_application_and_nginx_have_the_same_id(ports):
    seen = set()
    for _ in range(3):
        _, returned, received, headers = fetch(ports["own"])
        assert re.fullmatch("[0-9a-f]{32}", returned) and returned == received == headers["Nginx-ID"]
        seen.add(returned)
    assert len(seen) == 3
    _, returned, received, _ = fetch(ports["variable"])
    assert len(returned) == 32 and returned == received


def test_an_existing_header_is_neither_changed_nor_repeated(ports):
    assert fetch(ports["own"], own_id="A-1" + "b" * 61)[1:3] == ("A-1" + "b" * 61,) * 2
    for invalid in "a" * 65, "<b>", "":
        _, returned, received, _ = fetch(ports["own"], own_id=invalid)
        assert len(returned) == 32 and received == invalid
    assert fetch(ports["own"], "/app")[1] == "from-app"
    _, returned, received, _ = fetch(ports["own"], "/set")
    assert len(returned) == 32 and received == f"own-{returned}"


def test_other_servers_get_no_id(ports):
    assert fetch(ports["unrelated"])[:2] == (200, "")
    status, returned, page, _ = fetch(ports["exempt"])
    assert (status, returned) == (403, "") and "Request ID" not in page


def test_the_error_page_has_the_id_but_not_the_reason(ports):
    for port, path, host, title in (("sites", "/", "other.example", "404 Not Found"), ("sites", "/named?service=absent", SHOP, "502 Bad Gateway"),
                                    ("own", "/other-page", SHOP, "502 Bad Gateway")):
        status, returned, page, headers = fetch(ports[port], path, host, own_id="<script>")
        assert str(status) in title and f"<h1>{title}</h1>" in page and f"<code>{returned}</code>" in page and page.endswith("</html>\n")
        assert not re.search("nginx|unknown_site|no_instance|script", page)
        assert fetch(ports[port], path, host, method="HEAD")[3]["Content-Length"] == headers["Content-Length"]


def test_the_pages_of_the_operator_and_the_application_stay(ports):
    for path, host, status in ("/page", SHOP, 502), ("/fail", SHOP, 502):
        answer = fetch(ports["own"], path, host)
        assert answer[0] == status and answer[1] == answer[2]
    assert fetch(ports["own"], "/text", "other.example")[2] == "text"
