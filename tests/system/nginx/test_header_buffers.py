"""The size of the request headers that nginx accepts ("Change how nginx parses requests" in customize-nginx.md)."""

import pytest

from generated_config import SITES
from site_cluster import Sites, start_application
from site_file import apply, site
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

WIKI = "wiki.corp.internal"


@pytest.mark.usefixtures("hops")
def test_large_cookies_are_accepted_unless_the_operator_sets_a_limit():
    with Sites() as sites:
        proxy = sites.proxies[0]
        for service in "wiki", "sso":
            announce(sites.hosts[0], service, start_application(service))
        apply(sites.control, site(WIKI, "wiki", login={"service": "sso", "path": "/admit"}))

        def is_accepted(size):
            """The cookie precedes Host, so the default server of the port reads the cookie."""
            with proxy.send(f"GET / HTTP/1.0\r\nCookie: a={'b' * size}\r\nHost: {WIKI}\r\n\r\n", source="127.0.0.1") as connection:
                return connection.makefile().readline().split()[1] == "200"

        def list_accepted_kib():
            return [kib for kib in (7, 12, 31, 40) if is_accepted(kib * 1024)]

        assert list_accepted_kib() == [7, 12, 31]
        default = f"server {{ listen 127.0.0.1:{proxy.values['http']} default_server; %s return 404; }}"
        for config, expected in ((default % "", [7, 12, 31]), (default % "large_client_header_buffers 4 16k;", [7, 12]),
                                 ("large_client_header_buffers 4 8k;", [7]), ("large_client_header_buffers 4 64k;", [7, 12, 31, 40])):
            proxy.reload_with({"conf.d/parsing.conf": config})
            assert list_accepted_kib() == expected, config

        proxy.reload_with({"conf.d/parsing.conf": "", SITES: f"""upstream own {{ hivemind vhost=$host; }}
            server {{ listen 127.0.0.1:{proxy.values['http']}; location / {{ return 200 "wiki /"; }} }}"""})
        assert list_accepted_kib() == [7], "a configuration without the sites server keeps nginx's default"
