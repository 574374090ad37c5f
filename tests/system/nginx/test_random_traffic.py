"""Sends random traffic through the generated nginx configuration, while instances, sites, certificates and nginx's processes
change. The temporary files have a small disk. The test fails if a client gets a part of another request's response, or if nginx
crashes, writes a sanitizer report, or logs an alert.

$HIVEMIND_TRAFFIC_SEED and $HIVEMIND_TRAFFIC_SECONDS override the defaults. The seed determines the choices of each client,
backend and change. These actors run concurrently, so a seed does not reproduce a run exactly.

Two configurations are omitted, because nginx 1.22.1 also fails with them without the module: `error_page 413` with a proxied page
(a use after free), and `limit_rate` with a WebSocket (a leaked socket)."""

import asyncio
import collections
import concurrent.futures
import contextlib
import logging
import os
import random
import re
import ssl
import subprocess
import time

import pytest

from cluster import Cluster, free_ports, until
from random_backends import make_backends
from random_changes import Changes, make_certificate
from random_clients import CLIENT_COUNTS, Client
from random_protocols import NAMES, ZONE, Dice
from site_cluster import GeneratedProxy

pytestmark = [pytest.mark.plain, pytest.mark.slow, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module", "mounts"),
              pytest.mark.namespaces("net", "mount")]

# Servers that combine the module with other features of nginx.
HTTP = """
log_format outcome '$server_protocol $status $hivemind_service $hivemind_reason';
access_log %(dir)s/access outcome;
proxy_cache_path %(dir)s/cache keys_zone=pages:1m max_size=20m inactive=30s;
upstream named { hivemind service=$arg_service wait=1s close=failing close=unresponsive sticky=named websocket_timeout=1s; keepalive 4; }
upstream hashed { hivemind service=mixed hash=$request_uri tag=$arg_tag close=failing max_fails=0; }
upstream routed { hivemind service=app dataset=blog client=$http_place; keepalive 4; }
server {
    server_name cached.corp.internal;
    include /etc/nginx/snippets/hivemind-site.conf;
    proxy_cache pages; proxy_cache_valid 1s; proxy_cache_lock on; proxy_cache_lock_timeout 300ms; proxy_cache_revalidate on;
    proxy_cache_background_update on; proxy_cache_use_stale error timeout updating http_503; proxy_read_timeout 1s;
    location /auth { auth_request /a; proxy_pass http://hivemind_sites; }
    location /slice { slice 16k; proxy_cache_key $uri$slice_range; proxy_set_header Range $slice_range; proxy_pass http://hivemind_sites; }
}
server {
    server_name own.corp.internal wiki.corp.internal;
    include /etc/nginx/snippets/hivemind-site.conf;
    proxy_next_upstream error timeout invalid_header http_503 http_404 non_idempotent; proxy_read_timeout 1s;
    error_page 400 414 494 = @again;
    error_page 413 /too-large;
    location = /too-large { return 200 "too large"; }
    location @again { proxy_pass http://hivemind_sites; }
    location /raw { proxy_buffering off; proxy_request_buffering off; proxy_pass http://hivemind_sites; }
    location /named { proxy_pass http://named; }
    location /hash { proxy_ignore_client_abort on; proxy_pass http://hashed; }
    location /routed { proxy_pass http://routed; }
    location /auth { auth_request /named; proxy_pass http://hivemind_sites; }
    location /mirror { mirror /hash; proxy_pass http://hivemind_sites; }
    location /ssi { ssi on; proxy_pass http://hivemind_sites; }
    location /errors {
        proxy_intercept_errors on; error_page 404 412 = @again; error_page 401 502 503 504 /named?service=tls;
        proxy_pass http://hivemind_sites;
    }
}
server { listen 127.0.0.1:%(inner)d; hivemind_site_rules off; return 200 inner; }
server {
    server_name orders.corp.internal;
    include /etc/nginx/snippets/hivemind-site.conf;
    location ~ ^/ {
        grpc_pass grpc://hivemind_sites; grpc_set_header Host $host; grpc_read_timeout 1s; grpc_next_upstream error timeout non_idempotent;
    }
}
"""
PORT_NAMES = ["inner", "tcp", "tcp_by_name", "tcp_to_tls", "udp", "udp_once"]
STREAM = """worker_processes 2; worker_shutdown_timeout 3s;
stream {
    upstream echo { hivemind service=echo close=failing; }
    upstream by_name { hivemind vhost=$ssl_preread_server_name hash=$remote_port; }
    upstream secure { hivemind service=tls close=failing; }
    upstream datagrams { hivemind service=datagrams close=failing; }
    proxy_timeout 2s;
    server { listen 127.0.0.1:%(tcp)d; proxy_pass echo; }
    server { listen 127.0.0.1:%(tcp_by_name)d; ssl_preread on; proxy_pass by_name; }
    server { listen 127.0.0.1:%(tcp_to_tls)d; proxy_ssl on; proxy_pass secure; }
    server { listen 127.0.0.1:%(udp)d udp; proxy_pass datagrams; }
    server { listen 127.0.0.1:%(udp_once)d udp; proxy_responses 1; proxy_pass datagrams; }
}
"""
# Without one of these events, the traffic has missed a part of the module.
REQUIRED_EVENTS = ["HTTP/1.1 successes", "HTTP/2.0 successes", "gRPC successes", "WebSocket echoes", "TCP responses", "UDP responses",
                   "login checks", "client aborts", "malformed requests", "backend outages", "reloads", "site apply", "https add",
                   "own marks", "forbidden bodies", "disk_full", "no_status_line"]
# A busy machine sends fewer requests, so the traffic continues in further rounds until each of these events has occurred.
EXTRA_ROUND_S = 20
EXTRA_ROUNDS_MAX = 30
ALERT = re.compile(r"\[(alert|emerg)\](?!.*exited on signal 9$)|exited with (fatal )?code [1-9]")


@pytest.fixture(autouse=True)
def tune_asyncio(monkeypatch):
    """asyncio logs every broken connection, and would spend most of its time on allocating receive buffers of 256 KiB."""
    monkeypatch.setattr(logging.getLogger("asyncio"), "disabled", True)
    monkeypatch.setattr("asyncio.sslproto.SSLProtocol.max_size", 32768, raising=False)
    monkeypatch.setattr("asyncio.selector_events._SelectorTransport.max_size", 32768, raising=False)


@contextlib.contextmanager
def mount_small_disk(directory):
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=8m", "none", directory], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", directory], check=True)


def configure_proxy(proxy):
    proxy.values.update(zip(PORT_NAMES, free_ports(len(PORT_NAMES))))
    main = (proxy.dir / "conf").read_text().replace("events { }", "events { worker_connections 2048; }").replace("access_log off;", "")
    proxy.reload_with({"conf": main, "conf.d/own.conf": HTTP % proxy.values, "stream.conf": STREAM % proxy.values})


async def run_actors(changes, proxy, dice, counts, seconds):
    end_time = time.monotonic() + seconds
    actors = [changes.interrupt_backends(dice.fork(), end_time)]
    actors += [changes.repeat(dice.fork(), group, pause_s, end_time) for group, pause_s in changes.list_actors()]
    for action, count in CLIENT_COUNTS.items():
        actors += [Client(dice.fork(), proxy.values, counts).repeat(action, end_time) for _ in range(count)]
    await asyncio.gather(*actors)


async def generate_traffic(node, proxy, dice, seconds):
    """Returns a Counter of the events that the actors have seen."""
    asyncio.get_running_loop().set_default_executor(concurrent.futures.ThreadPoolExecutor(8))
    counts = collections.Counter()
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(make_certificate(node.dir / "backend.pem", ["backend.test"]))
    backends = make_backends(dice, tls, counts)
    certificates = [make_certificate(node.dir / f"{index}.pem", dice.sample(sorted(set(NAMES)), 5), is_rsa=index == 0) for index in range(6)]
    changes = Changes(node, proxy, backends, certificates, counts)
    for backend in backends:
        await backend.start()
    await asyncio.gather(*(asyncio.to_thread(changes.announce, backend) for backend in backends))
    changes.run_command("announce", "app", proxy.values["inner"], "--force", "--vhost", f"app.{ZONE}")

    await run_actors(changes, proxy, dice, counts, seconds)
    for _ in range(EXTRA_ROUNDS_MAX):
        if not find_missing_events(counts + count_requests(proxy.dir / "access")):
            break
        counts["extra rounds"] += 1
        await run_actors(changes, proxy, dice, counts, EXTRA_ROUND_S)
    for backend in backends:
        backend.stop()
    return counts


def find_missing_events(counts):
    return [event for event in REQUIRED_EVENTS if not counts[event]]


def count_requests(access_log):
    counts = collections.Counter()
    with access_log.open(errors="replace") as lines:
        for line in lines:
            counts["logged requests"] += 1
            if reason := re.search(r" (disk_full|no_status_line)$", line):
                counts[reason[1]] += 1
            if success := re.match(r"(HTTP/1.1|HTTP/2.0) 200 (\w+)", line):
                counts["gRPC successes" if success[2] == "orders" else f"{success[1]} successes"] += 1
    return counts


def check_traffic(default_seed, default_seconds):
    seed = int(os.environ.get("HIVEMIND_TRAFFIC_SEED", default_seed))
    seconds = int(os.environ.get("HIVEMIND_TRAFFIC_SECONDS", default_seconds))
    print(f"HIVEMIND_TRAFFIC_SEED={seed} HIVEMIND_TRAFFIC_SECONDS={seconds}")
    with Cluster() as cluster:
        port, = free_ports(1)
        node = cluster.add("c1", port, "control, host", "control: {bootstrap: true}\n").start()
        until("the node is ready", node.is_healthy)
        with GeneratedProxy(cluster, "c1-nginx", port) as proxy, mount_small_disk(proxy.dir / "t"):
            configure_proxy(proxy)
            counts = asyncio.run(generate_traffic(node, proxy, Dice(seed), seconds))
            until("nginx still responds", lambda: proxy.get("hivemind.localhost").startswith("200"))
        counts += count_requests(proxy.dir / "access")
        with (proxy.dir / "log").open(errors="replace") as lines:
            alerts = [line for line in lines if ALERT.search(line)]
    print(*(f"{count:8} {event}" for event, count in sorted(counts.items())), sep="\n")
    assert not counts["foreign marks"]
    assert not alerts, "".join(alerts[:20])
    assert not find_missing_events(counts)


@pytest.mark.full
def test_nginx_survives_random_traffic():
    check_traffic(default_seed=1, default_seconds=60)


@pytest.mark.long
def test_nginx_survives_long_random_traffic():
    check_traffic(default_seed=random.getrandbits(32), default_seconds=20 * 60)
