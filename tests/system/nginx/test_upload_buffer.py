"""The module's default of `client_body_buffer_size`."""

import http.client

import pytest

from cluster import DEADLINE_S, until
from site_proxy import announce, start_application

pytestmark = [pytest.mark.plain, pytest.mark.first_hop, pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

HOST = "web.example"
OWN = "client_body_buffer_size 16k;"
NO_FILES = {"conf.d/own.conf": "", "hivemind.d/own.conf": "", "hivemind.d/own.location": ""}
SNIPPET_SERVER = f"server {{ server_name {HOST}; %s include /etc/nginx/snippets/hivemind-site.conf; }}"


@pytest.fixture(scope="module")
def proxy(one_machine):
    node, proxy = one_machine
    announce(node, "web", start_application("web"), "--vhost", HOST)
    return proxy


def uses_file(proxy, size):
    def count_files():
        return (proxy.dir / "log").read_text().count("buffered to a temporary file")

    before = count_files()
    connection = http.client.HTTPConnection("127.0.0.1", proxy.values["http"], DEADLINE_S)
    connection.request("GET", "/", bytes(size), {"Host": HOST})
    assert connection.getresponse().read() == b"web"
    connection.close()
    return count_files() > before


@pytest.mark.parametrize("files, kib", [
    pytest.param({}, 128, id="default"),
    pytest.param({"conf.d/own.conf": SNIPPET_SERVER % ""}, 128, id="snippet"),
    pytest.param({"conf.d/own.conf": "client_body_buffer_size 8k;"}, 8, id="http"),
    pytest.param({"hivemind.d/own.conf": OWN}, 16, id="included"),
    pytest.param({"hivemind.d/own.location": OWN}, 16, id="location"),
    pytest.param({"conf.d/own.conf": SNIPPET_SERVER % OWN}, 16, id="server")])
def test_only_an_upload_above_the_operators_size_or_the_default_needs_a_temporary_file(proxy, files, kib):
    proxy.reload_with({**NO_FILES, **files})
    until("nginx serves the site", lambda: proxy.get(HOST) == "200 web")
    assert not uses_file(proxy, kib * 1024)
    assert uses_file(proxy, kib * 1536)
