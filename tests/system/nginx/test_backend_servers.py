"""`hivemind_site_rules off`: a `server` block as the application of a site."""

import subprocess

import pytest

from nginx_program import nginx_command
from site_cluster import Sites
from site_file import apply, route, site
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"),
              pytest.mark.namespaces("net")]

HANDBOOK = "handbook.corp.internal"
OFF = "hivemind_site_rules off;"
CLIENT, STRANGER = "127.0.0.7", "127.0.0.8"


def check_servers(proxy, servers):
    """Returns the errors of `nginx -t` with these further `server` blocks, or None."""
    (proxy.dir / "conf.d/own.conf").write_text("upstream app { hivemind service=app; }\n" + "".join(f"server {{ {one} }}\n" for one in servers))
    done = subprocess.run(nginx_command(proxy.dir / "test.log", "-c", proxy.dir / "conf", "-t"), capture_output=True, text=True, check=False)
    return done.stderr if done.returncode else None


def test_a_server_without_site_rules_is_an_application_on_its_own_port():
    with Sites() as sites:
        proxy = sites.proxies[0]
        port = proxy.values["http"]
        for servers in ([f"listen 127.0.0.1:{port}; server_name own; {OFF}"], [f"listen 127.0.0.2:{port}; {OFF}"], [f"listen [::1]:{port}; {OFF}"],
                        [f"listen 8092; listen {port}; {OFF}"],
                        [f"listen 8092; {OFF} location @named {{ proxy_pass http://hivemind_sites; }}"],
                        [f"listen 8092; {OFF} location / {{ if ($arg_a) {{ fastcgi_pass app; }} }}"],
                        [f"listen 8092; {OFF}", "listen 8092; server_name other; location / { location /a { proxy_pass http://app; } }"],
                        [f"listen 8092; {OFF}", "listen 8092; server_name hivemind.sites; location / { proxy_pass http://app$uri; }"],
                        [f"listen unix:{proxy.dir}/a; {OFF}", f"listen unix:{proxy.dir}/a; server_name b; location / {{ proxy_pass http://app; }}"]):
            assert 'own.conf:2 has "hivemind_site_rules off"' in (check_servers(proxy, servers) or ""), servers
        for servers in ([f"listen 127.0.0.1:{port}; server_name own; hivemind_site_rules on;"],
                        [f"listen 8092; {OFF} location / {{ proxy_pass http://127.0.0.1:8093; }}", "listen 8092; server_name other;"],
                        [f"listen unix:{proxy.dir}/a; {OFF}", f"listen unix:{proxy.dir}/b; location / {{ proxy_pass http://app; }}"]):
            assert check_servers(proxy, servers) is None, servers

        (proxy.dir / "inner").write_text("handbook")
        proxy.reload_with({"conf.d/own.conf": f"""server {{ listen 127.0.0.1:8092; {OFF} root {proxy.dir}; try_files /inner =404;
            location /variable {{ proxy_pass http://hivemind_sites$uri; }} }}"""})
        announce(sites.hosts[0], "handbook", 8092)
        apply(sites.control, site(HANDBOOK, "handbook", route("/old", redirect="/new"), allow=[CLIENT], response_headers={"X-Site": "handbook"}))
        sites.expect("200 handbook", HANDBOOK, source=CLIENT)
        assert proxy.headers["X-Site"] == "handbook" and proxy.get(HANDBOOK, source=STRANGER) == "403"
        direct = subprocess.run(["curl", "-si", "--noproxy", "*", "-H", f"Host: {HANDBOOK}", "http://127.0.0.1:8092/old"],
                                capture_output=True, text=True, check=True).stdout
        assert direct.endswith("\nhandbook") and "X-Site" not in direct, direct
        assert proxy.curl("-H", f"Host: {HANDBOOK}", "http://127.0.0.1:8092/variable") == "500"
