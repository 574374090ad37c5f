"""A drain silences an outage only if it removed the last undrained instance, and only until `undrain`."""

import socket

import pytest

from api_node import Observer
from cluster import Cluster, until
from secure import run_ok

SITES = """sites:
- {name: shop.test, service: shop, allow: any, routes: [{prefix: /api, service: api}]}
- {name: a.test, service: web, allow: any}
- {name: b.test, service: web, allow: any}
"""


class StandbyCluster(Cluster):
    def __enter__(self):
        super().__enter__()
        self.observer = Observer(self)
        self.control = self.observer.node
        self.active, self.standby, self.other = (self.observer.add(name, "host") for name in ("h1", "h2", "h3"))
        (self.dir / "sites.yaml").write_text(SITES)
        run_ok(self.control, "site apply", self.dir / "sites.yaml")
        return self

    def add_pair(self, service, port, *options):
        """Announces an instance on both hosts, and drains the instance of the standby."""
        for host in self.active, self.standby:
            run_ok(host, "announce", service, port, *options)
        run_ok(self.standby, "drain", service, port)

    def list_critical(self):
        return {one["subject"]: one["cause"] for one in self.observer.problems() if one["severity"] == "critical"}

    def expect(self, wanted):
        until(f"the critical problems are {wanted}", lambda: self.list_critical() == wanted, 30)


def test_a_standby_hides_no_failure_of_a_service_site_or_route():
    with StandbyCluster() as cluster:
        cluster.add_pair("mail", 25)
        cluster.add_pair("web", 81, "--vhost", "a.test")
        cluster.add_pair("api", 90)
        run_ok(cluster.other, "announce", "web", 82, "--vhost", "b.test")
        run_ok(cluster.other, "announce", "api", 91, "--vhost", "api.test")
        run_ok(cluster.other, "announce", "shop", 80)
        cluster.expect({})
        cluster.active.kill()
        cluster.expect({"mail": "host_failed", "a.test": "host_failed", "shop.test/api": "host_failed"})

        run_ok(cluster.control, "forget", "h1")
        cluster.expect({"a.test": "no_instance", "shop.test/api": "no_instance"})
        run_ok(cluster.standby, "undrain", "--all")
        cluster.expect({})
        run_ok(cluster.standby, "drain")
        assert cluster.list_critical() == {}


def test_a_withdrawal_beside_a_standby_counts_only_for_declared_sites():
    with StandbyCluster() as cluster:
        cluster.add_pair("mail", 25)
        cluster.add_pair("web", 80)
        for service in "mail", "web":
            run_ok(cluster.active, "withdraw", service)
        cluster.expect({"web": "no_instance"})
        run_ok(cluster.active, "announce", "web", 80)
        run_ok(cluster.active, "drain")
        cluster.expect({})
        run_ok(cluster.active, "withdraw", "web")
        assert cluster.list_critical() == {}


def test_maintenance_of_drained_hosts_is_silent():
    with StandbyCluster() as cluster:
        cluster.add_pair("web", 80)
        run_ok(cluster.other, "announce", "web", 81, "--vhost", "preview.test")
        run_ok(cluster.active, "drain")
        run_ok(cluster.other, "withdraw", "web")
        cluster.active.kill()
        until("h1 is removed", lambda: "h1" not in cluster.control.members())
        assert cluster.list_critical() == {}


def test_the_return_of_a_standby_ends_no_outage():
    with StandbyCluster() as cluster:
        cluster.add_pair("mail", 25)
        for host in cluster.active, cluster.standby:
            host.kill()
            until(f"{host.name} is removed", lambda: host.name not in cluster.control.members())
        cluster.standby.start()
        until("the standby is back", lambda: cluster.control.json("services"))
        assert cluster.list_critical() == {"mail": "host_failed"}
        run_ok(cluster.control, "forget", "mail")
        cluster.expect({})


def test_a_drained_instance_that_is_registered_later_hides_no_outage():
    with StandbyCluster() as cluster:
        run_ok(cluster.standby, "drain")
        run_ok(cluster.other, "announce", "shop", 80)
        run_ok(cluster.other, "withdraw", "shop")
        for service, site, other_site in ("web", "a.test", "b.test"), ("blog", "old.test", "new.test"):
            run_ok(cluster.active, "announce", service, 81, "--vhost", site)
            run_ok(cluster.other, "announce", service, 82, "--vhost", other_site)
        cluster.active.kill()
        outages = {"shop": "no_instance", "a.test": "no_instance", "old.test": "host_failed"}
        cluster.expect(outages)
        for _ in range(2):
            run_ok(cluster.standby, "announce", "shop", 80)
            run_ok(cluster.standby, "announce", "web", 81, "--vhost", "a.test")
            assert cluster.list_critical() == outages
            for service in "shop", "web":
                run_ok(cluster.standby, "withdraw", service)
        run_ok(cluster.standby, "announce", "blog", 81, "--vhost", "old.test")
        assert cluster.list_critical() == outages


def test_a_deployment_on_a_drained_host_is_silent():
    with StandbyCluster() as cluster:
        for command in "announce web 80", "withdraw web", "announce web 80", "drain", "withdraw web", "announce web 81":
            run_ok(cluster.active, *command.split())
        cluster.expect({})


@pytest.mark.parametrize("has_standby", (True, False))
def test_the_drain_of_a_shutdown_silences_nothing(has_standby):
    with StandbyCluster() as cluster:
        if has_standby:
            cluster.add_pair("mail", 25)
        run_ok(cluster.active, "announce", "mail", 25)
        cluster.active.stop()
        cluster.active.start(env={"RUNTIME_DIRECTORY": str(cluster.dir)})
        until("h1 is ready", cluster.active.is_healthy)
        (cluster.dir / "machine-ends").touch()  # as the unit does
        run_ok(cluster.active, "drain")
        cluster.expect({"mail": "host_failed"})


def test_undrain_ends_the_silence_of_a_dead_instance():
    with StandbyCluster() as cluster:
        with socket.create_server(("", 0)) as application:
            run_ok(cluster.active, "announce", "mail", application.getsockname()[1], "--check", "tcp", "--wait-healthy")
            run_ok(cluster.active, "drain")
        assert cluster.list_critical() == {}
        assert cluster.active.cli("undrain", "--timeout", "1s").returncode != 0
        cluster.expect({"mail": "waiting"})
        assert not cluster.control.json("services")[0]["served"]
