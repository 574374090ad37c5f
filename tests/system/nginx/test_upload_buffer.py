"""The directive `client_body_buffer_size` in the generated configuration."""

import http.client

import pytest

from cluster import DEADLINE_S, until
from generated_config import SITES, generate_files
from site_proxy import announce, start_application

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

SNIPPET = "snippets/hivemind-site.conf"
OWN = "client_body_buffer_size 1m;"


def test_only_a_large_upload_needs_a_temporary_file(one_machine):
    node, proxy = one_machine
    announce(node, "web", start_application("web"), "--vhost", "web.example")
    until("nginx serves the site", lambda: proxy.get("web.example") == "200 web")
    for size, uses_file in (100_000, False), (200_000, True):
        connection = http.client.HTTPConnection("127.0.0.1", proxy.values["http"], DEADLINE_S)
        connection.request("GET", "/", bytes(size), {"Host": "web.example"})
        assert connection.getresponse().read() == b"web"
        connection.close()
        assert ("buffered to a temporary file" in (proxy.dir / "log").read_text()) == uses_file


@pytest.mark.parametrize("files, expected", [
    pytest.param({}, [SITES, SNIPPET], id="default"),
    pytest.param({"conf.d/own.conf": OWN}, [], id="http"),
    pytest.param({"hivemind.d/own.conf": OWN}, [], id="included"),
    pytest.param({"conf.d/own.conf": f"server {{ {OWN} include {SNIPPET}; }}"}, [SITES], id="server"),
    pytest.param({"hivemind.d/own.location": OWN, "hivemind.d/own.conf": f"location /a {{ {OWN} }}"}, [SITES, SNIPPET], id="location")])
def test_the_setup_keeps_the_size_that_the_operator_has_set(tmp_path, files, expected):
    def write_files(texts):
        for path, text in texts.items():
            (tmp_path / path).parent.mkdir(exist_ok=True)
            (tmp_path / path).write_text(text.replace("/etc/nginx", str(tmp_path)))

    write_files({"nginx.conf": "include /etc/nginx/modules-enabled/*.conf; http { include /etc/nginx/conf.d/*.conf; }", **files})
    for setup in "first", "second":
        generated = generate_files(tmp_path, existing=tmp_path)
        assert [path for path in (SITES, SNIPPET) if "client_body_buffer_size" in generated[path]] == expected, setup
        write_files({path: generated[path] for path in (SITES, SNIPPET)})
