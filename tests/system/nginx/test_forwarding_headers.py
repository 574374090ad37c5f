"""The headers X-Real-IP, X-Forwarded-Host and Forwarded in the generated configuration."""

import json
import re

import pytest

from cluster import until
from generated_config import SITES, generate_files
from site_cluster import Application, Sites, start_application
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"),
              pytest.mark.namespaces("net")]

SHOP = "shop.corp.internal"
FORGED = {"X-Real-IP": "192.0.2.1", "X-Forwarded-Host": "evil.example", "Forwarded": "host=evil.example"}
REMOVAL = re.compile(rf'^    proxy_set_header (?:{"|".join(FORGED)}) "";.*\n', re.M)


class Echo(Application):
    def do_GET(self):
        body = json.dumps({name: self.headers.get_all(name) for name in FORGED if name in self.headers}).encode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


@pytest.mark.usefixtures("hops")
def test_a_new_configuration_removes_the_headers_unless_the_operator_sets_them():
    with Sites() as sites:
        proxy = sites.proxies[0]
        announce(sites.hosts[0], "shop", start_application("shop", handler=Echo), "--vhost", SHOP)
        until("nginx has the site", lambda: proxy.get(SHOP).startswith("200"))
        assert proxy.get(SHOP, **FORGED) == "200 {}"
        assert proxy.get(f"{SHOP}:@other.example") == "400", "also while no site has a rule"
        proxy.reload_with({"hivemind.d/headers.conf": """proxy_set_header X-Real-IP $remote_addr; proxy_set_header Forwarded $http_forwarded;
            proxy_set_header X-Forwarded-Host $host; proxy_headers_hash_bucket_size 128;"""})
        assert json.loads(proxy.get(SHOP, **FORGED)[4:]) == {"X-Real-IP": ["127.0.0.1"], "X-Forwarded-Host": [SHOP], "Forwarded": ["host=evil.example"]}
        assert "proxy_headers_hash" not in (proxy.dir / "log").read_text()


def test_a_regeneration_removes_the_headers_too(tmp_path):
    (tmp_path / SITES).parent.mkdir()
    (tmp_path / SITES).write_text(REMOVAL.sub("", generate_files(tmp_path)[SITES]).replace("/etc/nginx", str(tmp_path)))
    files = generate_files(tmp_path, existing=tmp_path)
    assert [len(REMOVAL.findall(files[path])) for path in (SITES, "snippets/hivemind-site.conf")] == [3, 3]
