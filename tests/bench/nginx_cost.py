"""Counts the instructions per proxied request in an nginx with the module, and in a stock nginx without the module.

Both run under callgrind, and receive requests from `ab`. Each request for /status dumps and resets the counters. The stock
configuration is derived from the configuration with the module, so both have the same directives and three backends.
The rows `generated` measure the server that `hivemind init` writes. The benchmark fails unless a backend receives the
same headers from both versions of that server."""

import contextlib
import http.client
import http.server
import re
import subprocess
import tempfile
import threading

from cluster import DEADLINE_S, free_ports, until
from figures import align
from generated_config import SITES, install_files
from nginx import CERTIFICATE, LINE_MODULE, Nginx, endpoint, expect

REQUESTS = 1000
START_DEADLINE_S = 120  # under callgrind, on a busy machine
SITE = "shop.example"
HEAD = """
daemon off;
user root;
events { }
error_log %(dir)s/error.log;
pid %(dir)s/pid;
http {
    access_log off;
    keepalive_requests 1000000;
    client_body_temp_path %(dir)s/t1; proxy_temp_path %(dir)s/t2; fastcgi_temp_path %(dir)s/t3;
    uwsgi_temp_path %(dir)s/t4; scgi_temp_path %(dir)s/t5;
"""
BACKENDS = HEAD + """
    server {
        listen 127.0.0.1:%(http)d; listen 127.0.0.1:%(a)d; listen 127.0.0.1:%(b)d; listen 127.0.0.1:%(c)d;
        return 200 "hello";
    }
}
"""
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
        location /status { hivemind_status; }
""" + "".join(f"location = /{name}{kind} {{ proxy_pass http://{name}{kind}; }}\n"
              for name in UPSTREAMS for kind in KINDS) + """
    }
    include %(dir)s/""" + SITES + """;
}
"""
MODULE = """
load_module %(module)s;
hivemind { key_file %(dir)s/key; token_file %(dir)s/nginx.token; include more*.conf; state %(state)s; socket %(dir)s/node.sock; }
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


def create_nginx(stack, backend_ports):
    """Returns an nginx that is not started yet, with the generated files in a directory that `stack` removes."""
    nginx = Nginx(stack.enter_context(tempfile.TemporaryDirectory(prefix="hm-nginx-")), LINE_MODULE)
    nginx.dir.chmod(0o755)
    nginx.values.update(zip("abc", backend_ports))
    nginx.values["generated"], tls_port = free_ports(2)
    install_files(nginx.dir, nginx.values["generated"], tls_port)
    return nginx


def start_nginx(stack, nginx, config, dump_before=None):
    """Runs nginx until `stack` closes. With `dump_before`, callgrind dumps its counters at each call of that function."""
    def responds():
        assert process.poll() is None, f"nginx exited: {nginx.log()}"
        with contextlib.suppress(OSError):
            return nginx.get("/status")

    nginx.write(config)
    callgrind = ["valgrind", "--tool=callgrind", f"--dump-before={dump_before}",
                 f"--callgrind-out-file={nginx.dir}/counts.%p", f"--log-file={nginx.dir}/valgrind.%p"] if dump_before else []
    process = stack.enter_context(subprocess.Popen([*callgrind, *nginx.command()]))
    stack.callback(process.terminate)
    until("nginx listens", responds, START_DEADLINE_S)


def convert_to_stock(config):
    for pattern, replacement in STOCK_EQUIVALENTS.items():
        config = re.sub(pattern, replacement, config)
    return config


def start_stock_nginx(stack, backend_ports, loop_mark):
    """Returns a running nginx without the module. Its generated server sends `loop_mark` as the header CDN-Loop, and
    the header X-Request-ID. The module adds both without a directive."""
    nginx = create_nginx(stack, backend_ports)
    (nginx.dir / "tls.pem").write_text(CERTIFICATE)
    sites = convert_to_stock((nginx.dir / SITES).read_text())
    headers = f'proxy_set_header CDN-Loop "{loop_mark}"; proxy_set_header X-Request-ID $request_id;'
    nginx.write(sites.replace("proxy_set_header", f"{headers} proxy_set_header", 1), SITES)
    start_nginx(stack, nginx, convert_to_stock(PROXY), "ngx_http_send_response")  # called by `return`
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


def count_instructions(nginx, upstream):
    """Returns the instructions for one request, after a warm-up."""
    port, path = (nginx.values["generated"], "") if upstream == "generated" else (nginx.http, upstream)
    for count in 50, REQUESTS:
        nginx.get("/status")
        out = subprocess.run(["ab", "-q", "-k", "-n", str(count), "-H", f"Host: {SITE}", f"http://127.0.0.1:{port}/{path}"],
                             check=True, capture_output=True, text=True)
        assert "Non-2xx" not in out.stdout, out.stdout
    nginx.get("/status")
    last = max(nginx.dir.glob("counts.*.*"), key=lambda file: int(file.suffix[1:]))
    return int(re.search(r"^totals: (\d+)", last.read_text(), re.M)[1]) // REQUESTS


def print_comparison(nginx, stock, routes, backend_port):
    def list_rows(*names):
        return [name + kind for name in names for kind in KINDS] + ["generated"]

    stock_counts = {upstream: count_instructions(stock, upstream) for upstream in list_rows(*UPSTREAMS)}
    for title, other_site, upstreams in [
            ("Instructions per request", [], list_rows(*UPSTREAMS)),
            ("While another site has an IP allowlist", ["closed wiki.example wiki"], list_rows("service", "vhost")),
            ("While another site has sticky sessions and a route", [endpoint(backend_port, "wiki"), "tuned wiki.example wiki"], list_rows())]:
        expect(nginx.feed(*routes, *other_site), "ok")
        lines = [["upstream", "with the module", "stock nginx", "ratio"]]
        for upstream in upstreams:
            count, stock_count = count_instructions(nginx, upstream), stock_counts[upstream]
            lines.append([upstream, str(count), str(stock_count), f"{count / stock_count:.2f}"])
        print(f"{title}:\n{align(lines, numbers=(1, 2, 3))}\n", flush=True)


def main():
    with contextlib.ExitStack() as stack:
        ports = free_ports(3)
        routes = [*(endpoint(port, host=f"h{port}") for port in ports), f"vhost {SITE} web"]
        nginx = create_nginx(stack, ports)
        start_nginx(stack, nginx, MODULE + PROXY, "ngx_http_hivemind_send_status")
        expect(nginx.feed(*routes), "ok")

        request = capture_backend_request(nginx, ports)
        stock = start_stock_nginx(stack, ports, re.search(r"^CDN-Loop: (.*)", request, re.M)[1])
        expect(list_comparable_lines(capture_backend_request(stock, ports)), list_comparable_lines(request),
               "the request from the stock nginx")
        print(f"The backend receives this request from both generated servers:\n{request}", end="", flush=True)

        start_nginx(stack, create_nginx(stack, ports), BACKENDS)
        print_comparison(nginx, stock, routes, ports[0])


if __name__ == "__main__":
    main()
