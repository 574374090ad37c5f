"""nginx buffers bodies without filling its disk or stalling the application, and holds no stream back."""

import contextlib
import gzip
import http.client
import http.server
import os
import socket
import ssl
import subprocess
import zlib

import pytest

from cluster import DEADLINE_S, until
from nginx_program import nginx_version
from random_protocols import HEADERS, HTTP2_PREFACE, SETTINGS, encode_chunked, encode_frame, encode_head, encode_headers
from site_cluster import start_application
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module", "mounts"), pytest.mark.namespaces("net", "mount")]

HOST, MIB = "files.corp.internal", 1 << 20
DISK_MIB, RESERVE_MIB = 32, 8
STEPS = 4  # for each MiB of a download; near the limit of a file, the application advances by less than 1 MiB
PAGE = "".join(f"<tr><td class=id>{i}</td><td>customer {i * i % 499}</td><td>{i * 37 % 900}.00</td></tr>\n" for i in range(5000)).encode()
LOCATIONS = """
gzip on; add_header Reason $hivemind_reason always;
location /unbuffered { proxy_request_buffering off; proxy_pass http://hivemind_sites; }
location /in-memory { client_body_buffer_size 4m; proxy_pass http://hivemind_sites; }
location /limited { proxy_max_temp_file_size 16m; proxy_pass http://hivemind_sites; }
"""


class Application(http.server.BaseHTTPRequestHandler):
    """PUT returns the size of its body. /download/FRAMING/N returns N MiB, each filled with its number, and counts them in `sent`.
    /page sends one chunk. /lines sends one line, /events no event, and both stay open."""
    protocol_version = "HTTP/1.1"
    sent = {}

    def do_PUT(self):
        size = str(len(self.rfile.read(int(self.headers["Content-Length"]))))
        self.send({"Content-Length": len(size)}, size.encode())

    def do_GET(self):
        chunked = {"Transfer-Encoding": "chunked", "Content-Type": "text/html"}
        if "/download/" in self.path:
            self.send_download(*self.path.split("/")[-2:])
        elif self.path == "/lines":
            self.send(chunked, b"6\r\nfirst\n\r\n")
            self.rfile.read()
        elif self.path == "/events":
            self.send({**chunked, "Content-Type": "text/event-stream"})
            self.rfile.read()
        else:
            self.send(chunked, encode_chunked(PAGE))

    def send(self, fields, body=b""):
        self.wfile.write(encode_head("HTTP/1.1 200 OK", fields.items()) + body)

    def send_download(self, framing, count):
        self.send({"Transfer-Encoding": "chunked"} if framing == "chunked" else {"Content-Length": int(count) * MIB})
        for number in range(int(count)):
            part = bytes([number % 256]) * MIB
            part = b"100000\r\n%s\r\n" % part if framing == "chunked" else part
            for step in range(STEPS):
                self.wfile.write(part[len(part) * step // STEPS:len(part) * (step + 1) // STEPS])
                self.sent[self.path] = number + (step + 1) / STEPS
        self.wfile.write(b"0\r\n\r\n" if framing == "chunked" else b"")

    def log_message(self, *args):
        pass


@pytest.fixture(scope="module")
def proxy(one_machine):
    node, proxy = one_machine
    for name in "tcp_rmem", "tcp_wmem":  # so that the sockets hold little of a download
        with open(f"/proc/sys/net/ipv4/{name}", "w") as setting:
            setting.write("4096 131072 262144")
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "none", proxy.dir / "t"], check=True)
    proxy.reload_with({"hivemind.d/test.conf": LOCATIONS})
    announce(node, "files", start_application("files", handler=Application), "--vhost", HOST, "--check=none")
    yield proxy
    subprocess.run(["umount", "--lazy", proxy.dir / "t"], check=True)


def count_free_mib(proxy):
    disk = os.statvfs(proxy.dir / "t")
    return disk.f_bavail * disk.f_frsize / MIB


@contextlib.contextmanager
def resize_disk(proxy, size_mib, free_mib):
    subprocess.run(["mount", "-o", f"remount,size={size_mib}m", proxy.dir / "t"], check=True)
    try:
        with (proxy.dir / "t/filler").open("w") as filler:
            os.unlink(filler.name)
            os.posix_fallocate(filler.fileno(), 0, (size_mib - free_mib) * MIB)
            yield
    finally:
        until("the disk is empty", lambda: count_free_mib(proxy) == size_mib)
        subprocess.run(["mount", "-o", f"remount,size={DISK_MIB}m", proxy.dir / "t"], check=True)


@pytest.fixture(autouse=True)
def empty_disk(proxy):
    until("the disk is empty", lambda: count_free_mib(proxy) == DISK_MIB)


def upload(proxy, size, *options, path="/"):
    """Returns the status, and the reason or else the application's response."""
    port = proxy.values["tls"]
    done = subprocess.run(["curl", "-sk", "--noproxy", "*", "--resolve", f"{HOST}:{port}:127.0.0.1", "-X", "PUT", *(options or ["--data-binary", "@-"]),
                           "-w", "\n%{http_code}\n%header{reason}", f"https://{HOST}:{port}{path}"], input=bytes(size), capture_output=True, check=False)
    *page, status, reason = done.stdout.decode().split("\n")
    return f"{status} {reason or page[0]}"


def make_tls_context(protocol):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols([protocol])
    return context


@contextlib.contextmanager
def request(proxy, path, has_tls=False, **headers):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", proxy.values["tls" if has_tls else "http"], DEADLINE_S)) as connection:
        connection.connect()
        if has_tls:
            connection.sock = make_tls_context("http/1.1").wrap_socket(connection.sock, server_hostname=HOST)
        connection.request("GET", path, headers={"Host": HOST, **headers})
        yield connection.getresponse()


def read_parts(response, numbers):
    for number in numbers:
        assert response.read(MIB).count(number % 256) == MIB, f"MiB {number} is wrong"


@pytest.mark.parametrize("version", ["--http1.1", "--http2"])
@pytest.mark.parametrize("source", [("--data-binary", "@-"), ("-T", "-")], ids=["declared", "chunked"])
def test_an_upload_leaves_the_reserve(proxy, version, source):
    fitting = (DISK_MIB - RESERVE_MIB - 1) * MIB
    assert upload(proxy, fitting + 3 * MIB, version, *source) == "413 disk_full"
    until("the disk is empty", lambda: count_free_mib(proxy) == DISK_MIB)
    assert upload(proxy, fitting, version, *source) == f"200 {fitting}"


def test_a_declared_length_is_refused_immediately_and_is_no_error(proxy):
    first_byte = "x" if nginx_version() < (1, 19, 5) else ""  # these versions let a module refuse no body before its first byte
    with proxy.send(f"PUT / HTTP/1.1\r\nHost: {HOST}\r\nContent-Length: {1 << 40}\r\n\r\n{first_byte}", source="127.0.0.1") as connection:
        assert connection.recv(100).startswith(b"HTTP/1.1 413")
    assert upload(proxy, 5) == "200 5"
    assert 'hivemind_nginx_service_errors_total{service="files"} 0\n' in proxy.get("hivemind.localhost", Accept="text/plain")


def test_a_nearly_full_disk_refuses_only_large_files(proxy):
    with resize_disk(proxy, DISK_MIB, free_mib=2):
        assert upload(proxy, MIB) == f"200 {MIB}"
        assert upload(proxy, MIB + 1) == "413 disk_full"
        for path in "/unbuffered", "/in-memory":
            assert upload(proxy, 3 * MIB, path=path) == f"200 {3 * MIB}"


def test_a_tight_disk_still_buffers(proxy):
    """A quarter of this disk would be a larger reserve than 64 MiB."""
    path = "/download/length/12"
    with resize_disk(proxy, 320, free_mib=78):
        assert upload(proxy, 5 * MIB) == f"200 {5 * MIB}"
        with request(proxy, path) as response:
            until("the application is free", lambda: Application.sent.get(path) == 12)
            read_parts(response, range(12))


@pytest.mark.parametrize("path, count", [("/download/length/22", 22), ("/download/chunked/11", 11), ("/limited/download/length/15", 15)])
def test_a_download_that_fits_frees_the_application(proxy, path, count):
    with request(proxy, path) as response:
        until("the application is free", lambda: Application.sent.get(path) == count)
        read_parts(response, range(count))


@pytest.mark.parametrize("path, room_mib", [("/download/length/48", DISK_MIB - RESERVE_MIB), ("/download/chunked/48", DISK_MIB - RESERVE_MIB),
                                            ("/limited/download/length/48", 16), ("/limited/download/chunked/48", 16)])
def test_the_application_makes_progress_whenever_the_client_does(proxy, path, room_mib):
    """A full file would stop the application until the client has the whole file."""
    with request(proxy, path) as response:
        until("the application leads", lambda: Application.sent.get(path, 0) >= room_mib // 2 - 1)
        for first in range(0, 48, 4):
            wanted = min(Application.sent.get(path, 0) + 1 / STEPS, 48)
            read_parts(response, range(first, first + 4))
            until(f"the application has sent {wanted} MiB", lambda wanted=wanted: Application.sent.get(path, 0) >= wanted)
            assert count_free_mib(proxy) >= DISK_MIB - room_mib - 1


@pytest.mark.full
def test_an_export_without_a_length_can_lead_by_more_than_half_of_the_default_limit(proxy):
    path = "/download/chunked/700"
    with resize_disk(proxy, 4096, free_mib=4095), request(proxy, path) as response:
        until("the application is free", lambda: Application.sent.get(path) == 700, 120)
        read_parts(response, range(700))


def test_tls_holds_no_chunk_back(proxy):
    with request(proxy, "/lines", has_tls=True) as response:
        assert response.read(6) == b"first\n"


def test_gzip_holds_no_chunk_back(proxy):
    with request(proxy, "/lines", **{"Accept-Encoding": "gzip"}) as response:
        decompressor, text = zlib.decompressobj(wbits=31), b""
        while text != b"first\n":
            text += decompressor.decompress(response.read(1))


def test_a_page_that_is_sent_at_once_keeps_its_compression(proxy):
    with request(proxy, "/page", **{"Accept-Encoding": "gzip"}) as response:
        body = response.read()
    assert gzip.decompress(body) == PAGE
    assert len(body) <= 1.1 * len(gzip.compress(PAGE, 1))


def test_an_event_stream_opens_before_its_first_event(proxy):
    plain = socket.create_connection(("127.0.0.1", proxy.values["tls"]), DEADLINE_S)
    with make_tls_context("h2").wrap_socket(plain, server_hostname=HOST) as connection, connection.makefile("rb") as frames:
        fields = [(":method", "GET"), (":scheme", "https"), (":path", "/events"), (":authority", HOST)]
        connection.sendall(HTTP2_PREFACE + encode_frame(SETTINGS, 0, 0) + encode_headers(1, fields, is_last=True))
        while (header := frames.read(9))[3] != HEADERS:
            frames.read(int.from_bytes(header[:3], "big"))
        assert frames.read(1) == b"\x88"  # HPACK's entry for status 200
