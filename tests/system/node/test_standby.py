"""A drain silences an outage only if it removed the last undrained instance, and only until `undrain`."""

import socket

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
        run_ok(cluster.standby, "undrain")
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


def test_the_drain_of_a_shutdown_silences_nothing():
    with StandbyCluster() as cluster:
        cluster.add_pair("mail", 25)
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
