"""Tests automatic certificates (`hivemind https on`) in the cluster of nginx_cluster.py. Debian's uacme obtains them
from pebble, Let's Encrypt's test CA."""

import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

import pytest

import nginx_https
from cluster import HIVEMIND, Cluster
from nginx import CONFIG, Nginx, alive, expect, free_ports, node_pid, process_stat, until
from nginx_acme import ACCOUNT, DAY, PROOF, Authority
from nginx_https import SERVERS, reload, visit
from paths import CLOCK_LIBRARY
from propagation import wait_until_applied
from speed_goals import report_speed

pytestmark = [
    pytest.mark.plain,
    pytest.mark.slow,
    pytest.mark.namespaces("mount"),
    pytest.mark.needs("nginx_module", "mounts", "ptrace", "pebble", "uacme"),
]

# A newer uacme, which asks whether the authority wants a certificate renewed early: it does if /dev/shm/early is there. All orders fail if
# /dev/shm/fails is, and the authority is not reached if /dev/shm/silent is.
NEWER = """#!/bin/sh
# It has the option --no-ari.
[ ! -e /dev/shm/silent ] || { echo silent >&2; exit 2; }
case "$*" in *" issue "*) [ ! -e /dev/shm/fails ] || exit 2 ;; esac
if [ -e */cert.pem ] && [ ! -e /dev/shm/early ]; then
    case "$*" in *" issue "*) : >/dev/shm/asked; exit 1 ;; esac
fi
for site; do :; done
if [ "$site" = greedy.inner.example ]; then # its authority names another's site, too
    mkdir -p "$site" "private/$site"
    cp /dev/shm/greedy.crt "$site/cert.pem"
    exec cp /dev/shm/greedy.key "private/$site/key.pem"
fi
%s -f "$@" || exit
for key in private/*/key.pem; do [ ! -e "$key" ] || { chmod 600 "$key"; head -c 1 /dev/zero >>"$key"; }; done # as uacme does with some keys
"""


def events(nginx):
    return subprocess.run([HIVEMIND, "events", "--socket", nginx.dir / "node.sock"], capture_output=True, text=True, check=False).stdout


def clients(nginx):
    """The directory of each uacme that its node runs, by the pid."""
    running = {}
    for pid in subprocess.run(["pgrep", "-x", "uacme"], capture_output=True, text=True, check=False).stdout.split():
        with contextlib.suppress(OSError):
            if int(process_stat(process_stat(pid)[2])[1]) == node_pid(nginx):  # the parent of the leader of its group
                running[int(pid)] = pathlib.Path(f"/proc/{pid}/cwd").readlink()
    return running


def check_wildcard(nginx, other, cluster, ports, https, pages, pass_time):
    """The cluster's DNS servers prove a zone: one certificate for all sites below, whose names nobody gets to know."""
    with Cluster() as servers:
        servers.key = nginx.dir / "key"
        join, first, second, *own = nginx.values["join"], *free_ports(4)
        for port, listen in zip(own, (first, second)):
            servers.add(f"dns-{port}", port, "dns", f'join: ["{join}"]\ndns:\n  listen: ["127.0.0.1:{listen}"]\n'
                        "  vhosts_allow: [wild.example, shop.example]\n  zones: [{name: wild.example, nameservers: {ns1: 127.0.0.1}}]\n").start()
        nodes = list(servers.nodes.values())
        until("the DNS servers are ready", lambda: all(node.is_healthy() for node in nodes))
        old = nginx.authority
        nginx.authority = other.authority = Authority(nginx.dir / "wild", nginx.values["proof"], second)
        account = nginx.dir / "account"
        account.write_text(f"kid-1:{ACCOUNT}\n")
        on = "on", "--yes", "--directory", nginx.authority.url, "--eab", account, "--wildcard"
        try:
            assert "cannot obtain a wildcard" in https(*on, "other.example")
            # The first order is cut off, and has left its record.
            nodes[0].cli("dns add", "wild.example", "_acme-challenge", 0, "TXT", "left")
            nginx.authority.processes[0].send_signal(signal.SIGSTOP)
            output = https(*on, "Wild.example")
            assert ":\n  *.wild.example\n" in output and "HTTPS is enabled" in output, output
            until("it is ordered", lambda: "asks the authority" in https("list"))
            cut = [node_pid(one) for one in (nginx, other)]
            for one in nginx, other:
                os.kill(one.masters[-1], signal.SIGHUP)
            until("both nodes are new", lambda: not set(cut) & {node_pid(nginx), node_pid(other)})
            nginx.authority.processes[0].send_signal(signal.SIGCONT)
            cluster.publish(f"web {ports[0]} shop.example wiki {ports[1]} secret.wild.example")
            until("both have the wildcard", lambda: pages("secret.wild.example") == [str(ports[1])] * 2, 60)
            # That order has removed all proofs at the zone's name. Another one at that time would be repeated a minute later.
            until("the old proof is gone", lambda: "_acme-challenge" not in nodes[0].cli("dns list", "wild.example").stdout)
            cluster.publish(f"web {ports[0]} shop.example top {ports[0]} wild.example wiki {ports[1]} secret.wild.example")
            until("both have the zone's own name", lambda: pages("wild.example") == [str(ports[0])] * 2)
            assert "secret" not in https("list") + (nginx.authority.dir / "log").read_text()
            until("no proof is left", lambda: "_acme-challenge" not in nodes[0].cli("dns list", "wild.example").stdout)
            nodes[0].cli("dns add", "wild.example", "_acme-challenge.led", 60, "CNAME", "elsewhere.example.")
            assert "HTTPS is enabled" in https(*on, "led.wild.example")
            until("the reason is told", lambda: "CNAME" in https("list"))
            https("add", nginx_https.Authority(nginx.dir / "own").make("own", "secret.wild.example", days="1"))
            until("its own one is shown, which curl does not trust", lambda: pages("secret.wild.example") == [None] * 2)
            pass_time(DAY)
            expect(pages("secret.wild.example"), [str(ports[1])] * 2, "that has expired")
            assert "has expired" not in https("list")
            pass_time(-DAY)
            assert "disabled" in https("off", "--wildcard", "wild.example") and "disabled" in https("off", "--wildcard", "led.wild.example")
        except BaseException:
            print((nginx.authority.dir / "log").read_text()[-3000:], https("list"))
            raise
        finally:
            nginx.authority.stop()
            nginx.authority = other.authority = old


def cpu_time(nginx):
    """Of its node, in seconds."""
    return sum(map(int, process_stat(node_pid(nginx))[11:13])) / os.sysconf("SC_CLK_TCK")


def check_pauses(nginx, https, clock, pass_time):
    """An authority whose orders fail is asked again while the certificate is valid, also when that is for some days."""
    fails = pathlib.Path("/dev/shm/fails")
    fails.touch()
    nginx.authority.processes[0].send_signal(signal.SIGSTOP)
    clock.write_text("0")
    until("the pause of a clock that was ahead has ended", lambda: re.search(r"^shop\.example .* asks the authority", https("list"), re.M))
    # That is only the question whether the certificate is due, which orders none.
    with concurrent.futures.ThreadPoolExecutor() as pool:
        output = pool.submit(https, "renew", "shop.example")
        concurrent.futures.wait([output], timeout=1)
        nginx.authority.processes[0].send_signal(signal.SIGCONT)
    assert "requested, committed" in output.result(), output.result()
    for count in range(1, 6):
        def pause(count=count):
            tries = re.findall(rf"order shop\.example is \+(\d+) {count} \S+: ", events(nginx))
            return max(0, *(int(at) / 1000 - time.time() - int(clock.read_text()) for at in tries), 0)
        last = until(f"{count} orders have failed", pause)
        pass_time(int(last) + 2)
    assert last < 20 * 3600, last
    fails.unlink()


def check_other_directory(nginx, other, cluster, ports, pages):
    """Anybody can make the path of an order's directory anew, once that is gone."""
    nginx.authority.processes[0].send_signal(signal.SIGSTOP)
    cluster.publish(f"web {ports[0]} shop.example taken {ports[1]} taken.example")
    # The order of another name can run at the same time, or first.
    for directory in set(until("uacme runs", lambda: {**clients(nginx), **clients(other)}).values()):
        directory.rename(directory.with_name(f"moved-{directory.name}"))
        directory.mkdir()
        (directory / "result").write_text("planted")
    nginx.authority.processes[0].send_signal(signal.SIGCONT)
    until("it is ordered", lambda: pages("taken.example") == [str(ports[1])] * 2)
    assert "planted" not in events(nginx)


def check_prompt_order(cluster, ports, pages):
    """The order for a new site does not wait for the periodic tick. That tick is due one second after the previous certificate
    has arrived."""
    numbers = itertools.count()

    def order_directories():
        return set(pathlib.Path("/dev/shm").glob("hivemind-acme-*"))

    def time_until_order():
        site, before, start = f"prompt{next(numbers)}.example", order_directories(), time.monotonic()
        cluster.publish(f"web {ports[0]} shop.example prompt {ports[1]} {site}")
        until("the order starts", lambda: order_directories() - before)
        seconds = time.monotonic() - start
        until("the site has a certificate", lambda: pages(site) == [str(ports[1])] * 2)
        return seconds

    until("an order starts within 0.4 s", lambda: time_until_order() < 0.4, 60)  # a busy machine needs several attempts


def check_greedy(nginx, cluster, ports, https, pages):
    """The authority of one zone has no certificates for the sites of another one."""
    maker = nginx_https.Authority(nginx.dir / "greedy")
    maker.make("one", "greedy.inner.example", "shop.example")
    for end in "crt", "key":
        pathlib.Path(f"/dev/shm/greedy.{end}").write_text((maker.dir / f"one.{end}").read_text())
    certificates = pages("shop.example", "-w", "%{certs}")
    https("on", "--yes", "--directory", nginx.authority.url + "?inner", "--zone", "inner.example")
    cluster.publish(f"web {ports[0]} shop.example inner {ports[1]} greedy.inner.example")
    until("it has its own one", lambda: re.search(r"^greedy\.inner\.example +Test", https("list"), re.M))
    expect(pages("shop.example", "-w", "%{certs}"), certificates)
    https("off", "--zone", "inner.example")


def check_full(nginx, cluster, ports, https):
    """Where there is no room for more, one still takes the place of another, and nothing is ordered in vain."""
    maker = nginx_https.Authority(nginx.dir / "maker")
    numbers = itertools.count()
    for size in 100, 10, 1:
        while "added a certificate" in https("add", maker.make("many", *(f"s{next(numbers)}.example" for _ in range(size)))):
            pass
    assert "added a certificate" in https("add", maker.make("many", "s7.example"))
    assert "limit of 1,000 certificates" in https("add", maker.make("many", "fresh.example"))
    before = cpu_time(nginx)
    assert https("list").count("\n") > 1000
    report_speed("https list: CPU time of nginx for 1,000 certificates", cpu_time(nginx) - before, 0.5)
    certificate = visit(nginx, "shop.example", "/", "-w", "%{certs}")
    assert "HTTPS is enabled" in https("on", "--yes", "--directory", nginx.authority.url)
    until("the one whose orders had failed is renewed", lambda: visit(nginx, "shop.example", "/", "-w", "%{certs}") not in (None, certificate))
    cluster.publish(f"web {ports[0]} shop.example late {ports[0]} late.shop.example")
    until("it says why", lambda: re.search(r"order late.shop.example is .*limit of 1,000 certificates", events(nginx)))


@pytest.mark.timed
def test_certificate_orders_survive_failures_and_are_renewed(nginx_and_cluster, ports):
    """A site is announced, and has HTTPS; an order survives what happens to the nodes, and is renewed."""
    nginx, cluster = nginx_and_cluster
    subprocess.run(["mount", "-t", "tmpfs", "none", "/dev/shm"], check=True)  # without the orders of other tests
    (nginx.dir / "real").mkdir()
    shutil.copy("/usr/bin/uacme", nginx.dir / "real")
    (nginx.dir / "uacme").write_text(NEWER % (nginx.dir / "real/uacme"))
    (nginx.dir / "uacme").chmod(0o755)
    subprocess.run(["mount", "--bind", nginx.dir / "uacme", "/usr/bin/uacme"], check=True)
    (nginx.dir / "third").mkdir()
    other = Nginx(nginx.dir / "third")
    other.use_keys(nginx.dir)  # its ephemeral token also admits the node after a loss of its state
    other.values["join"] = nginx.values["join"]
    text, clock = (nginx.dir / "conf").read_text(), nginx.dir / "clock"
    clock.write_text("0")
    nginx.stop()
    for one, name in (nginx, "test-nginx"), (other, "third-nginx"):
        one.values["https"], one.values["proof"] = free_ports(2)
        one.write("env HIVEMIND_CLOCK;\n" + CONFIG.replace("test-nginx", name).rstrip()[:-1] + SERVERS + PROOF + "}\n")
        one.inside = ["env", f"LD_PRELOAD={CLOCK_LIBRARY}", f"HIVEMIND_CLOCK={clock}"]

    def https(*words, to=nginx, programs="real"):
        done = subprocess.run([HIVEMIND, "https", *words, "--socket", to.dir / "node.sock"], capture_output=True, text=True,
                              check=False, env={**os.environ, "PATH": f"{nginx.dir}/{programs}:{os.environ['PATH']}"})
        return done.stdout + done.stderr

    def pages(site, *options):
        return [visit(one, site, "/", *options) for one in (nginx, other)]

    def plain(site, *options):
        return [subprocess.run(["curl", "-sS", "-o", "/dev/null", "-w", "%{http_code} %{redirect_url}", "-H", f"Host: {site}", *options,
                                f"http://127.0.0.1:{one.values['proof']}/?a"], capture_output=True, text=True, check=False).stdout
                for one in (nginx, other)]

    def pass_time(seconds):
        clock.write_text(str(int(clock.read_text()) + seconds))

    def other_orders(site):
        """The other nginx takes the order, while the authority hangs."""
        nginx.stop()
        nginx.authority.processes[0].send_signal(signal.SIGSTOP)
        cluster.publish(f"web {ports[0]} shop.example more {ports[1]} {site}")
        until("the order is taken", lambda: re.search(f"{site} .* third-nginx asks", https("list", to=other)))
        nginx.start()

    try:
        # One that does not reach the authority leaves the order to others.
        cluster.publish(f"web {ports[0]} shop.example wiki {ports[1]} inner.lan bad {ports[1]} blocked.example")
        (other.dir / "uacme").write_text("#!/bin/sh\necho 'uacme: SSL peer certificate or SSH remote key was not OK' >&2; exit 2\n")
        (other.dir / "uacme").chmod(0o755)
        inside, other.inside = other.inside, ["unshare", "-m", "sh", "-c", f'mount --bind {other.dir}/uacme /usr/bin/uacme; exec "$0" "$@"',
                                              *other.inside]
        nginx.start()
        other.start()
        nginx.authority = other.authority = Authority(nginx.dir / "acme", nginx.values["proof"])
        on = "on", "--yes", "--directory", nginx.authority.url
        until("the added one is removed, whose key is lost", lambda: "no certificate" in https("remove", "*.wiki.example", to=other))
        until("both have the key", lambda: "HTTPS is enabled" in https(*on, "--zone", "none.example", to=other))
        output = https("on", "--yes", "--zone", "none.example")
        assert "previous CA" in output and "virtual hosts: none" in output, output
        assert "not enabled separately" in https("off", "--zone", "nome.example")
        assert "HTTPS is disabled for none.example" in https("off", "--zone", "none.example")
        assert "invalid zone" in https("on", "--yes", "--zone", "nonsense..x")
        assert "`--directory URL`" in https("on", "--yes", "--zone", "home.arpa")
        nginx.stop()
        output = https(*on, to=other)
        assert "HTTPS is enabled" in output and "use --zone" in output, output
        until("it says so", lambda: "third-nginx: the TLS certificate of the CA is not trusted" in https("list", to=other))
        assert '"fix": "hivemind https on' in https("list", "--format", "json", to=other), "doctor names it"
        nginx.start()
        until("both have HTTPS", lambda: pages("shop.example") == [str(ports[0])] * 2)
        assert plain("shop.example") == ["200 "] * 2, "another nginx may have no certificate yet"
        assert https("export", "shop.example").endswith(" KEY-----\n"), "nothing follows the PEM text"
        assert "previous CA" not in https("list")
        https("on", "--yes", "--directory", "https://127.0.0.1:9/directory", "--zone", "shop.example")
        until("the certificate is marked", lambda: "served; issued by a previous CA" in https("list"))
        https("off", "--zone", "shop.example")
        until("the certificate has the current CA again", lambda: "previous CA" not in https("list"))
        output = https(*on, "--zone", "Example")
        assert "HTTPS is enabled" in output and ":\n  blocked.example\n  shop.example\n" in output, output
        until("the authority's words are told", lambda: "forbidden by policy" in https("list"))
        https(*on, "--zone", "Example")
        until("it is asked again at once", lambda: '"fix": "hivemind https on' in https("list", "--format", "json"))
        assert "inner.lan" not in https("list"), "nobody else can find it"
        other.stop()

        # One whose clock is wrong, so that all is due, orders nothing.
        (other.dir / "clock").write_text(str(7 * DAY))
        other.inside = [*inside[:-1], f"HIVEMIND_CLOCK={other.dir / 'clock'}"]
        ordered = re.findall("order .* third-nginx", events(nginx))
        other.start()
        certificates = pages("shop.example", "-w", "%{certs}")
        until("it says so", lambda: "does not request certificates" in subprocess.run(
            [HIVEMIND, "status", "--socket", other.dir / "node.sock"], capture_output=True, text=True, check=False).stdout)
        expect(pages("shop.example", "-w", "%{certs}"), certificates)
        other.stop()
        assert re.findall("order .* third-nginx", events(nginx)) == ordered
        other.inside = inside
        other.start()

        check_other_directory(nginx, other, cluster, ports, pages)
        check_prompt_order(cluster, ports, pages)

        # Who interrupts the end of the account leaves no key behind.
        waits = nginx.dir / "waits"
        waits.mkdir()
        (waits / "uacme").write_text(f"#!/bin/sh\npwd >{waits}/place; until [ -e {waits}/go ]; do sleep 0.1; done; exit 1\n")
        (waits / "uacme").chmod(0o755)
        with subprocess.Popen([HIVEMIND, "https", "account", "rotate", "--socket", nginx.dir / "node.sock"],
                              env={**os.environ, "PATH": f"{waits}:{os.environ['PATH']}"}) as command:
            until("uacme runs", lambda: (waits / "place").exists() and (waits / "place").read_text())
            command.kill()
        (waits / "go").touch()
        until("the key is gone", lambda: not pathlib.Path((waits / "place").read_text().strip()).exists())

        # Without a directory in memory the command touches no other one.
        (waits / "full").mkdir()
        (waits / "full/mktemp").symlink_to("/bin/false")
        done = subprocess.run([HIVEMIND, "https", "account", "rotate", "--socket", nginx.dir / "node.sock"], cwd=waits / "full",
                              env={**os.environ, "PATH": f"{waits}/full:{os.environ['PATH']}"}, capture_output=True, text=True, check=False)
        assert "cannot rotate the ACME account" in done.stderr and os.listdir(waits / "full") == ["mktemp"], done

        # The account stays while it cannot be ended: its authority is busy, or none is switched on.
        (waits / "busy").mkdir()
        (waits / "busy/uacme").write_text("#!/bin/sh\necho '\"type\": \"urn:ietf:params:acme:error:rateLimited\",\n}'; exit 2\n")
        (waits / "busy/uacme").chmod(0o755)
        output = https("account", "rotate", programs="waits/busy")
        assert "cannot rotate the ACME account" in output and "rateLimited" in output, output

        assert "disabled" in https("off")
        wait_until_applied(nginx.dir / "node.sock")
        output = https("account", "rotate")
        assert "cannot rotate the ACME account" in output and "`hivemind https on`" in output, output
        for zone in (), ("--zone", "example"):
            until("it is on again", lambda zone=zone: "HTTPS is enabled" in https(*on, *zone))
        wait_until_applied(nginx.dir / "node.sock")
        # One authority ends it, and the next one does not: the command says where orders fail now.
        (waits / "busy/uacme").write_text("#!/bin/sh\nmkdir once\n")
        output = https("account", "rotate", programs="waits/busy")
        assert re.search("already deactivated at https://", output) and "`hivemind https off`" in output, output

        # The node goes away when the authorities have ended the account: the command says what is left to do.
        (waits / "busy/uacme").write_text(f"#!/bin/sh\n: >{waits}/asked; until [ -e {waits}/stopped ]; do sleep 0.1; done\n")
        with subprocess.Popen([HIVEMIND, "https", "account", "rotate", "--socket", nginx.dir / "node.sock"], text=True,
                              stderr=subprocess.PIPE, env={**os.environ, "PATH": f"{waits}/busy:{os.environ['PATH']}"}) as command:
            until("uacme runs", (waits / "asked").exists)
            nginx.stop()
            (waits / "stopped").touch()
            output = command.stderr.read()
        nginx.start()
        assert "repeat this command" in output, output

        # Another account takes over, and the authority knows the old one no more. The second time there is none.
        (nginx.dir / "uacme").chmod(0o644)
        for _ in range(2):
            output = https("account", "rotate")
            assert "new ACME account" in output, output
        cluster.publish(f"web {ports[0]} shop.example lone {ports[1]} lone.example")
        until("who lacks uacme is told", lambda: re.search("^lone.example .*uacme is not installed", https("list"), re.M))
        # An order for this site would occupy a node while the CA is paused below.
        until("the other nginx has the site", lambda: "lone.example" in https("list", to=other))
        cluster.publish(f"web {ports[0]} shop.example")
        until("the site is withdrawn", lambda: all("lone.example" not in https("list", to=one) for one in (nginx, other)))
        (nginx.dir / "uacme").chmod(0o755)

        # A reload, and the end of the node that orders.
        other_orders("reloaded.example")
        cut = until("uacme runs", lambda: clients(other))
        reload(other)
        until("it has ended with its node", lambda: not any(map(alive, cut)), 10)
        assert not any(directory.exists() for directory in cut.values()), "the account's key is left"
        nginx.authority.processes[0].send_signal(signal.SIGCONT)
        until("it is ordered again", lambda: pages("reloaded.example") == [str(ports[1])] * 2)
        other_orders("killed.example")
        killed = [other.masters[-1], *other.processes("")]
        for pid in killed:
            os.kill(pid, signal.SIGKILL)
        until("it is gone", lambda: not any(map(alive, killed)))
        nginx.authority.processes[0].send_signal(signal.SIGCONT)
        pass_time(300)
        until("another one orders", lambda: visit(nginx, "killed.example") == str(ports[1]))
        other.start()

        # A service with many sites delays no other.
        many = " ".join(f"many {number} m{number}.example" for number in range(1, 101))
        cluster.publish(f"web {ports[0]} shop.example {many}")
        until("they are ordered", lambda: re.search(r"^m\d+\.", https("list"), re.M))
        cluster.publish(f"web {ports[0]} shop.example {many} new {ports[1]} new.example")
        until("it has its turn", lambda: visit(nginx, "new.example") == str(ports[1]), 60)
        ordered = len(re.findall(r"^m\d+\.", https("list"), re.M))
        cluster.publish(f"web {ports[0]} shop.example")
        assert ordered < 40, ordered  # five rounds of eight concurrent orders

        # One joins while the only one that has the key to certificates restarts, and makes another key.
        nginx.stop()  # first, so that it completes no order whose certificate the other nginx lacks
        other.stop()
        shutil.rmtree(nginx.values["state"])
        nginx.start()
        until("it has another key", lambda: visit(nginx, "shop.example") == str(ports[0]), 60)
        assert "not readable" in https("list")
        output = subprocess.run([HIVEMIND, "doctor", "--socket", nginx.dir / "node.sock"], capture_output=True, text=True, check=False).stdout
        assert "hivemind https remove SITE" in output, output
        other.start()
        until("the certificates are sealed for both", lambda: "not readable" not in https("list") + https("list", to=other))
        until("both have HTTPS again", lambda: pages("shop.example") == [str(ports[0])] * 2)

        # All nginx have lost their state, and with it the key to certificates, which are ordered anew.
        for one in nginx, other:
            one.stop()
            shutil.rmtree(one.values["state"])
        nginx.start()
        other.start()
        until("there are new ones", lambda: pages("shop.example") == [str(ports[0])] * 2, 60)

        # One that somebody has added, and does not renew, is replaced before its end; a wildcard by those of its sites, at its end.
        maker = nginx_https.Authority(nginx.dir / "added")
        https("add", maker.make("wild", "*.added.example", days="1"))
        https("add", maker.make("added", "shop.example", days="1"))
        cluster.publish(f"web {ports[0]} shop.example below {ports[1]} one.added.example")
        until("they are shown, which curl does not trust", lambda: pages("shop.example") + pages("one.added.example") == [None] * 4)
        pass_time(DAY - 1800)
        until("the cluster orders the next one", lambda: pages("shop.example") == [str(ports[0])] * 2)
        expect(pages("one.added.example"), [None] * 2)
        pass_time(1800)
        until("the site has its own one", lambda: pages("one.added.example") == [str(ports[1])] * 2)
        https("remove", "*.added.example")
        cluster.publish(f"web {ports[0]} shop.example")

        # Visitors without TLS come back with it, until it is switched off.
        pass_time(60)
        until("both redirect", lambda: plain("shop.example") == ["307 https://shop.example/?a"] * 2)
        for header in "X-Forwarded-Proto: https", "X-Forwarded-Proto: https, http", "Forwarded: proto=https":
            assert plain("shop.example", "-H", header) == ["200 "] * 2, header
        assert plain("shop.example", "-H", "X-Forwarded-Proto: other") == ["307 https://shop.example/?a"] * 2
        assert plain("inner.lan") == ["200 "] * 2

        # The authority is asked daily whether it wants a certificate renewed. After two thirds of its time it is.
        request_file, early = pathlib.Path("/dev/shm/asked"), pathlib.Path("/dev/shm/early")
        certificates = pages("shop.example", "-w", "%{certs}")
        pass_time(DAY)
        until("the authority is asked", request_file.exists)
        expect(pages("shop.example", "-w", "%{certs}"), certificates)

        def is_done():
            """It is asked about one certificate after the other. A question that it does not answer would put the order off."""
            request_file.unlink(missing_ok=True)
            end = time.monotonic() + 3
            while time.monotonic() < end and not request_file.exists():
                time.sleep(0.1)
            return not request_file.exists()
        until("it was asked about all", is_done, 60)
        nginx.authority.processes[0].send_signal(signal.SIGSTOP)
        assert "renewal of the certificate for shop.example" in https("renew", "Shop.example")
        until("the authority is asked for another one", lambda: "asks the authority" in https("list"))
        assert "already in progress" in https("renew", "shop.example")
        expect(pages("shop.example", "-w", "%{certs}"), certificates)
        nginx.authority.processes[0].send_signal(signal.SIGCONT)
        until("it is there", lambda: not set(certificates) & set(pages("shop.example", "-w", "%{certs}")))
        certificates = pages("shop.example", "-w", "%{certs}")
        early.touch()
        pass_time(DAY)
        until("it is renewed early", lambda: not set(certificates) & set(pages("shop.example", "-w", "%{certs}")))
        early.unlink()
        certificates = pages("shop.example", "-w", "%{certs}")
        pass_time(4 * DAY)
        until("it is renewed", lambda: not set(certificates) & set(pages("shop.example", "-w", "%{certs}")))
        assert "blocked.example" not in https("list"), "no service has it any more"
        assert "killed.example" in https("list"), "its service may come back"
        assert re.search(r"^one\.added\.example .* unused", https("list"), re.M), "the expiry is not a problem"
        until("an order that failed is forgotten with its site",
              lambda: re.search(r"order blocked\.example.*(removed|deleted)", events(nginx)))
        pass_time(3600)  # until somebody corrects the clocks
        cluster.publish(f"web {ports[0]} shop.example ahead {ports[1]} ahead.example")
        until("it has HTTPS", lambda: pages("ahead.example") == [str(ports[1])] * 2)
        silent = pathlib.Path("/dev/shm/silent")
        silent.touch()
        cluster.publish(f"web {ports[0]} shop.example ahead {ports[1]} ahead.example more {ports[1]} more.example")
        until("both pause", lambda: len(set(re.findall(r"order more\.example is .* (\S+): silent", events(nginx)))) == 2)
        silent.unlink()
        pass_time(-3600)
        until("the pause ends with the wrong time", lambda: pages("more.example") == [str(ports[1])] * 2)
        cluster.publish(f"web {ports[0]} shop.example ahead {ports[1]} ahead.example more {ports[1]} later.example")
        until("the other, too", lambda: pages("later.example") == [str(ports[1])] * 2)
        silent.touch()
        cluster.publish(f"web {ports[0]} shop.example ahead {ports[1]} ahead.example more {ports[1]} anew.example")
        until("both pause", lambda: len(set(re.findall(r"order anew\.example is .* (\S+): silent", events(nginx)))) == 2)
        silent.unlink()
        output = https("account", "rotate")
        assert "new ACME account" in output, output
        until("the pause ends with the account", lambda: pages("anew.example") == [str(ports[1])] * 2)
        pass_time(60)
        until("both redirect there", lambda: plain("ahead.example") == ["307 https://ahead.example/?a"] * 2)
        check_greedy(nginx, cluster, ports, https, pages)
        check_pauses(nginx, https, clock, pass_time)
        assert "disabled" in https("off")
        until("none redirects", lambda: plain("shop.example") == ["200 "] * 2)
        clock.write_text("0")  # as that of the DNS servers
        check_wildcard(nginx, other, cluster, ports, https, pages, pass_time)
        check_full(nginx, cluster, ports, https)
    except BaseException:
        subprocess.run(["curl", "-si", f"http://127.0.0.1:{nginx.values['proof']}/.well-known/acme-challenge/TOK-en_1"])
        print((nginx.authority.dir / "log").read_text()[-3000:], https("list"))
        raise
    finally:
        nginx.authority.stop()
        other.stop()
        nginx.stop()
    nginx.inside = []
    (nginx.dir / "conf").write_text(text)
    nginx.start()
