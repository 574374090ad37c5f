"""Counts the instructions per proxied request in an nginx with the module, and in a stock nginx without the module.

The first table compares the generated server with a static nginx that applies the same rules; see request_instructions.py.
In the other tables, the stock configuration is derived from the configuration with the module, so both have the same directives
and three backends. The rows `generated` measure the server that `hivemind init` writes. The benchmark fails unless a backend
receives the same headers from both versions of that server."""

import argparse
import contextlib
import http.client
import http.server
import pathlib
import re
import threading

from cluster import DEADLINE_S, free_ports
from counted_nginx import BACKENDS, HEAD, MARK_PATH, MODULE, add_generated_files, count_instructions, create_nginx, start_nginx
from figures import align
from generated_config import SITES
from nginx import CERTIFICATE, endpoint, expect
from request_instructions import count_workloads, format_counts

SITE = "shop.example"
UPSTREAMS = {
    "static": "server 127.0.0.1:%(a)d; server 127.0.0.1:%(b)d; server 127.0.0.1:%(c)d;",
    "service": "hivemind service=web;",
    "vhost": "hivemind vhost=$host;",
    "client": "hivemind service=web client=59.33,18.06;",
}
KINDS = {"": "", "_keepalive": "keepalive 16;"}
PROXY = HEAD + "".join(
    f"upstream {name}{kind} {{ {servers} {keep} }}\n"
    for name, servers in UPSTREAMS.items() for kind, keep in KINDS.items()) + """
    server {
        listen 127.0.0.1:%(http)d;
        request_pool_size 12k;  # as `hivemind init` writes
        proxy_http_version 1.1;
        proxy_set_header Connection "";
        proxy_set_header Host $host;
        location = """ + MARK_PATH + """ { return 204; }
""" + "".join(f"location = /{name}{kind} {{ proxy_pass http://{name}{kind}; }}\n"
              for name in UPSTREAMS for kind in KINDS) + """
    }
    include %(dir)s/""" + SITES + """;
}
"""
# {pattern: replacement}. A variable of the module becomes a built-in variable that gives the same result for the
# requests of this benchmark. The stock nginx does not start if a directive or variable is missing here.
STOCK_EQUIVALENTS = {
    r"hivemind (service|vhost)=[^;]*;": UPSTREAMS["static"],
    r"hivemind_(status|ready);": "return 200 ok;",
    r"\$hivemind_certificate(_key)?": "%(dir)s/tls.pem",
    r"\$hivemind_scheme": "$scheme",
    r"\$hivemind_upgrade": "$http_upgrade",
    r"\$hivemind_vhost": "$host",
    r"\$hivemind_(https|acme_response)": "$https",
}


def convert_to_stock(config):
    for pattern, replacement in STOCK_EQUIVALENTS.items():
        config = re.sub(pattern, replacement, config)
    return config


def start_stock_nginx(stack, backend_ports, loop_mark):
    """Returns a running nginx without the module. Its generated server sends `loop_mark` as the header CDN-Loop, and
    the header X-Request-ID. The module adds both without a directive."""
    nginx = create_nginx(stack, backend_ports)
    add_generated_files(nginx)
    (nginx.dir / "tls.pem").write_text(CERTIFICATE)
    sites = convert_to_stock((nginx.dir / SITES).read_text())
    headers = f'proxy_set_header CDN-Loop "{loop_mark}"; proxy_set_header X-Request-ID $request_id;'
    nginx.write(sites.replace("proxy_set_header", f"{headers} proxy_set_header", 1), SITES)
    start_nginx(stack, nginx, convert_to_stock(PROXY))
    return nginx


class EchoBackend(http.server.BaseHTTPRequestHandler):
    """Returns the request line and the headers of the request."""

    def do_GET(self):
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(f"{self.requestline}\n{self.headers}".encode())


def capture_backend_request(nginx, backend_ports):
    """Returns the request that a backend receives from the generated server. The backend ports must be unused."""
    with contextlib.ExitStack() as stack:
        for port in backend_ports:
            server = stack.enter_context(http.server.HTTPServer(("127.0.0.1", port), EchoBackend))
            threading.Thread(target=server.serve_forever).start()
            stack.callback(server.shutdown)
        connection = http.client.HTTPConnection("127.0.0.1", nginx.values["generated"], timeout=DEADLINE_S)
        stack.callback(connection.close)
        connection.request("GET", "/", headers={"Host": SITE})
        response = connection.getresponse()
        expect(response.status, 200, "the status of the generated server")
        return response.read().decode()


def list_comparable_lines(request):
    """Omits the order of the headers, and the value of the random request ID."""
    return sorted(re.sub(r"^(X-Request-ID): [0-9a-f]{32}$", r"\1", request, flags=re.M).splitlines())


def count_upstream(nginx, upstream):
    port, path = (nginx.values["generated"], "") if upstream == "generated" else (nginx.http, upstream)
    return count_instructions(nginx, port, [SITE], f"/{path}")[0]


def print_comparison(nginx, stock, routes, backend_port):
    def list_rows(*names):
        return [name + kind for name in names for kind in KINDS] + ["generated"]

    stock_counts = {upstream: count_upstream(stock, upstream) for upstream in list_rows(*UPSTREAMS)}
    for title, other_site, upstreams in [
            ("Instructions per request", [], list_rows(*UPSTREAMS)),
            ("While another site has an IP allowlist", ["closed wiki.example wiki"], list_rows("service", "vhost")),
            ("While another site has sticky sessions and a route", [endpoint(backend_port, "wiki"), "tuned wiki.example wiki"], list_rows())]:
        expect(nginx.feed(*routes, *other_site), "ok")
        lines = [["upstream", "with the module", "stock nginx", "ratio"]]
        for upstream in upstreams:
            count, stock_count = count_upstream(nginx, upstream), stock_counts[upstream]
            lines.append([upstream, str(count), str(stock_count), f"{count / stock_count:.2f}"])
        print(f"{title}:\n{align(lines, numbers=(1, 2, 3))}\n", flush=True)


def main():
    parser = argparse.ArgumentParser(prog="bench nginx_cost", description=__doc__)
    parser.add_argument("--profiles", metavar="DIRECTORY", type=pathlib.Path, help="keep the profiles of the first table, for callgrind_annotate")
    print(format_counts(count_workloads(parser.parse_args().profiles)), end="\n\n", flush=True)
    with contextlib.ExitStack() as stack:
        ports = free_ports(3)
        routes = [*(endpoint(port, host=f"h{port}") for port in ports), f"vhost {SITE} web"]
        nginx = create_nginx(stack, ports)
        add_generated_files(nginx)
        start_nginx(stack, nginx, MODULE + PROXY)
        expect(nginx.feed(*routes), "ok")

        request = capture_backend_request(nginx, ports)
        stock = start_stock_nginx(stack, ports, re.search(r"^CDN-Loop: (.*)", request, re.M)[1])
        expect(list_comparable_lines(capture_backend_request(stock, ports)), list_comparable_lines(request),
               "the request from the stock nginx")
        print(f"The backend receives this request from both generated servers:\n{request}", end="", flush=True)

        start_nginx(stack, create_nginx(stack, ports), BACKENDS, is_counted=False)
        print_comparison(nginx, stock, routes, ports[0])


if __name__ == "__main__":
    main()
