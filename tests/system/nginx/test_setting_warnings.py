"""What the commands say about settings that affect other versions, about sites and ports, and about restored splits."""

import shutil

import pytest

from cluster import Cluster, free_ports, hivemind, until
from site_file import force, route, site

SHOP = "--vhost shop.corp.internal"


@pytest.fixture
def node():
    with Cluster() as cluster:
        port, dns = free_ports(2)
        control = cluster.add("c1", port, "control, dns, host", f"control: {{bootstrap: true}}\ndns: {{listen: ['127.0.0.1:{dns}'], "
                              "zones: [{name: corp.internal}], vhosts_allow: [corp.internal, '*.apps.corp.internal']}\n").start()
        until("the node is ready", control.is_healthy)
        announce(control, f"web 8081 {SHOP} --tag v1")
        until("the split is committed", lambda: control.cli("split", "web", "v1=100").returncode == 0)
        yield control


def run(node, line, code=0):
    done = node.cli(*line.split())
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def announce(node, arguments):
    return run(node, f"announce {arguments} --check none")


def test_versions_that_disagree_on_https_cause_a_warning(node):
    warning = "'v2' of service web has --backend-https, but 'v1' does not"
    assert warning not in announce(node, "web 8082 --tag v2 --backend-https")
    assert warning in run(node, "split web v1=100 v2=0", code=1)
    assert node.json("split")[0]["shares"] == {"v1": 100}
    assert "uses HTTPS for all" in run(node, "split web v1=100 v2=0 --force")
    assert node.json("announce", "web", "8082", "--tag=v2", "--backend-https", "--check=none")["mixed_protocols"] is True
    assert warning in announce(node, "web 8082 --tag v2 --backend-https")
    assert warning in hivemind("doctor", "-c", node.file).stdout
    assert node.json("split", "web", "v2=100", "v3=0")["mixed_protocols"] is False
    assert node.json("split", "web", "--clear")["mixed_protocols"] is True


def test_settings_that_affect_the_live_version_cause_a_warning(node):
    assert "affects the live version" not in announce(node, "web 8082 --tag v2 --sticky")
    run(node, "split web v1=100 v2=0")
    assert "sticky also affects the live version 'v1'" in announce(node, "web 8082 --tag v2 --sticky")


def test_announce_describes_the_rules_of_its_names(node):
    force(node, site("wiki.corp.internal", "wiki", allow=["private"], redirects=["old.corp.internal"]),
          site("*.apps.corp.internal", "shop", route("/api", "api")))
    output = announce(node, "wiki 8090 --vhost wiki.corp.internal --vhost open.corp.internal")
    assert "open.corp.internal has the guard / from the sites of its service: allow private" in output
    assert "declared as a redirect" in announce(node, "wiki 8091 --vhost old.corp.internal")
    output = announce(node, "pr1 8092 --vhost pr1.apps.corp.internal")
    assert "pr1.apps.corp.internal inherits the route /api to service api from *.apps.corp.internal" in output
    assert "not declared" not in output


def test_announce_prints_the_guards_of_an_undeclared_name(node):
    force(node, site("www.corp.internal", "shop", route("/admin", allow=["private"]), route("/api", "api"),
                     route("/metrics", "metrics", allow=["private"])),
          site("blog.corp.internal", "blog"), site("*.apps.corp.internal", "previews", allow=["private"]))
    for service, port, prefix in ("shop", 8090, "/admin"), ("metrics", 8091, "/metrics"):
        assert f"{service}-pr.corp.internal has the guard {prefix} " in announce(node, f"{service} {port} --vhost {service}-pr.corp.internal")
    for harmless in ("shop 8092", "shop 8093 --vhost www.corp.internal", "shop 8094 --vhost pr1.apps.corp.internal",
                     "api 8095 --vhost api.corp.internal", "blog 8096 --vhost news.corp.internal"):
        assert "guard" not in announce(node, harmless), harmless


def test_a_port_shared_by_public_and_restricted_services_causes_a_warning(node):
    warning = "the public service web shares 127.0.0.1:8081 with the restricted service wiki"
    force(node, site("wiki.corp.internal", "wiki", allow=["private"]))
    assert "shares" not in announce(node, "wiki 8082")
    assert warning in announce(node, "wiki 8081"), "an instance without a virtual host serves the restricted site"
    assert warning in announce(node, "wiki 8081 --vhost wiki.corp.internal")
    assert warning in announce(node, f"web 8081 {SHOP} --tag v1")
    assert warning in hivemind("doctor", "-c", node.file).stdout
    force(node, site("shop.corp.internal", "web", allow=["private"]))
    assert "shares" not in announce(node, f"web 8081 {SHOP} --tag v1")


LOGIN = {"service": "sso", "path": "/check"}
ADMIN = route("/admin", allow=["private"])


@pytest.mark.parametrize("names", [False, True])
def test_a_shared_port_is_compared_path_by_path(node, names):
    def announce_service(service):
        return announce(node, f"{service} 8090" + (f" --vhost {service}.corp.internal" if names else ""))

    announce_service("old")
    for offered, restricted, path in (([], [ADMIN], "/admin"), ([], [route("/app", login=LOGIN)], "/app"),
                                      ([ADMIN], [route("/admin", allow=["10.0.0.1"])], "/admin"),
                                      ([ADMIN, route("/admin/help", allow="any")], [ADMIN], "/admin/help"),
                                      ([ADMIN, route("/app", login=LOGIN)], [ADMIN, route("/app", login=LOGIN)], None)):
        force(node, site("old.corp.internal", "old", *offered), site("new.corp.internal", "new", *restricted))
        for output in announce_service("new"), hivemind("doctor", "-c", node.file).stdout:
            warning = f"service old shares 127.0.0.1:8090 with the restricted service new, so its clients reach {path} of"
            assert (warning in output) if path else ("shares" not in output), output
            assert "service new shares" not in output


def test_a_shared_port_has_the_rules_of_the_names_that_its_instances_serve(node):
    force(node, site("www.corp.internal", "app", ADMIN), site("*.apps.corp.internal", "previews", allow=["private"]),
          site("api.corp.internal", "web", route("/v1", "api", strip=True, allow=["private"])))
    for port, instance in enumerate(("app {} --vhost pr1.corp.internal", "pr2 {} --vhost pr2.apps.corp.internal", "api {}",
                                     "pr3 {} --vhost pr3.apps.corp.internal --internal"), 8090):
        announce(node, f"blog {port}")
        assert f"the public service blog shares 127.0.0.1:{port}" in announce(node, instance.format(port)), instance


def test_a_refused_split_blames_no_other_change(node):
    assert "newer change" not in run(node, "split web v1=90 v9=10", code=1)


def test_a_restore_lists_its_splits(node):
    backup = node.cluster.dir / "control.backup"
    assert node.cli("control backup", backup).returncode == 0
    node.kill()
    shutil.rmtree(node.data)
    for option in "--check", "--yes":
        done = hivemind("control", "restore", backup, "-c", node.file, option)
        assert done.returncode == 0 and "web: v1=100\n" in done.stdout, done
