"""Tests site certificates (`hivemind https`) on two nginx instances, in the cluster of nginx_cluster.py."""

import atexit
import json
import os
import pathlib
import signal
import ssl
import subprocess
import sys

import requirements
from cluster import corrupt_byte
from nginx import CONFIG, Nginx, expect, free_ports, node_pid, until

SERVERS = """
    log_format keys "$hivemind_certificate$hivemind_certificate_key";
    server {
        listen 127.0.0.1:%(https)d ssl;
        server_name hivemind.sites;
        access_log %(dir)s/keys.log keys;
        ssl_certificate $hivemind_certificate;
        ssl_certificate_key $hivemind_certificate_key;
        location / { proxy_set_header Host $host; proxy_pass http://sites; }
        location /ssi { ssi on; default_type text/html; root %(dir)s; }
    }
"""

# Kills workers, as their user may, and tries to open the memory of the next ones as soon as they have that user.
INTRUDER = """
import contextlib, os, pwd, signal, sys, time
user = pwd.getpwnam("daemon")
os.setgroups([])
os.setgid(user.pw_gid)
os.setuid(user.pw_uid)
def workers():
    return open(f"/proc/{sys.argv[1]}/task/{sys.argv[1]}/children").read().split()
for victim in sys.argv[2:]:
    old, end = workers(), time.monotonic() + 0.2
    with contextlib.suppress(ProcessLookupError):
        os.kill(int(victim), signal.SIGKILL)
    while time.monotonic() < end:
        for pid in set(workers()) - set(old):
            try:
                open(f"/proc/{pid}/mem").close()
                sys.exit(f"opened the memory of {pid}")
            except OSError:
                pass
"""


class Authority:
    """Makes certificates with openssl, each with its key in one file."""

    def __init__(self, directory, name="Test authority"):
        self.dir = directory
        self.dir.mkdir()
        self.run("req", "-x509", *self.key("root"), "-out", "root.pem", "-subj", f"/O={name}/CN=root", "-days", "9")

    def run(self, *arguments):
        subprocess.run(["openssl", *arguments], cwd=self.dir, check=True, capture_output=True)

    @staticmethod
    def key(name):
        return "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", f"{name}.key"

    def make(self, file, *sites, days="90", extension=""):
        """Writes FILE.pem, and returns its path."""
        (self.dir / "names").write_text("subjectAltName=" + ",".join(f"DNS:{site}" for site in sites) + f"\n{extension}\n")
        self.run("req", *self.key(file), "-out", "request", "-subj", "/CN=site")
        self.run("x509", "-req", "-in", "request", "-CA", "root.pem", "-CAkey", "root.key", "-CAcreateserial",
                 "-days", days, "-extfile", "names", "-out", f"{file}.crt")
        path = self.dir / f"{file}.pem"
        path.write_text((self.dir / f"{file}.crt").read_text() + (self.dir / f"{file}.key").read_text())
        return path

    def append_chain(self, file, digest="sha256", damage=lambda lines: lines):
        """Returns the path of a copy of FILE.pem with a further CA certificate, whose lines `damage` can change."""
        self.run("req", "-x509", *self.key("middle"), "-CA", "root.pem", "-CAkey", "root.key", f"-{digest}", "-subj", "/CN=middle",
                 "-out", "middle.crt")
        path = self.dir / "chain.pem"
        path.write_text((self.dir / f"{file}.pem").read_text() + "".join(damage((self.dir / "middle.crt").read_text().splitlines(True))))
        return path

    def postdate(self, file, start, end="20991231000000Z"):
        """Signs FILE.pem again, so that it is valid from `start` until `end`; returns the path of the new one."""
        (self.dir / "index").write_text("")
        (self.dir / "ca.conf").write_text("[own]\ndatabase=index\nserial=root.srl\nnew_certs_dir=.\npolicy=any\ncopy_extensions=copy\n[any]\ncommonName=supplied\n")
        self.run("x509", "-x509toreq", "-in", f"{file}.crt", "-key", f"{file}.key", "-copy_extensions", "copy", "-out", "request")
        self.run("ca", "-batch", "-notext", "-config", "ca.conf", "-name", "own", "-cert", "root.pem", "-keyfile", "root.key", "-md", "sha256",
                 "-startdate", start, "-enddate", end, "-in", "request", "-out", "later.pem")
        path = self.dir / "later.pem"
        path.write_text(path.read_text() + (self.dir / f"{file}.key").read_text())
        return path


def visit(nginx, site, path="/", *options):
    """The page of a site as curl gets it, which believes the authority alone; None: it does not."""
    port = nginx.values["https"]
    done = subprocess.run(["curl", "-sS", "--max-time", "9", "--cacert", nginx.authority.dir / "root.pem", "--noproxy", "*",
                           "--resolve", f"{site}:{port}:127.0.0.1", *options, f"https://{site}:{port}{path}"],
                          capture_output=True, text=True, check=False)
    return done.stdout if done.returncode == 0 else None


def reload(nginx):
    old = node_pid(nginx)
    os.kill(nginx.masters[-1], signal.SIGHUP)
    until("the next node", lambda: node_pid(nginx) not in (None, old))


def certificates_path(nginx):
    return pathlib.Path(nginx.values["state"], "certificates")


def check_certificates(hivemind, nginx, cluster, ports):
    """One command, and every nginx has the certificate at once; no other program gets its key."""
    authority = nginx.authority = Authority(nginx.dir / "authority")
    (nginx.dir / "second").mkdir()
    other = Nginx(nginx.dir / "second")
    other.authority = authority
    atexit.register(other.stop)  # also when the test fails
    both = nginx, other

    def run_cli(*words, node=nginx):
        done = subprocess.run([hivemind, "https", *words, "--socket", node.dir / "node.sock"], capture_output=True,
                              text=True, check=False)
        return done.returncode, done.stdout + done.stderr

    def https(*words, code=0, node=nginx):
        got, response = run_cli(*words, node=node)
        expect(got, code, response)
        return response

    def pages(site):
        return [visit(one, site) for one in both]

    text = (nginx.dir / "conf").read_text()
    cluster.publish(f"web {ports[0]} shop.example wiki {ports[1]} a.wiki.example")
    other.values["join"] = nginx.values["join"]
    for one, name in zip(both, ("test-nginx", "second-nginx")):
        one.values["https"], = free_ports(1)
        config = CONFIG.replace("test-nginx", name).replace("worker_connections 512", "worker_connections 50000")  # a start takes time
        one.write("user daemon;\n" + config.rstrip()[:-1] + SERVERS + "}\n")
    other.start()
    reload(nginx)
    until("both serve", lambda: [one.get("/", "shop.example")[0] for one in both] == [200, 200])

    until("strangers get a certificate that nobody trusts", lambda: [visit(one, "shop.example", "/", "-k") for one in both] ==
          [str(ports[0])] * 2)
    expect(pages("shop.example"), [None] * 2)
    until("it is a member", lambda: run_cli("list") == (0, "SITE  ISSUER  UNTIL  STATE\n"))

    # What cannot be right is refused, and says why.
    shop, wiki = authority.make("shop", "Shop.example", "www.shop.example"), authority.make("wiki", "*.wiki.example")
    until("both can read keys", lambda: all("no certificate found:" in run_cli("add", authority.dir / "shop.key", node=one)[1]
                                            for one in both))
    assert "expired on 20" in https("add", authority.make("old", "shop.example", days="-1"), code=2)
    assert "is not valid before 2090-01-01" in https("add", authority.postdate("shop", "20900101000000Z"), code=2)
    assert "OpenSSL refuses to serve" in https("add", authority.append_chain("shop", digest="sha1"), code=2)
    for damage in (lambda lines: lines[:4] + lines[5:]), (lambda lines: lines[1:]), (lambda lines: lines[:-1]):
        assert "the chain is damaged" in https("add", authority.append_chain("shop", damage=damage), code=2)
    forged = ssl.DER_cert_to_PEM_cert(corrupt_byte(ssl.PEM_cert_to_DER_cert((authority.dir / "shop.crt").read_text()), -1))
    (authority.dir / "forged.pem").write_text(forged + (authority.dir / "root.pem").read_text())
    assert "the chain is damaged" in https("add", authority.dir / "forged.pem", authority.dir / "shop.key", code=2)
    assert "does not match" in https("add", authority.dir / "shop.crt", authority.dir / "wiki.key", code=2)
    assert "no unencrypted private key" in https("add", authority.dir / "shop.crt", code=2)
    assert "no DNS names" in https("add", authority.dir / "root.pem", authority.dir / "root.key", code=2)
    assert "cannot read /nonexistent" in https("add", "/nonexistent", code=1)
    assert "no certificate found for this site" in https("remove", "shop.example", code=3)
    alone = authority.make("alone", "shop.example", extension="authorityInfoAccess=caIssuers;URI:http://ca.example/issuer")
    assert "fullchain.pem" in https("add", alone), "certbot's cert.pem lacks the certificate that browsers need"

    assert "was valid longer" in https("add", authority.make("stale", "shop.example", days="1"))

    response = https("add", shop, node=other)
    assert response.startswith("added a certificate valid until 20") and "for shop.example, www.shop.example, committed" in response, response
    response = [line.split(maxsplit=4) for line in https("list").splitlines()[1:]]
    expect([(line[0], line[4]) for line in response],
           [("shop.example", "served"), ("www.shop.example", "unused: no service has this virtual host")])
    until("both have it", lambda: pages("shop.example") == [str(ports[0])] * 2)
    displayed = subprocess.run(["openssl", "s_client", "-connect", f"127.0.0.1:{nginx.values['https']}", "-servername", "shop.example."],
                               stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False).stdout
    assert "subject=CN = site" in displayed, "some clients send the last dot of https://shop.example./"
    https("add", wiki)
    until("a wildcard", lambda: pages("a.wiki.example") == [str(ports[1])] * 2)
    expect(pages("shop.example"), [str(ports[0])] * 2)
    expect([site["site"] for site in json.loads(https("list", "--format", "json"))],
           ["*.wiki.example", "shop.example", "www.shop.example"])
    assert shop.read_text() in https("export", "shop.example")
    together = [subprocess.Popen([hivemind, "https", "add", shop, "--socket", nginx.dir / "node.sock"]) for _ in range(4)]
    expect([one.wait() for one in together], [0] * 4, "they wait for each other")

    # The key is in no variable, log or file that others can read.
    (nginx.dir / "ssi").write_text('(<!--# echo var="hivemind_certificate_key" -->)')
    expect(visit(nginx, "shop.example", "/ssi"), "()")
    expect((nginx.dir / "keys.log").read_text().strip("\n-"), "")
    secret = (authority.dir / "shop.key").read_text().splitlines()[1].encode()
    assert secret not in (nginx.dir / "error.log").read_bytes() + (cluster.file.read_bytes())
    for one in both:
        until("the next start has it", lambda one=one: secret in certificates_path(one).read_bytes())
        expect(certificates_path(one).stat().st_mode & 0o777, 0o600)
    if not requirements.unavailable_reason("ptrace"):
        for pid in nginx.processes("worker process"):
            expect(pathlib.Path(f"/proc/{pid}/mem").stat().st_uid, 0, "its memory is hidden from others of its user")
    if not requirements.unavailable_reason("mounts"):  # CAP_SYS_ADMIN
        workers = map(str, nginx.processes("worker process"))
        subprocess.run([sys.executable, "-c", INTRUDER, str(nginx.masters[-1]), *workers], check=True)

    # A renewed one, a reload, and a start without the cluster.
    https("add", authority.make("shop", "shop.example"))
    serial = subprocess.run(["openssl", "x509", "-in", authority.dir / "shop.crt", "-noout", "-serial"], check=True,
                            capture_output=True, text=True).stdout.strip().split("=")[1].lower()
    until("both have the new one", lambda: all(serial in (visit(one, "shop.example", "/", "-w", "%{certs}") or "").replace(":", "").lower()
                                               for one in both))
    for _ in range(3):
        reload(nginx)
        response = until("it answers", lambda: (got := run_cli("list"))[0] == 0 and got[1])
        assert "shop.example" in response and "not readable" not in response, f"told before it knew: {response}"
    expect(pages("shop.example"), [str(ports[0])] * 2)
    https("remove", "shop.example")
    until("it is removed", lambda: pages("shop.example") == [None] * 2)
    expect(pages("a.wiki.example"), [str(ports[1])] * 2)
    https("remove", "WWW.shop.example")
    until("its key, too", lambda: secret not in certificates_path(other).read_bytes())
    other.stop()
    other.values["join"] = "127.0.0.1:1"
    other.write("user daemon;\n" + CONFIG.replace("test-nginx", "second-nginx").rstrip()[:-1] + SERVERS + "}\n")
    other.start()
    expect(visit(other, "a.wiki.example"), str(ports[1]), "the last ones, before it has heard of the cluster")
    other.stop()
    command = [hivemind, "status", "--socket", nginx.dir / "node.sock"]
    until("the other one is gone", lambda: "only this machine has the secret of role nginx" in subprocess.run(
        command, capture_output=True, text=True, check=False).stdout, 60)
    expect(subprocess.run([hivemind, "leave", *command[2:]], capture_output=True, check=False).returncode, 1)
    (nginx.dir / "conf").write_text(text)
    reload(nginx)
