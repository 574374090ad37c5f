"""`hivemind init` adds Hivemind to a running nginx that does not have Debian's layout, and its sites do not change."""

import re
import urllib.error
import urllib.request

import pytest

import machine
from cluster import until
from installed import install
from paths import ROOT

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.machines, pytest.mark.needs("nginx_module")]

ADDRESS = "10.9.0.1"
NGINX_CONF = "/etc/nginx/nginx.conf"
MODULE = "/usr/lib/nginx/modules/ngx_hivemind.so"
# The layout of the packages from nginx.org, with the sites below, and a file that remains from Debian's package.
NGINX_ORG_FILES = {
    NGINX_CONF: "user nginx;\npid /run/nginx.pid;\nerror_log /var/log/nginx/error.log;\n\nevents { }\n"
                "http {\n    include /etc/nginx/conf.d/*.conf;\n}\n",
    "/etc/nginx/modules-enabled/50-mod-old.conf": "load_module modules/missing.so;\n",
    "/etc/nginx/conf.d/shop.conf": "server { listen 80; server_name shop.example; return 200 shop; }\n",
    "/etc/nginx/conf.d/wiki.conf": "server { listen 80; server_name wiki.example; return 200 wiki; }\n",
}


def fetch(host):
    try:
        with urllib.request.urlopen(urllib.request.Request(f"http://{ADDRESS}/", headers={"Host": host}), timeout=30) as response:
            return response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code


def check_sites():
    """The first site is the default server."""
    assert [fetch(host) for host in ("shop.example", "wiki.example", "unknown.example")] == ["shop", "wiki", "shop"]


def start_nginx_org(host, files):
    install(host, "nginx")
    host.run("systemctl stop nginx; rm -r /etc/nginx/*; useradd --system nginx")
    for path, text in {**NGINX_ORG_FILES, **files}.items():
        host.write(path, text)
    host.run("systemctl start nginx")


def run_failing_init(host, timeout=120):
    """Returns the error output, after checking that no generated file of nginx remains."""
    done = host.run("hivemind init", check=False, timeout=timeout)
    assert done.returncode == 1, done
    assert not [path for path in (host.root / "etc/nginx").rglob("*hivemind*") if path.is_file()], done.stderr
    check_sites()
    return done.stderr


def insert_line(host, number, line):
    host.run(f"sed -i '{number}i {line}' {NGINX_CONF}")


def test_init_configures_the_nginx_org_package():
    with machine.Machine("one", ADDRESS) as one:
        start_nginx_org(one, {"/etc/nginx/conf.d/status.conf": "server { listen 127.0.0.1:80; return 200 status; }\n"})
        master = one.run("cat /run/nginx.pid").stdout
        one.run("mkdir -p /var/lib/nginx; chown nginx /var/lib/nginx; chmod 770 /var/lib/nginx")  # as on RHEL

        output = run_failing_init(one)
        assert not list((one.root / "etc/hivemind").iterdir()), "the setup stops before its first change"
        number, line = re.search(rf"in {NGINX_CONF} directly before the `events` block \(line (\d+)\).*\n  (include .*;)\n", output).groups()
        assert number == "5" and line in one.run("hivemind init --dry-run").stderr

        original = one.read(NGINX_CONF)
        insert_line(one, 6, line)
        assert f"Move the `include` in {NGINX_CONF}:6" in run_failing_init(one)
        one.write(NGINX_CONF, original + line)
        assert f"Move the `include` in {NGINX_CONF}:9" in run_failing_init(one)
        one.write(NGINX_CONF, original)
        insert_line(one, number, line)

        one.run(f"mv {MODULE} /root; sed -E 's/(8,4,8,[01]{{20}})[01]/\\12/' /root/ngx_hivemind.so >{MODULE}")
        assert re.search(f"{MODULE} was built for another version .*`./build.sh nginx`", run_failing_init(one))
        one.run(f"mv /root/ngx_hivemind.so {MODULE}; hivemind init")

        check_sites()
        assert one.run("cat /run/nginx.pid").stdout == master, "nginx was only reloaded"
        assert fetch("web.home.arpa") == 404
        assert ":80 " not in one.run("ss -6ltn").stdout, "IPv6 clients would no longer fall back to the existing sites"
        assert one.run("stat -c %U /var/lib/nginx/hivemind").stdout == "nginx\n"
        assert "nothing to change" in one.run("hivemind init").stdout
        assert "nginx-" not in one.run("hivemind doctor", check=False).stdout.replace("nginx-sites", "")


def test_existing_nginx_settings_survive_setup_and_purge():
    """The operator's files come after hivemind.conf. They stay in effect through a setup, a purge and a second setup."""
    with machine.Machine("one", ADDRESS) as one:
        start_nginx_org(one, {
            "/etc/nginx/conf.d/shop.conf": "server { listen 80 default_server; return 200 shop; }\n",
            "/etc/nginx/conf.d/preview.conf": r"server { server_name ~^(?<branch>\w+)\.preview\.; return 200 $branch; }",
            "/etc/nginx/conf.d/redirects.conf": "map_hash_bucket_size 128;\n",
            "/etc/nginx/conf.d/tuning.conf": "proxy_buffer_size 128k; proxy_buffers 4 256k; proxy_busy_buffers_size 256k;\n"})
        master = one.run("cat /run/nginx.pid").stdout
        insert_line(one, 1, "include modules-enabled/*hivemind*.conf;")
        assert f"Move them to the start of the `http` block in {NGINX_CONF}:7" in run_failing_init(one)
        insert_line(one, 8, "map_hash_bucket_size 128;")
        one.run("rm /etc/nginx/conf.d/redirects.conf; hivemind init")
        assert [fetch("main.preview.home.arpa"), fetch("web.home.arpa")] == ["main", 404]
        assert "nothing to change" in one.run("hivemind init").stdout

        one.put(ROOT / "debian" / "hivemind.postrm", "/root/postrm")
        one.run("systemctl stop hivemind; sh /root/postrm purge")
        one.run("while ss -ltn | grep -q :9611; do sleep 0.1; done")
        one.run("mkdir /etc/hivemind; hivemind init")
        check_sites()
        assert one.run("cat /run/nginx.pid").stdout == master, "nginx was only reloaded"


def test_init_reports_a_failed_nginx_reload():
    """nginx accepts the configuration in its test, but cannot bind a wildcard address beside its existing socket."""
    files = {path: text.replace("listen 80", f"listen {ADDRESS}:80") for path, text in NGINX_ORG_FILES.items()}
    with machine.Machine("one", ADDRESS) as one:
        start_nginx_org(one, files)
        insert_line(one, 1, "include modules-enabled/*hivemind*.conf;")
        output = run_failing_init(one, timeout=35)  # less than the time that a successful reload may take
        until("nginx is deregistered", lambda: "nginx-sites" not in one.run("hivemind services").stdout)
        assert "nginx failed to reload: bind() to 0.0.0.0:80 " in output and "previous configuration" in output, output
        assert "nginx has no `hivemind` block" in one.run("hivemind doctor", check=False).stdout
        one.run("systemctl stop nginx; hivemind init")
        check_sites()
        assert fetch("web.home.arpa") == 404

        # The node of the previous configuration keeps running, which must not count as a successful reload.
        one.write("/etc/nginx/conf.d/taken.conf", "server { listen 9610; }\n")
        done = one.run("sed -i s/home.arpa/new.test/ /etc/hivemind/hivemind.yaml; hivemind init", check=False, timeout=120)
        assert done.returncode == 1 and "nginx failed to reload: bind() to 0.0.0.0:9610 " in done.stderr, done
        check_sites()


def test_init_configures_an_nginx_built_from_source():
    """nginx has another configuration directory, includes no file, and runs without a unit."""
    conf = "/opt/web/conf/nginx.conf"
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx")
        one.run("systemctl disable --now nginx; rm -r /etc/nginx /lib/systemd/system/nginx.service /etc/init.d/nginx; systemctl daemon-reload")
        one.write(conf, "pid /opt/web/pid;\nerror_log /opt/web/log;\nevents { }\nhttp {\n" +
                  "".join(text for path, text in NGINX_ORG_FILES.items() if "conf.d" in path) + "}\n")
        one.write("/usr/local/sbin/nginx", f"""#!/bin/sh
            [ "$1" != -V ] || {{ /usr/sbin/nginx -V 2>&1 | sed 's|/etc/nginx/nginx.conf|{conf}|'; exit; }}
            exec /usr/sbin/nginx -c {conf} "$@"
            """)
        one.run("chmod +x /usr/local/sbin/nginx; systemd-run --unit=web -p Type=forking /usr/local/sbin/nginx")
        with_path = "PATH=/usr/local/sbin:$PATH "
        output = one.run(with_path + "hivemind init", check=False).stderr
        sites, node = re.findall(r"^  (include .*;)$", output, re.M)
        assert f"in {conf} at the end of the `http` block, which begins in line 4" in output, output
        assert sites == "include /opt/web/conf/conf.d/*.conf;", "the manual puts files with access rules there"
        one.write("/opt/web/conf/conf.d/unused.conf", "obsolete;\n")
        output = one.run(with_path + "hivemind init", check=False).stderr
        assert "/conf.d/hivemind*.conf;" in output and "names that begin with `hivemind-`" in output, output
        one.run(f"rm /opt/web/conf/conf.d/unused.conf; sed -i -e '$i {sites}' -e '3i {node}' {conf}")
        assert "reloaded nginx\n" in one.run(with_path + "hivemind init").stdout
        check_sites()
        assert fetch("web.home.arpa") == 404 and not (one.root / "etc/nginx").exists()
        assert "nothing to change" in one.run(with_path + "hivemind init").stdout
        one.run("rm /opt/web/conf/modules-enabled/80-hivemind.conf /opt/web/conf/conf.d/hivemind.conf; /usr/local/sbin/nginx -t")
