"""What DNS, `doctor` and `site apply` conclude from the addresses of instances, on two machines with nginx."""

import contextlib
import subprocess

import pytest

import namespaces
from cluster import ENVIRONMENT, Cluster, free_ports, until
from propagation import wait_until_applied
from secure import run_ok
from site_cluster import CONFIG, GeneratedProxy
from site_file import apply, route, site, try_apply
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module", "dig"),
              pytest.mark.namespaces("net")]

FIRST, SECOND, BRIDGE, DEVICE, PRINTER = "10.8.0.1", "10.8.0.2", "10.9.0.254", "172.19.0.2", "172.19.0.3"
SHOP = "www.corp.internal"


class Machines(contextlib.ExitStack):
    """Two hosts, each with an nginx at its address. The first host is also the control node and the DNS server."""

    def __enter__(self):
        namespaces.enter()
        for address in FIRST, SECOND:
            subprocess.run(["ip", "addr", "replace", address, "dev", "lo"], check=True)
        with contextlib.ExitStack() as stack:
            cluster = stack.enter_context(Cluster())
            first, second, self.dns = free_ports(3)
            dns = f"dns: {{listen: ['127.0.0.1:{self.dns}'], zones: [{{name: corp.internal, transfer: {{to: [127.0.0.1]}}}}]}}\n"
            self.first = cluster.add("m1", first, "control, dns, host", f"control: {{bootstrap: true}}\n{dns}", host=FIRST).start()
            until("the control node is ready", self.first.is_healthy)
            self.second = cluster.add("m2", second, "host", f"join: ['{FIRST}:{first}']\n", host=SECOND).start()
            self.proxies = []
            for name, address in ("m1", FIRST), ("m2", SECOND):
                proxy = GeneratedProxy(cluster, f"{name}-nginx", first)
                proxy.config = CONFIG.replace("join 127.0.0.1", f"join {FIRST}").replace("listen 127.0.0.1", f"listen {address}")
                self.proxies.append(stack.enter_context(proxy))
            until("the host is ready", self.second.is_healthy)
            self.push(stack.pop_all())
        return self

    def read_addresses(self, *question):
        lines = subprocess.run(["dig", "@127.0.0.1", "-p", str(self.dns), "+noall", "+answer", *question], text=True,
                               capture_output=True, check=False).stdout.splitlines()
        return {line.split()[-1] for line in lines if line.startswith(f"{SHOP}.")}

    def expect_addresses(self, *addresses):
        """Waits for the live answer, and for the committed zone."""
        for question in (SHOP, "A"), ("corp.internal", "AXFR"):
            until(f"{question} has {addresses}", lambda question=question: self.read_addresses(*question) == set(addresses))


def test_dns_lists_only_the_machine_that_reaches_a_private_address():
    with Machines() as machines:
        first, second = machines.first, machines.second
        apply(first, site(SHOP, "shop"))
        machines.expect_addresses(FIRST, SECOND)
        announce(second, "shop", 8080, "--address", DEVICE)
        machines.expect_addresses(SECOND)

        for host, options in (first, ("--address", DEVICE)), (second, ("--check", "none")):
            announce(host, "shop", 8081, *options)
            machines.expect_addresses(FIRST, SECOND)
            run_ok(host, "withdraw shop 8081")
            machines.expect_addresses(SECOND)

        announce(second, "nginx-sites", 80, "--check", "none")
        run_ok(second, "drain nginx-sites --force")
        machines.expect_addresses(FIRST)
        run_ok(second, "undrain nginx-sites")
        machines.expect_addresses(SECOND)

        assert first.stop() == 0
        until("the DNS server is ready", first.start().is_healthy, 60)
        machines.expect_addresses(SECOND)
        run_ok(second, "withdraw shop --force")
        machines.expect_addresses(FIRST, SECOND)
        announce(second, "shop", 8080, "--address", DEVICE)
        machines.proxies[1].stop()
        machines.expect_addresses(FIRST)


def test_doctor_notes_an_appliance_that_depends_on_one_host():
    def is_noted(host, service):
        command = [*host.inside, host.program, "doctor", "--socket", host.socket]
        report = subprocess.run(command, env=ENVIRONMENT, text=True, capture_output=True, check=False).stdout
        return f"only this host announces service {service} " in report

    namespaces.enter()
    with contextlib.closing(namespaces.Net(1)) as net, Cluster() as cluster:
        net.add(f"{BRIDGE}/24")
        port, = free_ports(1)
        first = cluster.add("m1", port, "control, host", "control: {bootstrap: true}\n", host=BRIDGE).start()
        until("the control node is ready", first.is_healthy)
        second = cluster.add("m2", port, "host", f"join: ['{BRIDGE}:{port}']\n", host=net.namespaces[0].address)
        second.inside = net.namespaces[0].inside
        until("the host is ready", second.start().is_healthy)
        for host, service, address in (first, "films", DEVICE), (first, "guest", "10.9.0.50"), (second, "printer", PRINTER):
            announce(host, service, 8080, "--address", address, "--check", "none")
        until("doctor notes the appliance", lambda: is_noted(first, "films"))
        assert not is_noted(first, "guest")

        proxy = GeneratedProxy(cluster, "m1-nginx", port)
        proxy.config = CONFIG.replace("join 127.0.0.1", f"join {BRIDGE}").replace("listen 127.0.0.1", f"listen {BRIDGE}")
        with proxy:
            until("the only nginx machine gets no note", lambda: not is_noted(first, "films"))
            assert is_noted(second, "printer")
            announce(first, "printer", 8080, "--address", PRINTER, "--check", "none")
            until("a second host ends the note", lambda: not is_noted(second, "printer"))


def test_site_apply_names_the_ways_around_a_new_restriction():
    def list_ports(*sites):
        done = try_apply(control, *sites)
        assert done.returncode == 0, done
        return "\n".join(line for line in done.stdout.splitlines() if "connect directly" in line)

    with Machines() as machines:
        control = machines.first
        for service, port, options in ("shop", 8080, ()), ("shop", 8081, ("--vhost", "preview.corp.internal")), ("api", 9000, ()):
            announce(machines.second, service, port, "--check", "none", *options)
        for host in control, machines.second:
            announce(host, "films", 8096, "--address", DEVICE, "--check", "none")
        wait_until_applied(control, machines.second)
        assert list_ports({"name": "films.corp.internal", "service": "films", "allow": ["private"]}).count(DEVICE) == 1
        api = route("/api", "api")
        assert not list_ports(site(SHOP, "shop", api))
        warning = list_ports(site(SHOP, "shop", api | {"allow": "private"}))
        assert f"the service api at {SECOND}:9000 " in warning and "8080" not in warning, warning
        warning = list_ports(site(SHOP, "shop", api | {"allow": "private"}, allow="private"))
        assert f"the service shop at {SECOND}:8080 " in warning and "9000" not in warning, warning
        assert not list_ports(site(SHOP, "shop", api | {"allow": "private"}, allow=["private", "203.0.113.7"]))

        wiki = site("wiki.corp.internal", "wiki", route("/setup/index.php", allow="private"))
        refused = try_apply(control, wiki)
        assert refused.returncode == 1 and "Restrict the prefix /setup instead" in refused.stderr, refused
        apply(control, wiki, options=["--force"])
        assert "bypass the restriction of wiki.corp.internal/setup/index.php" in control.cli("doctor").stdout
        apply(control, wiki | {"timeout": "5s"})
