"""What the commands say about settings that affect other versions, about wildcards, and about restored splits."""

import shutil

import pytest

from cluster import Cluster, free_ports, hivemind, until

SHOP = "--vhost shop.corp.internal"


@pytest.fixture
def node():
    with Cluster() as cluster:
        port, dns = free_ports(2)
        control = cluster.add("c1", port, "control, dns, host", f"control: {{bootstrap: true}}\ndns: {{listen: ['127.0.0.1:{dns}'], "
                              "zones: [{name: corp.internal}], vhosts_allow: [corp.internal, '*.apps.corp.internal']}\n").start()
        until("the node is ready", control.is_healthy)
        announce(control, f"web 8081 {SHOP} --tag v1 --route /old=api")
        until("the split is committed", lambda: control.cli("split", "web", "v1=100").returncode == 0)
        yield control


def run(node, line, code=0):
    done = node.cli(*line.split())
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def announce(node, arguments):
    return run(node, f"announce {arguments} --check none")


def test_versions_that_disagree_on_https(node):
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


def test_settings_that_affect_the_live_version(node):
    for options, affects in ((f"{SHOP} --route /api=api", True), (f"{SHOP} --route /old=api", False),
                             (f"{SHOP} --route /old=api,strip", True), ("--vhost new.corp.internal --route /api=api", False),
                             ("--vhost new.corp.internal --internal", True), ("--vhost new.corp.internal --public", False),
                             ("--sticky", False), (f"{SHOP} --route /api=api --tag v1", False)):
        assert ("affects the live version 'v1'" in announce(node, f"web 8082 --tag v2 {options}")) == affects, options
    run(node, "split web v1=100 v2=0")
    assert "sticky also affects the live version 'v1'" in announce(node, "web 8082 --tag v2 --sticky")


def test_subdomains_that_are_more_open_than_their_wildcard(node):
    subdomains = {"open": "", "wider": "--allow-from 192.0.2.0/23", "other": "--allow-from 10.0.0.1,2001:db8::1",
                  "narrower": "--allow-from 192.0.2.7,10.1.0.0/16", "private": "--internal"}
    for name, option in subdomains.items():
        announce(node, f"{name} 8090 --vhost {name}.apps.corp.internal {option}")
    wildcard = "apps 8091 --vhost *.apps.corp.internal"
    assert "subdomain" not in announce(node, wildcard)

    def list_named(output):
        return {name for name in subdomains if f"{name}.apps.corp.internal {'admits more' if subdomains[name] else 'is public'}" in output}

    assert list_named(announce(node, f"{wildcard} --internal --allow-from 192.0.2.0/24")) == {"open", "wider", "other"}
    assert list_named(hivemind("doctor", "-c", node.file).stdout) == {"open", "wider", "other"}
    assert list_named(announce(node, f"{wildcard} --allow-from 10.0.0.0/8,192.0.0.0/16")) == {"open", "other", "private"}


def test_a_port_of_a_public_and_a_restricted_service(node):
    warning = "the public service web shares 127.0.0.1:8081 with the restricted service wiki"
    wiki = "--vhost wiki.corp.internal"
    assert "shares" not in announce(node, f"wiki 8082 {wiki} --internal")
    assert warning in announce(node, "wiki 8081"), "an instance without a virtual host serves the restricted site"
    run(node, "withdraw wiki 8082")
    assert warning in run(node, f"announce wiki 8081 {wiki}", code=1), "the stored allowlist applies"
    assert warning in announce(node, f"web 8081 {SHOP} --tag v1")
    assert warning in hivemind("doctor", "-c", node.file).stdout
    assert "shares" not in announce(node, f"web 8081 {SHOP} --tag v1 --internal")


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
