"""Name resolution on machines without the dns role, and a cluster whose machines have public addresses and are joined
through a private network. Runs on minimal Debian machines with systemd."""

import contextlib
import json
import re
import subprocess

import pytest

import machine
from cluster import until
from installed import install
from machine_commands import new_token, read
from machine_nginx import fetch_by
from recipes import Recipe

pytestmark = [
    pytest.mark.full,
    pytest.mark.plain,
    pytest.mark.machines,
    pytest.mark.needs("nginx_module"),
]

DNSMASQ_FILE = "/etc/dnsmasq.d/hivemind.conf"
RESOLVED_FILE = "/etc/systemd/resolved.conf.d/hivemind.conf"
OUTSIDE = "a.root-servers.net"


def run(command):
    return subprocess.run(command, shell=True, check=True, text=True, stdout=subprocess.PIPE).stdout


def dig(server, name):
    return set(run(f"dig +short +tries=1 +time=2 @{server} {name}").split())


def resolves(host, name):
    return host.run(f"getent ahostsv4 {name}", check=False).returncode == 0


def exists(host, path):
    return (host.root / path.lstrip("/")).exists()


def diagnose(host, check, kind="findings"):
    """Returns the findings or notes of one check of `hivemind doctor`."""
    report = json.loads(host.run("hivemind doctor --format json", check=False).stdout)
    return [item for item in report[kind] if item["check"] == check]


def start_network_resolver(stack):
    """The resolver at the gateway knows one outside name, and hosts the domain corp.example."""
    process = subprocess.Popen(
        ["/usr/sbin/dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file=", "--no-resolv", "--no-hosts",
         "--bind-interfaces", f"--listen-address={machine.GATEWAY}", f"--host-record={OUTSIDE},192.0.2.1", "--local=/#/",
         "--mx-host=corp.example,mail.corp.example,10"])
    stack.callback(process.wait)
    stack.callback(process.kill)


def install_dnsmasq(host):
    host.write("/etc/dnsmasq.d/local.conf", f"listen-address=127.0.0.1\nbind-interfaces\nno-resolv\nserver={machine.GATEWAY}\n")
    host.run("apt-get install -y dnsmasq; systemctl restart dnsmasq")
    host.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")


def check_dnsmasq(host, spare_server):
    install_dnsmasq(host)
    host.run("hivemind join --no-resolver")
    assert not exists(host, DNSMASQ_FILE)

    # With this option, dnsmasq starts but never forwards the zone.
    host.write("/etc/dnsmasq.d/block.conf", "address=/host.corp.test/\n")
    warning = host.run("systemctl restart dnsmasq; hivemind join").stderr
    assert "does not resolve cluster names" in warning and not exists(host, DNSMASQ_FILE), warning

    output = host.run("rm /etc/dnsmasq.d/block.conf; hivemind join 2>&1").stdout
    assert resolves(host, "m1.host.corp.test"), output
    assert resolves(host, OUTSIDE)
    assert "do not forward corp.example" in output and "corp.example" not in host.read(DNSMASQ_FILE), output
    assert "nothing to change" in host.run("hivemind join").stdout
    assert not diagnose(host, "resolver")

    spare_server.run("hivemind leave")
    assert resolves(host, "m3.host.corp.test")
    finding, = diagnose(host, "resolver")
    assert spare_server.address in finding["what"], finding
    host.run(finding["fix"])
    assert spare_server.address not in host.read(DNSMASQ_FILE) and not diagnose(host, "resolver")


def check_systemd_resolved(host):
    # A server under DNS= disables FallbackDNS=, which is the only source of outside names here.
    host.write("/etc/systemd/resolved.conf.d/fallback.conf", f"[Resolve]\nFallbackDNS={machine.GATEWAY}\n")
    host.run("apt-get purge -y dnsmasq; apt-get install -y systemd-resolved; systemctl restart systemd-resolved")
    warning = host.run("hivemind join").stderr
    assert "does not resolve outside names" in warning and not exists(host, RESOLVED_FILE), warning
    assert resolves(host, OUTSIDE)

    # systemd-resolved treats all servers under DNS= as equivalent, and keeps using the last server that answered.
    host.write("/etc/systemd/resolved.conf.d/upstream.conf", f"[Resolve]\nDNS={machine.GATEWAY}\n")
    warning = host.run("systemctl reset-failed; systemctl restart systemd-resolved; hivemind join").stderr
    assert "does not resolve cluster names" in warning and not exists(host, RESOLVED_FILE), warning
    host.run("rm /etc/systemd/resolved.conf.d/upstream.conf; systemctl reset-failed; systemctl restart systemd-resolved")

    host.run(f"resolvectl dns eth0 {machine.GATEWAY}; hivemind join")
    assert resolves(host, "m1.host.corp.test") and resolves(host, OUTSIDE)
    host.run("hivemind leave")
    assert not exists(host, RESOLVED_FILE)


def test_a_machine_without_the_dns_role_resolves_cluster_names():
    with contextlib.ExitStack() as stack:
        start_network_resolver(stack)
        first, second, host, proxy = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}")) for n in range(1, 5)]
        for one in first, second, host:
            install(one)
        first.run("hivemind init --zone corp.test --zone corp.example")
        second.run(f"hivemind join --role dns,host {new_token(first)}")
        output = host.run(f"hivemind join --role host {new_token(first)}").stdout
        assert set(re.findall(r"^ +server=/corp.test/(\S+)$", output, re.M)) == {first.address, second.address}, output
        check_dnsmasq(host, second)
        check_systemd_resolved(host)

        install(proxy, "nginx")
        install_dnsmasq(proxy)
        proxy.run(f"hivemind join --role nginx {new_token(first)}")
        assert resolves(proxy, "m1.host.corp.test")
        proxy.run("hivemind leave")
        assert not exists(proxy, DNSMASQ_FILE)


def rent_servers(hosts):
    """Leaves the two machines with only a public address and a link with a small MTU, which stands in for the tunnel."""
    run(f"ip address add 203.0.113.254/24 dev {machine.BRIDGE}")
    run(f"ip link add wg0 netns {hosts[0].init} mtu 1280 type veth peer name wg0 netns {hosts[1].init} mtu 1280")
    for n, host in enumerate(hosts, 1):
        host.write("/etc/hosts", f"127.0.0.1 localhost\n127.0.1.1 {host.name}\n")
        host.write("/etc/resolv.conf", "nameserver 203.0.113.254\n")
        host.run(f"set -e; ip address flush dev eth0; ip address add 203.0.113.{n}/24 dev eth0; "
                 f"ip route replace default via 203.0.113.254; ip address add 10.8.0.{n}/24 dev wg0; ip link set wg0 up")


def declare(control, name, service, allow):
    control.write("/root/more-sites.yaml", f"sites: [{{name: {name}, service: {service}, allow: {allow}}}]\n")
    control.run("hivemind site apply /root/more-sites.yaml")


def check_exposed_backends(control, host):
    # dpkg needs perl, so every machine has it. The name of the copy makes the listener look like a published port.
    listen = "-MIO::Socket::INET -e 'my $s = IO::Socket::INET->new(LocalPort => 8082, Listen => 9); 1 while $s->accept'"
    host.run(f"cp /usr/bin/perl /root/docker-proxy; systemd-run /root/docker-proxy {listen.replace('$', '$$')}")
    until("the port is open", lambda: ":8082" in host.run("ss -ltn").stdout)
    host.run("hivemind announce blog 8082 --vhost blog.example.org")
    assert not diagnose(host, "exposed-backends"), "a plain HTTP site has nothing to bypass"

    run(f"cd {host.root}/root && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem "
        "-out cert.pem -days 60 -subj /CN=blog -addext 'subjectAltName=DNS:*.example.org'")
    host.run("hivemind https add /root/cert.pem /root/key.pem")
    finding, = diagnose(host, "exposed-backends")
    assert "HTTPS for blog.example.org" in finding["what"] and "10.8.0.2::" in finding["fix"], finding

    declare(control, "admin.example.org", "admin", "[private]")
    host.run("hivemind announce admin 8083")
    note, = diagnose(host, "exposed-backends", "notes")
    assert "allowlist for admin.example.org" in note["what"], note


def check_late_tunnel(host):
    """nginx starts before the tunnel, as it can at boot."""
    def read_address():
        status = host.run(f"hivemind status --socket /run/hivemind/{host.name}-nginx.sock", check=False).stdout
        return re.findall(r"addr +(\S+):9611", status)

    host.run("set -e; echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind; ip address del 10.8.0.2/24 dev wg0; systemctl restart nginx")
    assert until("the nginx node has an address", read_address) == ["10.8.0.2"]
    host.run("ip address add 10.8.0.2/24 dev wg0")


def test_wireguard_guide_works_as_written():
    public, private = {"203.0.113.1", "203.0.113.2"}, {"10.8.0.1", "10.8.0.2"}

    def await_answer(site, addresses):
        until(f"{site} resolves to {addresses}", lambda: all(dig(server, f"{site}.example.org") == addresses for server in public))

    with contextlib.ExitStack() as stack:
        recipe = stack.enter_context(Recipe("wireguard"))
        one, two = hosts = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}")) for n in (1, 2)]
        for host in hosts:
            install(host, "nginx")
        rent_servers(hosts)
        page = 3000 * "x"  # larger than the MTU
        two.write("/etc/nginx/conf.d/apps.conf",
                  f'server {{ listen 10.8.0.2:8080; listen 10.8.0.2:8081; listen 8083; return 200 "{page}"; }}\n')
        assert one.run("hivemind init --public-address 127.0.0.1", check=False).returncode == 2
        recipe.run(two, TOKEN=re.findall(r"hm1-\S+", recipe.run(one))[-1])
        members = read(one, "members --all")["members"]
        assert len(members) == 4 and "203.0.113." not in json.dumps(members), members
        recipe.run(two)
        recipe.next("console")
        await_answer("shop", public)
        await_answer("wiki", private)
        for address in public:
            until("nginx proxies through the tunnel", lambda address=address: fetch_by(address, "shop.example.org") == page)
        until("the allowlist rejects a public client", lambda: "403" in (fetch_by("203.0.113.1", "wiki.example.org") or ""))
        recipe.run(*hosts)

        declare(one, "shop.example.org", "shop", "[private]")
        await_answer("shop", private)
        declare(one, "shop.example.org", "shop", "any")
        await_answer("shop", public)
        one.run("hivemind drain")
        await_answer("shop", {"203.0.113.2"})
        one.run("hivemind undrain")
        assert "nothing to change" in one.run("hivemind init").stdout, "the public address is kept"
        recipe.run(two)
        await_answer("shop", {"203.0.113.1"})
        check_exposed_backends(one, two)
        check_late_tunnel(two)
        await_answer("wiki", private)
