"""Runs the commands of the tutorials and how-to guides on minimal Debian machines with systemd. Only the
IP addresses are changed."""

import contextlib
import http.client
import http.server
import json
import pathlib
import re
import socket
import ssl
import subprocess
import tarfile
import threading
import time

import pytest

import acme
import debian
import dns_provider
import machine
import offline_index
from cluster import until
from dnsquery import A, NOERROR, lookup
from installed import install
from machine_commands import is_healthy, read, votes
from machine_nginx import fetch_by
from paths import ROOT
from recipes import PODMAN, UNPACKED, WEB, Recipe, unpack
from speed_goals import report_speed
from web_servers import Webhook

pytestmark = [
    pytest.mark.full,
    pytest.mark.plain,
    pytest.mark.machines,
    pytest.mark.downloads(function=lambda tests: fetch_all(tests)),
    pytest.mark.needs("nginx_module"),
]

PACKAGES = machine.BUILD / "packages"
STYLE_SHEET = "body { color: black }\n" * 100


def fetch_packages(*packages):
    """Into a place from where a machine, which has no network, installs them (take_packages)."""
    root, why = debian.prepare(machine.BUILD)
    if why is None:
        PACKAGES.joinpath("partial").mkdir(parents=True, exist_ok=True)
        subprocess.run(["apt-get", "-y", "--download-only", "--no-install-recommends", "-o", f"Dir={root}",
                        "-o", "Dir::Etc::parts=/etc/apt/apt.conf.d", "-o", f"Dir::Cache::archives={PACKAGES}",
                        "-o", f"Dir::State::status={root}/var/lib/dpkg/status", "-o", "Debug::NoLocking=1",
                        "install", *packages], check=True, capture_output=True)


# Packages that single recipes need.
NEEDED = {"test_quick_start_works_as_written": ("curl", "bind9-dnsutils"),
          "test_the_cluster_of_the_readme_works_as_written": ("curl", "busybox-static"),
          "test_caddy_and_traefik_guide_works_as_written": ("podman", "iptables", "docker-compose", "busybox-static", "curl", "openssl"),
          "test_https_guide_gives_every_nginx_the_certificate": ("certbot",),
          "test_certbot_uses_a_dns_provider": ("certbot", "python3-certbot-dns-cloudflare"),
          "test_the_alert_unit_resumes_after_restarts_and_reboots": ("curl", "sudo"),
          "test_ansible_sets_up_four_machines": ("ansible-core", "openssh-server", "openssh-client", "sudo"),
          "test_container_guide_forms_a_cluster": ("podman",),
          "test_nginx_container_guide_works_as_written": ("podman",),
          "test_prometheus_guide_works_as_written": ()}


def fetch_all(tests):
    if "test_prometheus_guide_works_as_written" in tests:
        unpack("prometheus")
    # One request per test: in a joint request, another test's package can satisfy a dependency such as "wget | curl".
    for packages in {NEEDED[test] for test in tests if NEEDED.get(test)}:
        fetch_packages(*packages)


def take_packages(host):
    host.run(f"rm -f {offline_index.SETTINGS_FILE}")
    for file in PACKAGES.glob("*.deb"):  # the download for another test may have incomplete files in a subdirectory
        host.put(file, f"/var/cache/apt/archives/{file.name}")
    host.write("/etc/apt/apt.conf.d/90test", 'APT::Install-Recommends "false";\n')


def has_records(reply):
    return reply is not None and reply[0] == NOERROR and len(reply[1]) > 0


def is_answered(host, name):
    return has_records(lookup((host.address, 53), name, A))


def fetch(host, site, port=80):
    connection = http.client.HTTPConnection(host.address, port, timeout=15)
    connection.request("GET", "/", headers={"Host": site})
    reply = connection.getresponse()
    return reply.status, reply.read().decode().strip()


def scraped(host):
    """The instances that its Prometheus has scraped well; None: it does not answer."""
    with contextlib.suppress(OSError, ValueError):
        connection = http.client.HTTPConnection(host.address, 9090, timeout=5)
        connection.request("GET", "/api/v1/targets?state=active")
        targets = json.loads(connection.getresponse().read())["data"]["activeTargets"]
        return {target["labels"]["instance"] for target in targets if target["health"] == "up"}
    return None


def fetch_securely(host, site, trust):
    """By HTTPS, where the certificate has to be that of the site; None: nobody listens."""
    with contextlib.suppress(ConnectionRefusedError):
        with socket.create_connection((host.address, 443), 5) as plain, \
                trust.wrap_socket(plain, server_hostname=site) as secure:
            secure.sendall(f"GET / HTTP/1.0\r\nHost: {site}\r\n\r\n".encode())
            head, _, body = b"".join(iter(lambda: secure.recv(4096), b"")).partition(b"\r\n\r\n")
            return int(head.split()[1]), body.decode().strip()
    return None


def test_quick_start_works_as_written():
    with Recipe("quick-start") as recipe, machine.Machine("m1", "10.9.0.1") as host:
        install(host, "nginx")
        take_packages(host)
        host.run("apt-get install -y curl bind9-dnsutils", timeout=400)
        recipe.run(host)
        assert "healthy" in recipe.run(host)
        recipe.run(host)
        until("the application listens", lambda: host.run("curl -s http://10.9.0.1:8080", check=False).returncode == 0)
        assert re.search(r"^web +m1 +10.9.0.1:8080 .* yes$", recipe.run(host), re.M)
        recipe.run(host)
        assert recipe.run(host) == "10.9.0.1\nHello from web\n"
        host.run("curl -fsS http://127.0.0.1:8610/")
        recipe.run(host)
        until("the name no longer resolves", lambda: not is_answered(host, "www.home.arpa"))


def read_password(output):
    """Returns the password and the digest that `hivemind password alice` has printed."""
    return re.search(r"only once: (\S+)", output)[1], re.search(r"alice: (pw1-\S+)", output)[1]


def test_the_cluster_of_the_readme_works_as_written():
    with Recipe("README", "A real cluster") as recipe, machine.Machine("m1", "10.9.0.1") as one, machine.Machine("m2", "10.9.0.2") as two:
        recipe.next("sh")  # test_packages.py builds and installs the packages
        for host in one, two:
            install(host, "nginx")
            take_packages(host)
        one.run("apt-get install -y curl", timeout=400)
        two.run("apt-get install -y busybox-static", timeout=400)
        two.run("mkdir -p /srv/web && echo 'web on m2' >/srv/web/index.html")
        two.run("systemd-run /bin/busybox httpd -f -p 127.0.0.1:8080 -h /srv/web")
        token = re.search(r"hivemind join (hm1-\S+)", recipe.run(one))[1]
        output = two.run(recipe.next("sh").replace("TOKEN", token), timeout=120).stdout
        assert "`hivemind help declared-sites`" in output and "site apply" not in output, output
        recipe.run(two)
        password, digest = read_password(one.run("set -e\n" + recipe.next("sh").replace("--private-ca", "--private-ca --yes")).stdout)
        one.run(recipe.next("sh").replace("DIGEST", digest))
        request = recipe.next("sh").strip()
        until("the site has HTTPS", lambda: one.run(f"{request.replace('alice', f'alice:{password}')} || true").stdout == "web on m2\n")
        for host in one, two:
            assert is_answered(host, "www.home.arpa")
            refused = request.replace("alice", "alice:wrong").replace("localhost", host.address)
            until("each nginx asks for the password", lambda: "401 Unauthorized" in one.run(f"{refused} || true").stdout)
        assert "web on m2" not in one.run(f"curl -s http://{two.address}:8080/ http://{two.address}:8081/ || true").stdout


def test_home_server_guide_works_as_written():
    with Recipe("home-server") as recipe, machine.Machine("nas", "10.9.0.1") as nas:
        install(nas, "nginx")
        nas.write("/etc/nginx/conf.d/films.conf", WEB % (8096, "films") + WEB % (2342, "photos"))
        recipe.run(nas)  # installs dnsmasq
        nas.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")  # as for all who ask it
        recipe.run(nas)
        assert fetch(nas, "films.home.arpa") == (200, "films")
        assert "10.9.0.1" in nas.run("getent hosts films.home.arpa").stdout
        assert is_answered(nas, "films.home.arpa"), "also for other devices"
        services = recipe.next("yaml")
        nas.run("cat >>/etc/hivemind/hivemind.yaml", text=services)
        recipe.run(nas)
        until("photos are served", lambda: fetch(nas, "photos.home.arpa") == (200, "photos"))
        nas.reboot()
        until("both are served again", lambda: is_answered(nas, "photos.home.arpa") and
              fetch(nas, "films.home.arpa") == (200, "films"))


@pytest.mark.timed
def test_three_node_cluster_guide_works_as_written():
    """Then work on them: a restart, one that leaves, one that died and is replaced."""
    with contextlib.ExitStack() as stack:
        recipe = stack.enter_context(Recipe("three-node-cluster"))
        one, two, three = hosts = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}"))
                                   for n in (1, 2, 3)]
        for host in hosts:
            install(host, "nginx")
            host.write("/etc/nginx/conf.d/shop.conf", WEB % (8080, host.name))
        tokens = re.findall(r"hm1-\S+", recipe.run(one))[-2:]
        join = recipe.next("sh")
        for host, token in zip((two, three), tokens, strict=True):
            host.run(f"set -e\ntoken='{token}'\n{join}", timeout=120)
        until("three vote", lambda: votes(one) == 3)
        assert recipe.run(one).count("control") >= 3
        recipe.run(two, three)
        recipe.run(one)
        for host in hosts:
            until("it routes to both", lambda host=host: {
                fetch(host, "shop.corp.internal")[1] for _ in range(8)} == {"m2", "m3"})
        served = lambda: {fetch(one, "shop.corp.internal")[1] for _ in range(8)}
        work = stack.enter_context(Recipe("drain-and-maintenance"))
        leads = lambda: sorted(re.findall(" IN A 10.9.0.(.*)", two.run("hivemind dns query shop.corp.internal").stdout))
        until("DNS leads to each nginx", lambda: leads() == ["1", "2", "3"])
        work.run(two)  # the quorum check
        work.run(two)
        until("nothing new comes", lambda: served() == {"m3"})
        until("DNS leads nobody to its nginx", lambda: leads() == ["1", "3"])
        two.reboot()
        until("it is back", lambda: is_healthy(two))
        assert served() == {"m3"} and leads() == ["1", "3"], "it is still drained"
        work.run(two)
        until("it serves again", lambda: served() == {"m2", "m3"} and leads() == ["1", "2", "3"])
        work.next("nginx")  # only for a hand-written server

        recipe.run(*hosts)
        until("nginx answers on all", lambda: one.run("hivemind services nginx-sites").stdout.count(" passing ") == 3)
        assert re.search(r"^10.9.0.100 is on m[23] \(eth0\), \d+ ms\nthe virtual hosts", recipe.run(one))
        until("DNS leads there", lambda: leads() == ["100"])
        holder, = [host for host in (two, three) if host.run(f"hivemind vip list | grep -w {host.name}", check=False).stdout]
        holder.run("hivemind vip add 10.9.0.100 --sites")  # as who does all of it on each machine
        assert "zone nowhere does not exist" in holder.run("hivemind vip add 10.9.0.100 --sites --zone nowhere", check=False).stderr
        assert holder.name in one.run("hivemind vip list").stdout and leads() == ["100"]
        recipe.next("dnsmasq")  # test_forward.py has one that forwards
        three.run("mkdir -p /mnt/backups")
        recipe.run(three)
        three.run("hivemind control backup --check /mnt/backups/hivemind-m3-*/control-[1-7].backup")
        assert "hivemind-backup" in three.run("systemctl list-timers").stdout

        one.run("hivemind vip list | grep m2 || hivemind vip move 10.9.0.100 m2")
        assert fetch_by("10.9.0.100", "shop.corp.internal")
        two.cut_power()
        start = time.monotonic()
        until("another machine has the address", lambda: fetch_by("10.9.0.100", "shop.corp.internal") == "m3")
        report_speed("virtual IP: from a power loss until another nginx answers", time.monotonic() - start, 4)
        until("it is removed", lambda: " m2 " not in one.run("hivemind members --all").stdout)
        token = re.findall(r"hm1-\S+", work.run(one))[-1]
        fresh = stack.enter_context(machine.Machine("m2", "10.9.0.4"))
        install(fresh, "nginx")
        work.run(fresh, token=token)
        until("three vote", lambda: votes(one) == 3)
        work.run(three)
        until("it has left, nginx too", lambda: "m3" not in one.run("hivemind members --all").stdout)
        assert votes(one) == 2

        # Remove only nginx from the cluster, and restore it.
        members = lambda: one.run("hivemind members --all").stdout
        assert "m2-nginx" in members()
        work.run(fresh)
        until("nginx has left", lambda: "m2-nginx" not in members())
        fresh.run("systemctl reload hivemind")
        one.run("hivemind revoke m2-nginx && hivemind allow --undo m2 nginx")
        one.run("hivemind allow m2 nginx")
        fresh.run("rm -rf /var/lib/nginx/hivemind/node && hivemind init --roles nginx")
        until("nginx is a member again", lambda: "m2-nginx" in members())


def import_web_image(host, name, port):
    """Creates an image whose web server returns the name of the image for / and for /admin/."""
    for page in "index.html", "admin/index.html":
        host.write(f"/root/{port}/www/{page}", name)
    host.write(f"/root/{port}/www/site.css", STYLE_SHEET)
    host.run(f"cp /bin/busybox /root/{port} && tar -C /root/{port} -c . | "
             f"""podman import --change 'CMD ["/busybox", "httpd", "-f", "-p", "{port}", "-h", "/www"]' - {name}""")


@pytest.mark.slow
def test_caddy_and_traefik_guide_works_as_written():
    with Recipe("migrate-from-caddy-or-traefik") as recipe, machine.Machine("m1", "10.9.0.1") as host:
        def request(path, options="", site="example.com"):
            """Returns the response with its headers."""
            return host.run(f"curl -si {options} -H 'Host: {site}' 'http://localhost{path}'").stdout

        def status_of(path, options=""):
            return int(request(path, options).split()[1])

        install(host, "nginx")
        take_packages(host)
        host.run(f"apt-get install -y {' '.join(NEEDED['test_caddy_and_traefik_guide_works_as_written'])}", timeout=600)
        for name, text in PODMAN.items():
            host.write(f"/etc/containers/{name}", text)
        host.run("systemctl start podman.socket")
        import_web_image(host, "shop:7", 80)
        import_web_image(host, "api:3", 8000)
        host.write("/srv/www/static/css/site.css", STYLE_SHEET)

        recipe.run(host)
        host.write("/root/corp/compose.yaml", recipe.next("yaml"))
        host.run("cd /root/corp && DOCKER_HOST=unix:///run/podman/podman.sock docker-compose up -d", timeout=120)
        host.run("systemd-run /bin/busybox httpd -f -p 127.0.0.1:3000 -h /root/8000/www")
        recipe.run(host)
        password, digest = read_password(recipe.run(host))
        host.write("/sites.yaml", recipe.next("yaml").replace("DIGEST", digest))
        until("all services are served", lambda: {one["service"] for one in read(host, "services") if one["served"]} >= {
            "shop", "api", "files", "tool"})
        assert host.run(f"set -e; cd /\n{recipe.next('sh')}").stdout.endswith("shop:7")

        assert request("/api/").endswith("api:3")
        assert "Location: http://example.com/cart\n" in request("/cart", site="www.example.com")
        assert "color: black" in request("/static/css/site.css")
        assert "Content-Encoding: gzip" in request("/static/css/site.css", "--compressed")
        assert request("/", site="tool.example.com").endswith("api:3")
        assert "WWW-Authenticate: Basic" in request("/admin/")
        for path in "/admin/", "/ADMIN/", "//admin/", "/%61dmin/":
            assert status_of(path) in (400, 401) and status_of(path, "-u alice:wrong") in (400, 401), path
        assert request("/admin/", f"-u alice:{password}").endswith("shop:7")
        until("the log has the site", lambda: '"site":"tool.example.com"' in host.read("/var/log/nginx/hivemind-requests.log"))

        with Recipe("customize-nginx", "Compress responses") as directives:
            host.write("/etc/nginx/hivemind.d/compression.conf", directives.next("nginx"))
        assert "Content-Encoding" not in request("/site.css", "--compressed")
        host.run("nginx -t && systemctl reload nginx")
        until("an application's style sheet is compressed", lambda: "Content-Encoding: gzip" in request("/site.css", "--compressed"))

        with Recipe("login", "Keep existing passwords") as service:
            set_password = service.next("sh")
            for chosen in "wrong", "long secret":  # the second run replaces the first password
                host.run(f"set -e\n{set_password}", text=f"{chosen}\n{chosen}\n")
            host.write("/etc/nginx/conf.d/password.conf", service.next("nginx"))
            service.run(host)
        assert fetch(host, "example.com", 8082)[0] == 403, "a client must not bypass the proxy"
        host.write("/etc/nginx/conf.d/whoami.conf", "server { listen 8083; hivemind_site_rules off; return 200 user=$http_remote_user; }")
        host.run("systemctl reload nginx && hivemind announce whoami 8083 && hivemind site apply -",
                 text="sites: [{name: me.example.com, service: whoami, allow: any, login: {service: password, path: /check-password}}]")
        until("the application receives the user name",
              lambda: request("/", "-u 'alice:long secret' -H 'Remote-User: root'", "me.example.com").endswith("user=alice"))
        host.run("hivemind withdraw password")
        assert " 502 " in request("/", "-u 'alice:long secret'", "me.example.com")
        host.run("hivemind announce password 8084 --to 127.0.0.1:3000 --wait-healthy")
        assert " 502 " in request("/", site="me.example.com"), "a wrong port admits no client"


def test_prometheus_guide_works_as_written():
    with contextlib.ExitStack() as stack:
        recipe = stack.enter_context(Recipe("monitoring", "Discover exporters with DNS"))
        one, two = hosts = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}")) for n in (1, 2)]
        for host in hosts:
            install(host, "nginx", *["systemd-resolved"] * (host is one))
            host.write("/etc/nginx/conf.d/exporter.conf", WEB % (9100, "load 1"))
        token = re.findall(r"hm1-\S+", one.run("hivemind init --zone corp.internal").stdout)[-1]
        two.run(f"hivemind join {token}")
        recipe.run(*hosts)
        one.put(UNPACKED / "prometheus" / "usr/bin/prometheus", "/usr/bin/prometheus")
        one.write("/etc/prometheus/prometheus.yml", "scrape_configs: []\n")
        one.write("/etc/systemd/system/prometheus.service",
                  "[Service]\nExecStart=/usr/bin/prometheus --config.file=/etc/prometheus/prometheus.yml "
                  "--storage.tsdb.path=/tmp/prometheus\nExecReload=/bin/sh -c 'kill -HUP $MAINPID'\n")
        one.run("systemctl daemon-reload; systemctl start prometheus")
        until("it runs", lambda: scraped(one) == set())
        one.write("/etc/prometheus/prometheus.yml",
                  "global: {scrape_interval: 1s, scrape_timeout: 1s}\n" + recipe.next("yaml"))
        recipe.run(one)
        expected = {f"m{n}.host.corp.internal:9100" for n in (1, 2)}
        until("both are scraped", lambda: scraped(one) == expected)

        with Recipe("monitoring", "Monitor nginx") as metrics:
            two.write("/etc/nginx/conf.d/metrics.conf", metrics.next("nginx").replace("10.9.0.5", one.address))
            one.write("/etc/prometheus/prometheus.yml",
                      "global: {scrape_interval: 1s, scrape_timeout: 1s}\n" + metrics.next("yaml").replace("10.9.0.21", two.address))
        two.run("systemctl reload nginx")
        one.run("systemctl reload prometheus")
        until("nginx is scraped", lambda: scraped(one) == {f"{two.address}:8611"})


def test_https_guide_gives_every_nginx_the_certificate():
    """One machine gets the certificate, and both have it; the authority may ask either."""
    with contextlib.ExitStack() as stack:
        recipe = stack.enter_context(Recipe("certbot"))
        one, two = hosts = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}")) for n in (1, 2)]
        for host in hosts:
            install(host, "nginx")
        take_packages(one)
        one.write("/etc/nginx/conf.d/web.conf", WEB % (8080, "the shop"))
        token = re.findall(r"hm1-\S+", one.run("hivemind init --zone example.org").stdout)[-1]
        authority = acme.Authority(machine.GATEWAY, one.address)
        stack.callback(authority.close)
        one.write("/root/.config/letsencrypt/cli.ini", f"server = {authority.url}/directory\nnon-interactive = true\n"
                  "agree-tos = true\nregister-unsafely-without-email = true\n")
        recipe.run(one)
        site = recipe.next("nginx")
        one.write("/etc/nginx/conf.d/shop.conf", site)
        one.run("apt-get install -y certbot", timeout=400)  # on a busy machine
        recipe.run(one)
        assert fetch(one, "shop.example.org")[0] == 301
        trust = ssl.create_default_context(cafile=authority.root)
        until("it is served", lambda: fetch_securely(one, "shop.example.org", trust) == (200, "the shop"))

        two.run(f"hivemind join {token}")
        one.write("/etc/nginx/conf.d/acme.conf", recipe.next("nginx"))
        recipe.run(one)
        service, location = recipe.next("nginx"), recipe.next("nginx")
        for host in hosts:
            host.write("/etc/nginx/conf.d/shop.conf", service + re.sub(r" +location /\.well-known.*\n", location, site))
            host.run("systemctl reload nginx")
        until("it is served there", lambda: fetch_securely(two, "shop.example.org", trust) == (200, "the shop"))
        authority.web = two.address
        one.run("certbot renew --force-renewal --no-random-sleep-on-renew")

        # A server with a file of its own, which nobody renews.
        one.write("/etc/nginx/conf.d/old.conf", "server { listen 443 ssl; server_name shop.example.org; ssl_certificate old.pem; "
                  "ssl_certificate_key old.key; }\n")
        one.run("cd /etc/nginx && openssl req -x509 -newkey rsa:2048 -nodes -keyout old.key -out old.pem -days 9 -subj /CN=shop")
        one.run("nginx -s reload")
        until("nginx shows it", lambda: "CN = shop" in one.run(
            "openssl s_client -connect 10.9.0.1:443 -servername shop.example.org </dev/null 2>&1", check=False).stdout)
        output = one.run("hivemind doctor", check=False).stdout
        assert "nginx on m1 presents a different certificate" in output and "nginx on m2" not in output, output


def fetch_certificate(host, site, trust):
    """Returns the certificate that nginx presents in DER format, or None if it is not valid for the site."""
    with contextlib.suppress(ssl.SSLError), socket.create_connection((host.address, 443), 5) as plain, \
            trust.wrap_socket(plain, server_hostname=site) as secure:
        return secure.getpeercert(binary_form=True)
    return None


@pytest.mark.needs("pebble")
def test_certbot_uses_a_dns_provider():
    """certbot runs on a control node without nginx, and the domain is not a zone of the cluster."""
    site = "shop.example.org"
    with contextlib.ExitStack() as stack:
        recipe = stack.enter_context(Recipe("certbot-dns-provider"))
        provider = stack.enter_context(dns_provider.Provider("example.org"))
        control, proxy, plain = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}")) for n in (1, 2, 3)]
        install(control)
        install(proxy, "nginx")
        install(plain)
        proxy.write("/etc/nginx/conf.d/web.conf", WEB % (8080, "the shop"))
        control.run("hivemind init --zone corp.internal")
        for host, roles in (proxy, "host,nginx"), (plain, "host"):
            host.run(f"hivemind join --role {roles} " + control.run("hivemind token create").stdout)
        control.run("sed -i '/^dns:/a\\  vhosts_allow: [corp.internal, example.org]' /etc/hivemind/hivemind.yaml; systemctl reload hivemind")
        until("the site is allowed", lambda: proxy.run(f"hivemind announce shop 8080 --vhost {site}", check=False).returncode == 0)
        take_packages(control)
        control.run(recipe.next("sh"), timeout=400)
        provider.configure_certbot(control)
        control.run("umask 077; cat >/etc/letsencrypt/cloudflare.ini", text=recipe.next("ini").replace("TOKEN", dns_provider.TOKEN))
        trust = ssl.create_default_context(cadata=provider.fetch_root())

        def await_certificate():
            """Waits until nginx presents certbot's current certificate, and returns the certificate."""
            current = ssl.PEM_cert_to_DER_cert(control.run("cat /etc/letsencrypt/live/example.org/cert.pem").stdout)
            for name in site, "example.org":
                until(f"nginx has the certificate of {name}", lambda name=name: fetch_certificate(proxy, name, trust) == current)
            assert fetch_securely(proxy, site, trust) == (200, "the shop") and not provider.records
            return current

        recipe.run(control)
        first = await_certificate()
        assert {line.split()[0] for line in recipe.run(control).splitlines()[1:]} == {"example.org", "*.example.org"}
        recipe.run(control)
        assert await_certificate() == first, "a dry run changes nothing"

        # The timer's unit renews the certificate as soon as it is due. The hook then runs in the unit's environment.
        control.run("systemctl is-enabled certbot.timer")
        control.run("echo 'force-renewal = true' >>/etc/letsencrypt/cli.ini; systemctl start certbot.service", timeout=120)
        assert await_certificate() != first

        # The prerequisites exclude a node that has only the host role.
        plain.write("/root/site.pem", control.run("cd /etc/letsencrypt/live/example.org; cat fullchain.pem privkey.pem").stdout)
        done = plain.run("hivemind https add /root/site.pem", check=False)
        assert done.returncode == 1 and "not allowed" in done.stderr, done


def test_the_alert_unit_resumes_after_restarts_and_reboots():
    """The unit runs on a node that has only the host role, and resumes after a restart of the node and after a reboot."""
    with contextlib.ExitStack() as stack:
        recipe = stack.enter_context(Recipe("alerts"))
        webhook = stack.enter_context(http.server.HTTPServer((machine.GATEWAY, 0), Webhook))
        webhook.received = []
        threading.Thread(target=webhook.serve_forever, daemon=True).start()
        stack.callback(webhook.shutdown)
        control, sender = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}")) for n in (1, 2)]
        install(control)
        take_packages(sender)
        install(sender, "curl", "sudo")
        control.run("hivemind init")
        sender.run("hivemind join --role host " + control.run("hivemind token create").stdout)
        sender.write("/usr/local/bin/hivemind-alert",
                     recipe.next("sh").replace("https://hooks.example.org", f"http://{machine.GATEWAY}:{webhook.server_port}"))
        sender.run("chmod +x /usr/local/bin/hivemind-alert")
        sender.write("/etc/systemd/system/hivemind-alerts.service", recipe.next("ini"))
        recipe.run(sender)
        steps = list(zip(recipe.next("sh").splitlines(), recipe.next("json").splitlines(), strict=True))

        def check_alerts(host):
            for command, line in steps:
                example = json.loads(line.replace("h1", host.name))
                webhook.received.clear()
                host.run(command)
                until(f"the webhook receives {example['kind']}", lambda: webhook.received)
                assert [{**event, "time": example["time"]} for event in webhook.received] == [example], webhook.received

        check_alerts(sender)
        sender.run("systemctl restart hivemind")
        check_alerts(control)
        sender.reboot()
        check_alerts(control)


@pytest.mark.slow
def test_ansible_sets_up_four_machines():
    """The first machine manages all four. The fourth machine is not a control node."""
    with contextlib.ExitStack() as stack:
        recipe = stack.enter_context(Recipe("ansible"))
        hosts = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}")) for n in (1, 2, 3, 4)]
        one = hosts[0]
        one.run("mkdir -p /root/.ssh /root/ansible/host_vars")
        for host in hosts:
            install(host, "nginx")
            host.write("/etc/nginx/conf.d/web.conf", WEB % (8080, "the shop"))
            take_packages(host)
            host.run("systemd-sysusers; apt-get install -y python3 openssh-server sudo; systemctl reload nginx",
                     timeout=400)
        one.run("apt-get install -y ansible-core openssh-client", timeout=400)
        one.run("ssh-keygen -q -N '' -f /root/.ssh/id_ed25519 -t ed25519; "
                "echo 'StrictHostKeyChecking no' >/root/.ssh/config")
        for host in hosts:
            host.write("/root/.ssh/authorized_keys", one.read("/root/.ssh/id_ed25519.pub"))
        script = recipe.next("sh")
        one.run(f"cd /root/ansible; {script}")
        one.write("/root/ansible/ansible.cfg", "[connection]\npipelining = true\n")  # saves time
        one.write("/root/ansible/inventory", recipe.next("ini") + "web-4 ansible_host=10.9.0.4\n")
        one.write("/root/ansible/hivemind.yml", recipe.next("yaml"))
        one.write("/root/ansible/host_vars/web-2.yml", recipe.next("yaml"))
        script = recipe.next("sh")
        output = one.run(f"cd /root/ansible; {script}", timeout=400).stdout
        assert "failed=0" in output, output
        for host in hosts:
            until("it is a member", lambda host=host: is_healthy(host))
            until("it answers for the shop", lambda host=host: is_answered(host, "shop.corp.internal"))
        until("three vote", lambda: votes(one) == 3)
        assert "changed=0" in one.run(f"cd /root/ansible; {script}", timeout=400).stdout, "a second run changes nothing"
        one.run("hivemind allow web-4 http")
        one.run("sed -i 's/dns, host]/dns, host, http]/' /root/ansible/hivemind.yml")
        assert "failed=0" in one.run(f"cd /root/ansible; {script}", timeout=400).stdout, "a change that needs a restart"
        until("all have the role", lambda: "http        web-1 web-2 web-3 web-4" in one.run("hivemind role list", check=False).stdout)
        check_ansible_rotation(recipe, hosts, script)


def check_ansible_rotation(recipe, hosts, deployment):
    """The first run fails on the second machine in round `use`, and the second run completes the rotation."""
    one, two, three, four = hosts
    one.write("/root/ansible/rotate-keys.yml", recipe.next("yaml"))
    rotation = f"cd /root/ansible; {recipe.next('sh').strip()} --diff"
    old_key, old_root = one.read("/root/ansible/keys/cluster.key"), one.read("/root/ansible/keys/root.key")
    one.run("hivemind token create")
    assert one.run(f"{rotation} --limit web-1", check=False, timeout=400).returncode != 0

    two.run("mkdir /etc/hivemind/.root.key.new")  # prevents the replacement of the root key
    interrupted = one.run(rotation, check=False, timeout=600)
    new_key, new_root = one.read("/root/ansible/new-keys/cluster.key"), one.read("/root/ansible/new-keys/root.key")
    assert interrupted.returncode != 0 and "cannot write /etc/hivemind/root.key" in interrupted.stdout, interrupted
    assert [host.read("/etc/hivemind/cluster.key") for host in hosts] == [new_key + old_key] + [old_key + new_key] * 3
    assert four.run("ls /root/new-keys").stdout.split() == ["cluster.key"]

    two.run("rmdir /etc/hivemind/.root.key.new")
    output = interrupted.stdout + one.run(rotation, timeout=600).stdout
    assert new_key[:32] not in output and new_root[5:37] not in output
    assert {token["state"] for token in json.loads(one.run("hivemind token list --format json").stdout)} == {"revoked"}
    assert one.run("cat /root/ansible/keys-until-*/root.key /root/ansible/keys/root.key").stdout == old_root + new_root
    assert "failed=0" in one.run(f"cd /root/ansible; {deployment}", timeout=400).stdout
    for host in hosts:
        assert host.read("/etc/hivemind/cluster.key") == new_key and host.run("test -e /root/new-keys", check=False).returncode == 1
        until("the node is healthy", lambda host=host: is_healthy(host))
        until("the node answers for the shop", lambda host=host: is_answered(host, "shop.corp.internal"))
    assert three.read("/etc/hivemind/root.key") == new_root


def pack_programs(path):
    """As `./build.sh tarball` does, without what a container does not need."""
    with tarfile.open(path, "w:gz") as archive:
        for program in ("modules/program/static/hivemind-static", "core/programs/lite/hivemind-lite"):
            name = pathlib.Path(program).name.removesuffix("-static")
            archive.add(machine.BUILD / program, f"hivemind-0.7.0-linux-x86_64/bin/{name}")


@pytest.mark.slow
def test_container_guide_forms_a_cluster():
    """A cluster of two containers, with a third machine that has no node."""
    with contextlib.ExitStack() as stack:
        recipe = stack.enter_context(Recipe("run-in-a-container"))
        hosts = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}")) for n in (1, 2, 3)]
        one, two, three = hosts
        containerfile = (ROOT / "Containerfile").read_text()
        build, join, unit, start = [recipe.next(language) for language in ("sh", "sh", "ini", "sh")]
        for host in hosts:
            take_packages(host)
            host.run("apt-get install -y podman", timeout=400)
            for name, text in PODMAN.items():
                host.write(f"/etc/containers/{name}", text)
            host.write("/root/image/Containerfile", containerfile)
            pack_programs(host.root / "root/image/hivemind-0.7.0-linux-x86_64.tar.gz")
            host.run(f"set -e; cd /root/image\n{build}")
            host.write("/etc/systemd/system/hivemind.service", unit)
        one.run("set -e\n" + join.replace('join "$token"', "init --zone home.arpa"))
        one.run(f"set -e\n{start}")
        token = one.run("podman exec hivemind hivemind token create").stdout.strip()
        two.run(f"set -e\ntoken={token}\n{join}{start}")

        recipe.run(two)
        until("the shop is answered", lambda: is_answered(one, "shop.home.arpa"))
        three.run("umask 077; mkdir /etc/hivemind; cat >/etc/hivemind/cluster.key",
                  text=one.read("/etc/hivemind/cluster.key"))
        recipe.run(three)
        command = until("the lite client prints the command", lambda: re.search(
            r"hivemind allow films-1 lite [\w:]+", three.run("podman logs announce-films 2>&1").stdout))[0]
        one.run(f"podman exec hivemind {command}")
        until("films are answered", lambda: is_answered(two, "films.home.arpa"))
        three.run("podman stop announce-films")
        until("films are withdrawn", lambda: not is_answered(two, "films.home.arpa"))

        two.run("systemctl reload hivemind")
        until("it has read its file", lambda: "configuration read" in two.journal("hivemind"))
        recipe.run(two)
        assert is_answered(one, "shop.home.arpa")
        until("it is back", lambda: is_answered(two, "shop.home.arpa"))
        two.reboot()
        until("it is back", lambda: is_answered(two, "shop.home.arpa"))
        events = one.run("podman exec hivemind hivemind events").stdout
        assert events.count("member_joined") == 2 and not re.search("member_(failed|stopped)", events), events
        recipe.run(two)
        until("it has ended", lambda: two.run("systemctl is-active hivemind", check=False).stdout == "inactive\n")
        assert " m2 " not in one.run("podman exec hivemind hivemind members --all").stdout


@pytest.mark.slow
def test_nginx_container_guide_works_as_written():
    """The image begins with this machine's Debian, since no registry can be reached."""
    package = next((machine.BUILD / "deb").glob("libnginx-mod-http-hivemind_*.deb"), None)
    assert package, "`./build.sh deb` makes the module's package"
    with contextlib.ExitStack() as stack:
        recipe = stack.enter_context(Recipe("nginx-in-a-container"))
        for command in "docker build", "docker compose up":  # these blocks need the official image from a registry
            assert command in recipe.next("console")
        one = stack.enter_context(machine.Machine("m1", "10.9.0.1"))
        two = stack.enter_context(machine.Machine("m2", "10.9.0.2"))
        install(one, "nginx")
        one.write("/etc/nginx/conf.d/shop.conf", WEB % (8080, "shop"))
        take_packages(two)
        install(two, "podman")
        token = re.findall(r"hm1-\S+", one.run("hivemind init --zone home.arpa").stdout)[-1]
        two.run(f"hivemind join {token}")
        for name, text in PODMAN.items():
            two.write(f"/etc/containers/{name}", text)
        two.run("mkdir /root/image; tar -C / -c --one-file-system --exclude=./var/lib/containers . | "
                "podman import - docker.io/library/debian:12", timeout=200)
        two.put(package, f"/root/image/{package.name}")
        two.write("/root/image/Containerfile", recipe.next("dockerfile").replace("apt-get update && ", ""))
        two.write("/root/image/node.conf", recipe.next("nginx"))
        two.write("/root/image/sites.conf", recipe.next("nginx"))
        two.run(f"export BUILDAH_ISOLATION=chroot; set -e; cd /root/image\n{recipe.next('sh')}", timeout=300)
        recipe.run(two)
        one.run("hivemind announce shop 8080 --vhost shop.home.arpa")
        until("it routes", lambda: fetch(two, "shop.home.arpa") == (200, "shop"))
        recipe.run(two)


@pytest.mark.exclusive  # on a busy machine, a restart outlasts the timeout of a query
def test_cluster_key_rotation_causes_no_outage():
    """DNS and nginx answer all the while, nobody is taken for dead, and the old key is worth nothing."""
    with contextlib.ExitStack() as stack:
        recipe = stack.enter_context(Recipe("rotate-cluster-key"))
        one, two, three = hosts = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}"))
                                   for n in (1, 2, 3)]
        for host in hosts:
            install(host, "nginx")
            host.write("/etc/nginx/conf.d/shop.conf", WEB % (8080, "shop"))
        one.run("hivemind init")
        for host in two, three:
            host.run("hivemind join " + one.run("hivemind token create").stdout)
        until("three vote", lambda: votes(one) == 3)
        one.run("hivemind announce shop 8080 --vhost shop.home.arpa")
        old = one.read("/etc/hivemind/cluster.key")
        three.run("hivemind token create --expires 168h")
        recipe.run(one)
        for host in two, three:
            host.run("mkdir -m 700 /root/new-keys")
            for path in "/root/new-keys/cluster.key", "/root/new-keys/root.key":
                host.write(path, one.read(path))
            host.run("chmod 600 /root/new-keys/*")
        three.put(machine.BUILD / "core/programs/lite/hivemind-lite", "/usr/bin/hivemind-lite")
        three.write("/etc/systemd/system/hivemind-lite.service",
                    "[Service]\nExecStart=/usr/bin/hivemind-lite --join 10.9.0.1 --name device --service video:8080\n")
        one.run("hivemind allow --all lite")
        three.run("systemctl daemon-reload; systemctl start hivemind-lite")
        until("the lite client is registered", lambda: is_answered(one, "device.host.home.arpa"))
        list_owners = "stat -c '%U %G %a' /etc/hivemind/cluster.key /var/lib/hivemind/*/root.key"
        owners = one.run(list_owners).stdout
        failed = []
        done = threading.Event()

        def watch():
            while not done.is_set():
                for host in hosts:
                    reply = lookup((host.address, 53), "shop.home.arpa", A)
                    if not has_records(reply):
                        failed.append(f"{time.strftime('%T')} {host.name}: DNS returns {reply}")
                    with contextlib.suppress(OSError):
                        if fetch(host, "shop.home.arpa") != (200, "shop"):
                            failed.append(f"{host.name}: nginx")
        thread = threading.Thread(target=watch)
        thread.start()
        for _ in range(3):
            script = recipe.next("sh")
            for host in hosts:
                output = host.run(script, timeout=180).stdout
                assert f"node {host.name} is healthy" in output and "nginx is healthy" in output, output
                assert ("restarting hivemind-lite" in output) == (host is three), output
                assert not re.search("restarting|reloading", host.run(script).stdout), "a repeated round restarts nothing"
        done.set()
        thread.join()
        assert not failed, "\n".join([*failed, one.run("hivemind events").stdout])
        assert one.run(list_owners).stdout == owners
        until("the lite client uses the new key", lambda: is_answered(one, "device.host.home.arpa"))
        recipe.run(one)
        tokens = one.run("hivemind token list").stdout
        assert {line.split()[1] for line in tokens.splitlines()[1:]} == {"revoked"}, tokens
        events = one.run("hivemind events").stdout
        assert not re.search("member_(failed|stopped)", events), events
        for host in hosts:
            assert host.read("/etc/hivemind/cluster.key") == one.read("/etc/hivemind/cluster.key") != old
        three.write("/etc/hivemind/cluster.key", old)
        three.run("systemctl restart --no-block hivemind")
        until("it is out", lambda: " m3 " not in one.run("hivemind members --all").stdout)
