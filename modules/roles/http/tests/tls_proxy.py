"""Runs the nginx configuration of docs/how-to/web-ui-and-http-api.md, which adds TLS to the HTTP API."""

import contextlib
import pathlib
import re
import subprocess
from collections.abc import Iterator

from cluster import free_ports
from paths import ROOT


@contextlib.contextmanager
def running_tls_proxy(directory: pathlib.Path, upstream: str) -> Iterator[int]:
    """Yields the port, on which nginx may not listen yet. The certificate for hive.example.org is cert.pem in `directory`."""
    block = re.findall(r"```nginx\n(server \{.*?^\})", (ROOT / "docs/how-to/web-ui-and-http-api.md").read_text(), re.S | re.M)[0]
    port = free_ports(1)[0]
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
                    "-subj", "/CN=hive.example.org", "-addext", "subjectAltName=DNS:hive.example.org", "-days", "2",
                    "-keyout", directory / "key.pem", "-out", directory / "cert.pem"], check=True, capture_output=True)
    for before, after in (("listen 443 ssl", f"listen 127.0.0.1:{port} ssl"), ("127.0.0.1:8610", upstream),
                          ("/etc/ssl/hive.example.org.crt", f"{directory}/cert.pem"), ("/etc/ssl/hive.example.org.key", f"{directory}/key.pem")):
        assert before in block
        block = block.replace(before, after)
    (directory / "nginx.conf").write_text(f"daemon off; pid {directory}/nginx.pid; error_log stderr; events {{}} http {{ access_log off; {block} }}")
    with subprocess.Popen(["nginx", "-p", directory, "-c", directory / "nginx.conf"], stderr=subprocess.DEVNULL) as nginx:
        try:
            yield port
        finally:
            nginx.terminate()
