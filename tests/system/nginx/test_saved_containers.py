"""After a boot, nginx does not use the saved address of a container that a restricted container may have taken."""

import contextlib
import functools
import json
import pathlib
import signal
import uuid

import pytest

import namespaces
import previous_release
import requirements
from cluster import Cluster, free_ports, hivemind, until
from site_file import apply, site
from site_proxy import Proxy, announce, start_application

pytestmark = [pytest.mark.plain, pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module"),
              pytest.mark.namespaces("net", "mount")]

# service: (its host, the port of its container or None for an announcement)
SERVICES = {"shop": ("h1", 32768), "wiki": ("h1", 32769), "fixed": ("h1", 32767), "plain": ("h1", None), "blog": ("h2", 32770)}
RESTRICTED = {"wiki"}
start_backend = functools.cache(start_application)  # the backends outlive a test


def list_served(proxy):
    return {name for name in SERVICES if proxy.get(f"{name}.example") == f"200 {name}"}


def start_services(stack, cluster, join):
    engines = requirements.import_module_helper("containers", "fake_engine")
    reader = requirements.import_module_helper("containers", "container_reader").reader
    for host_name in "h1", "h2":
        host = cluster.add(host_name, free_ports(1)[0], "host", f"join: ['127.0.0.1:{join}']\n").start()
        until("the host is ready", host.is_healthy)
        engine = stack.enter_context(contextlib.closing(engines.Engine(host.dir / f"{host_name}.engine")))
        stack.enter_context(reader(cluster, host, engine.server_address))
        for name, (where, port) in SERVICES.items():
            if where == host_name and port:
                engine.run(f"{name}-1", start_backend(name, port), {"hivemind": name}, listens=False, Health={"Status": "healthy"})
            elif where == host_name:
                announce(host, name, start_backend(name, 32771))


def start_cluster(stack):
    """Returns the control node and nginx."""
    namespaces.enter()
    pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").write_text("40000 60999")  # keeps the containers' ports free
    cluster = stack.enter_context(Cluster())
    control = cluster.add("c1", free_ports(1)[0], "control", "control: {bootstrap: true}\n").start()
    until("the control node is ready", control.is_healthy)
    start_services(stack, cluster, control.port)
    proxy = stack.enter_context(Proxy(cluster, "w1", control.port))
    apply(control, *(site(f"{name}.example", name, allow=["127.0.0.1"] if name in RESTRICTED else "any") for name in SERVICES))
    until("nginx serves all sites", lambda: list_served(proxy) == set(SERVICES))
    return control, proxy


def stop_after_saving(control, proxy):
    """The new site shows that the file has all earlier changes."""
    marker = f"{uuid.uuid4()}.example"
    announce(control.cluster.nodes["h2"], "marker", 80, "--vhost", marker)
    until("nginx has saved the table", lambda: marker.encode() in (proxy.dir / "state/table").read_bytes())
    proxy.stop()
    control.kill()


@pytest.mark.full
@pytest.mark.plain_nginx  # nginx loads the module of the previous release
def test_the_previous_release_loads_the_saved_containers():
    module = previous_release.build() / "nginx/ngx_hivemind.so"
    with contextlib.ExitStack() as stack:
        control, proxy = start_cluster(stack)
        stop_after_saving(control, proxy)
        proxy.values["module"] = module
        proxy.start()
        assert list_served(proxy) == set(SERVICES)


def test_after_a_boot_nginx_waits_for_the_cluster_only_where_a_restricted_container_can_have_the_port():
    with contextlib.ExitStack() as stack:
        control, proxy = start_cluster(stack)

        def count_log(text):
            return (proxy.dir / "log").read_text().count(text)

        def reload_nginx():
            starts = count_log("node w1 started")
            proxy.process.send_signal(signal.SIGHUP)
            until("the new node runs", lambda: count_log("node w1 started") > starts)

        def list_notices():
            report = json.loads(hivemind("doctor", "-c", control.file, "--format=json", timeout=60).stdout)
            return {notice["site"] for notice in report["notices"] if notice["rule"] == "saved_addresses"}

        stop_after_saving(control, proxy)
        proxy.start()
        assert list_served(proxy) == set(SERVICES), "a restart without a boot keeps all services"

        namespaces.override_file(stack, control.cluster.dir, "/proc/sys/kernel/random/boot_id", f"{uuid.uuid4()}\n")
        for _ in range(2):
            proxy.stop()
            proxy.start()
            assert list_served(proxy) == {"fixed", "plain", "blog"}
        until("the log names the rule", lambda: count_log("rule=saved_addresses"))
        reload_nginx()
        assert list_served(proxy) == {"fixed", "plain", "blog"}

        control.start()
        until("nginx serves all sites again", lambda: list_served(proxy) == set(SERVICES), 60)
        until("doctor names the services", lambda: list_notices() == {"shop", "wiki"})
        reload_nginx()
        until("the notices are cleared", lambda: not list_notices())
        assert list_served(proxy) == set(SERVICES)

        stop_after_saving(control, proxy)
        proxy.start()
        assert list_served(proxy) == set(SERVICES), "the saved table now belongs to this boot"
