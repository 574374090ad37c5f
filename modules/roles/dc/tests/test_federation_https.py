"""Tests HTTPS in two data centers, whose nginx instances respond to each other's ACME challenges."""

import contextlib
import pathlib
import re
import subprocess
import tempfile

import pytest

from cluster import until
from federation_cluster import assert_output, site, three
from nginx_program import nginx_command
from paths import NGINX_MODULE

pytestmark = [pytest.mark.plain, pytest.mark.sanitized_nginx, pytest.mark.namespaces("net"), pytest.mark.needs("mounts", "uacme")]

# nginx as `init` sets it up, as much of it as an authority sees.
NGINX = """load_module %(module)s;
user root; pid %(dir)s/pid; error_log %(dir)s/log; events { }
hivemind { name nginx; key_file %(key)s; token_file %(token)s; join %(join)s; listen 9611; state %(dir)s/state; socket %(dir)s/socket; }
http {
    access_log off;
    server {
        listen 80;
        if ($hivemind_acme_response) { return 200 TOKEN.$hivemind_acme_thumbprint; }
        return 200;
    }
}
"""
# It wants a proof, and the authority is slow to look at it.
UACME = """#!/bin/sh
case "$*" in *" issue "*) ;; *) exit 0 ;; esac
/bin/sh begin http-01 shop.example TOKEN TOKEN.HASH || /bin/sh begin dns-01 example TOKEN TEXT || exit 2
while [ -d "${0%%/*}" ] && [ ! -e %s ]; do sleep 0.1; done
exit 2
"""


def test_every_dc_answers_the_acme_challenges_of_the_others():
    """An authority may ask any data centre: each answers for the orders of the others, as long as they run."""
    text = "dns: {listen: ['127.0.0.1:5353'], zones: [{name: example}]}\nservices: [{name: web, port: 80, vhosts: [shop.example]}]\n"
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        dcs = stack.enter_context(three(2, [text] * 2, roles="control, dc, dns, host"))
        (directory / "uacme").write_text(UACME % (directory / "seen"))
        (directory / "uacme").chmod(0o755)
        subprocess.run(["mount", "--bind", directory / "uacme", "/usr/bin/uacme"], check=True)
        until("sto is added", lambda: "list version 2" in dcs[0].dc("add", site("sto", dcs[1]), "--as", "ber").stdout)
        servers = []
        for number, dc in enumerate(dcs):
            until("it is a member", lambda dc=dc: len(dc.rows()) == 2)
            assert_output(dc.dc("gip", "add", "shop.example", "--service", "web"), "shop.example is a GIP")
            own = directory / str(number)
            (own / "state").mkdir(parents=True)
            (own / "conf").write_text(NGINX % {"module": NGINX_MODULE, "dir": own, "key": dc.key, "token": dc.nginx_token, "join": dc.namespaces[0].address})
            server = subprocess.Popen([*dc.namespaces[0].inside, *nginx_command("stderr", "-c", own / "conf", "-g", "daemon off;")])
            stack.callback(server.wait)
            stack.callback(server.terminate)
            servers.append(server)

        def proofs(token="TOKEN"):
            return [subprocess.run([*dc.namespaces[0].inside, "curl", "-s", "-H", "Host: shop.example", "http://127.0.0.1/.well-known/"
                                    f"acme-challenge/{token}"], capture_output=True, text=True, check=False).stdout for dc in dcs]

        def texts():
            return ["TEXT" in dc.node().cli("dns query", "_acme-challenge.example", "TXT").stdout for dc in dcs]
        run_cli = dcs[0].node().cli
        until("certificates are ordered", lambda: "HTTPS is enabled" in run_cli("https on", "--yes", "--directory", "https://ca").stdout, 30)
        until("both show the proof", lambda: proofs() == ["TOKEN.HASH"] * 2)
        assert proofs("OTHER") == [""] * 2
        (directory / "seen").touch()
        until("none does when the order is over", lambda: proofs() == [""] * 2)
        (directory / "seen").unlink()
        assert_output(run_cli("https on", "--yes", "--directory", "https://ca", "--wildcard", "example"), "HTTPS is enabled")
        until("both have the record", lambda: texts() == [True] * 2)
        (directory / "seen").touch()
        until("none has it when the order is over", lambda: texts() == [False] * 2)

        def leads_to(dc, name, other):
            output = dc.node().cli("dns list", "example").stdout
            return re.findall(rf"^{name} .* (\S+)$", output, re.MULTILINE) == [other.namespaces[0].address]
        until("visitors from the other data centre get to nginx, not to each machine of the service",
              lambda: leads_to(dcs[1], "_ber.shop", dcs[0]))
        assert not leads_to(dcs[0], "shop", dcs[1])
        servers[0].terminate()
        until("without an nginx the site is answered by the other one", lambda: leads_to(dcs[0], "shop", dcs[1]))
        assert_output(dcs[1].node().cli("revoke", "nginx"), "Revoked nginx")
        until("a data centre whose last nginx is revoked offers nothing",
              lambda: not re.search(r"^_sto.shop .* A ", dcs[0].node().cli("dns list", "example").stdout, re.MULTILINE))
