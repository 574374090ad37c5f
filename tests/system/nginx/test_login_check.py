"""The doctor check `nginx-logins`, with the login of docs/how-to/customize-nginx.md."""

import json
import os
import re
import subprocess

import pytest

from cluster import HIVEMIND
from generated_config import NO_CONFIG, install_files
from paths import ROOT

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]


def test_doctor_reports_a_login_that_loses_proxy_headers(tmp_path):
    login = re.search(r"```nginx\n(.*?) *```", (ROOT / "docs/how-to/customize-nginx.md").read_text(), re.S)[1]
    headers = "\n".join(re.findall(r"proxy_set_header .*", login.partition("location = /_login")[0]))
    install_files(tmp_path, 80, 443)
    program = tmp_path / "bin/nginx"
    program.write_text(program.read_text().replace(NO_CONFIG, str(tmp_path)))
    (tmp_path / "nginx.conf").write_text("hivemind { name a; } http { include conf.d/*.conf; }")
    (tmp_path / "node.yaml").write_text(f"name: a\nroles: [host]\nsocket: {tmp_path}/socket\n")
    (tmp_path / "hivemind.d").mkdir()

    def list_reported_files(overrides="", location=""):
        (tmp_path / "hivemind.d/port.location").write_text(overrides)
        (tmp_path / "conf.d/wiki.conf").write_text(login.replace("/etc/nginx", str(tmp_path)).replace("location =", f"{location} location ="))
        done = subprocess.run([HIVEMIND, "doctor", "--format", "json", "-c", tmp_path / "node.yaml"], capture_output=True, text=True,
                              check=False, env={**os.environ, "PATH": f"{program.parent}:{os.environ['PATH']}"})
        return [re.search(r"([\w.]+):\d+ disables", one["what"])[1] for one in json.loads(done.stdout)["findings"] if one["check"] == "nginx-logins"]

    host = "proxy_set_header Host $http_host;"
    assert list_reported_files(host) == ["port.location"]
    assert list_reported_files(host + headers, f"location /oauth2/ {{ {host} proxy_pass http://login; }}") == []
    assert list_reported_files(location=f"location /open {{ auth_request off; {host} proxy_pass http://hivemind_sites; }}") == ["wiki.conf"]
    assert list_reported_files(location="location /rpc { grpc_pass grpc://hivemind_sites; }") == ["wiki.conf"]
