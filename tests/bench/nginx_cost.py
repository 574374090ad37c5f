"""Sends requests with `ab` to nginx under callgrind, with three servers per upstream. Each request for the status
page dumps and resets the counters. The row `generated` measures the server that `hivemind init` generates."""

import re
import subprocess
import tempfile

from cluster import free_ports, until
from generated_config import SITES, install_files
from nginx import LINE_MODULE, Nginx, endpoint

REQUESTS = 1000
HEAD = """
daemon off;
events { }
error_log %(dir)s/error.log;
http {
    access_log off;
    keepalive_requests 1000000;
    client_body_temp_path %(dir)s/t1; proxy_temp_path %(dir)s/t2; fastcgi_temp_path %(dir)s/t3;
    uwsgi_temp_path %(dir)s/t4; scgi_temp_path %(dir)s/t5;
"""
SERVERS = HEAD + """
    server { listen 127.0.0.1:%(a)d; listen 127.0.0.1:%(b)d; listen 127.0.0.1:%(c)d; return 200 "hello"; }
}
pid %(dir)s/servers.pid;
"""
UPSTREAMS = {
    "static": "server 127.0.0.1:%(a)d; server 127.0.0.1:%(b)d; server 127.0.0.1:%(c)d;",
    "service": "hivemind service=web;",
    "vhost": "hivemind vhost=$host;",
    "client": "hivemind service=web client=59.33,18.06;",
}
KINDS = {"": "", "_kept": "keepalive 16;"}
PROXY = "load_module %(module)s;" + HEAD + "".join(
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
pid %(dir)s/pid;
hivemind { key_file %(dir)s/key; token_file %(dir)s/nginx.token; include more*.conf; state %(state)s; socket %(dir)s/node.sock; }
"""


def instructions(nginx, upstream, port="http"):
    """Returns the instructions for one request, after a warm-up."""
    for count in 50, REQUESTS:
        nginx.status()
        out = subprocess.run(["ab", "-q", "-k", "-n", str(count), "-H", "Host: shop.example",
                              f"http://127.0.0.1:{nginx.values[port]}/{upstream}"], check=True, capture_output=True, text=True)
        assert "Non-2xx" not in out.stdout, out.stdout
    nginx.status()
    last = max(nginx.dir.glob("counts.*.*"), key=lambda file: int(file.suffix[1:]))
    return int(re.search(r"^totals: (\d+)", last.read_text(), re.M)[1]) // REQUESTS


def print_generated(nginx):
    print(f"{'generated':<12}{'':>14}{instructions(nginx, '', 'generated'):>16}", flush=True)


def measure(nginx, ports):
    until("nginx listens", nginx.status)
    lines = [endpoint(port, host=f"h{port}") for port in ports]
    assert nginx.feed(*lines, "vhost shop.example web") == "ok"
    print(f"{'upstream':<12}{'instructions':>14}{'with keepalive':>16}")
    for name in UPSTREAMS:
        print(f"{name:<12}{instructions(nginx, name):>14}{instructions(nginx, name + '_kept'):>16}", flush=True)
    print_generated(nginx)
    assert nginx.feed(*lines, "vhost shop.example web", "closed wiki.example wiki") == "ok"
    print("while another site has an IP allowlist (--internal):")
    for name in "service", "vhost":
        print(f"{name:<12}{instructions(nginx, name):>14}{instructions(nginx, name + '_kept'):>16}", flush=True)
    print_generated(nginx)
    assert nginx.feed(*lines, "vhost shop.example web", endpoint(ports[0], "wiki"), "tuned wiki.example wiki") == "ok"
    print("while another site has --sticky and --route:")
    print_generated(nginx)


def main():
    with tempfile.TemporaryDirectory(prefix="hm-nginx-") as directory:
        nginx = Nginx(directory, LINE_MODULE)
        nginx.dir.chmod(0o755)
        ports = free_ports(3)
        nginx.values.update(zip("abc", ports))
        nginx.values["generated"], tls_port = free_ports(2)
        install_files(nginx.dir, nginx.values["generated"], tls_port)
        nginx.write(SERVERS, "servers")
        nginx.write(PROXY)
        servers = [word.replace("/conf", "/servers") for word in nginx.command()]
        counted = ["valgrind", "--tool=callgrind", "--dump-before=status_handler",
                   f"--callgrind-out-file={directory}/counts.%p", f"--log-file={directory}/valgrind.%p"]
        running = [subprocess.Popen(servers), subprocess.Popen([*counted, *nginx.command(), "-g", "user root;"])]
        try:
            measure(nginx, ports)
        finally:
            for process in running:
                process.terminate()
                process.wait()


if __name__ == "__main__":
    main()
