"""The nginx of a test machine (machine.py): a backend configuration, HTTP clients, and the list of processes."""

import contextlib
import http.client

ADDRESS = "10.9.0.1"
# Of the machine itself, so that it has something to serve.
WEB = 'server { listen 8080; location / { return 200 "served $host\\n"; } location = /scheme { return 200 $http_x_forwarded_proto; } ' \
      'location = /cookies { return 200 ""; ' + f"add_header set-cookie {3000 * 'x'}; " * 3 + "} }\n"


def fetch(site, address=ADDRESS, path="/", headers=()):
    """Requests a page of `site` from port 80, and returns (status, body)."""
    connection = http.client.HTTPConnection(address, 80, timeout=15)
    connection.request("GET", path, headers={"Host": site, **dict(headers)})
    reply = connection.getresponse()
    return reply.status, reply.read().decode()


def fetch_by(address, site):
    """Returns the body of the site's home page, or None if `address` does not respond within 0.3 s."""
    with contextlib.suppress(OSError):
        connection = http.client.HTTPConnection(address, 80, timeout=0.3)
        connection.request("GET", "/", headers={"Host": site})
        return connection.getresponse().read().decode().strip()
    return None


def find_nginx_processes(host, title):
    """Returns the process IDs of the nginx processes that have this title."""
    paths = host.run(f"grep -las '^nginx: {title}' /proc/[0-9]*/cmdline", check=False).stdout.split()
    return {int(path.split("/")[2]) for path in paths}
