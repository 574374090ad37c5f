"""Cloned machines: `hivemind join --move --name` and `--rename`, on machines with systemd."""

import contextlib
import subprocess

import pytest

import machine
from cluster import until
from installed import install
from machine_commands import read

pytestmark = [
    pytest.mark.full,
    pytest.mark.plain,
    pytest.mark.machines,
    pytest.mark.needs("nginx_module"),
]


def test_a_clone_does_not_replace_its_offline_original():
    """The clone takes neither the services nor the membership of its original. --rename takes the services along."""
    with contextlib.ExitStack() as stack:
        first, original, clone, third = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}")) for n in range(1, 5)]
        for host in (first, original, clone, third):
            install(host)
        first.run("hivemind init")

        def token():
            return first.run("hivemind token create --roles host").stdout.strip()

        def hosts_of_shop():
            return [one["host"] for one in read(first, "services") if one["service"] == "shop"]

        def voters():
            return {one["name"]: one["addr"] for one in read(first, "members --all")["members"] if "voter" in one["state"]}

        for host in (original, third):
            host.run("hivemind join " + first.run("hivemind token create").stdout)
        until("there are three voters", lambda: len(voters()) == 3, 60)
        original.run("hivemind announce shop 8080 && systemctl stop hivemind")
        original.run("tar cf /root/disk.tar /etc/hivemind /var/lib/hivemind /etc/passwd /etc/group")
        clone.put(original.root / "root/disk.tar", "/root/disk.tar")
        clone.run("tar xf /root/disk.tar --numeric-owner -C /; systemctl start hivemind")
        until("the clone runs as m2", lambda: clone.run("hivemind status", check=False).returncode == 0, 60)
        assert clone.run(f"hivemind join --rename a --name b {token()}", check=False).returncode == 2
        clone.run("systemctl enable hivemind-containers")
        clone.run(f"hivemind join --move --name trial {token()}")
        assert clone.run("systemctl is-enabled hivemind-containers", check=False).stdout.strip() == "disabled"
        assert "member_left" not in first.run("hivemind events --format json").stdout
        assert "trial" not in hosts_of_shop()
        original.run("systemctl start hivemind")
        until("the original is healthy", lambda: original.run("hivemind status", check=False).returncode == 0, 60)
        until("the original votes", lambda: voters().get("m2") == f"{original.address}:9610", 60)
        until("the original serves the shop", lambda: [one["addr"] for one in read(first, "services shop")] == [f"{original.address}:8080"])

        clone.run("hivemind announce shop 8080")
        clone.run(f"hivemind join --rename final {token()}")
        until("the service follows the new name", lambda: "final" in hosts_of_shop() and "trial" not in hosts_of_shop())


def test_a_clone_can_be_renamed_manually():
    test_a_clone_of_a_machine_with_nginx_becomes_a_new_member(by_hand=True)


def test_a_clone_of_a_machine_with_nginx_becomes_a_new_member(by_hand=False):
    """What doctor proposes gives both of its nodes keys of their own, and so does what status says."""
    with machine.Machine("m1", "10.9.0.1") as first, machine.Machine("m2", "10.9.0.2") as copy:
        for host in (first, copy):
            install(host, "nginx")
        with machine.Machine("m3", "10.9.0.3") as original:
            install(original, "nginx")
            first.run("hivemind init")
            original.run("hivemind join " + first.run("hivemind token create").stdout)
            files = subprocess.run(["tar", "c", "--numeric-owner", "-C", original.root, "etc/hivemind", "etc/nginx", "var/lib/hivemind",
                                       "var/lib/nginx/hivemind", "etc/passwd", "etc/group"], stdout=subprocess.PIPE)
            assert files.returncode <= 1 # 1: the running node has changed a file
            subprocess.run(["tar", "x", "--numeric-owner", "-C", copy.root], input=files.stdout, check=True)
            copy.run("systemctl restart --no-block hivemind nginx")
            proposed = "hivemind join --move --name m3-2 -"
            until("doctor has the way out", lambda: proposed in copy.run("hivemind doctor", check=False).stdout)
            assert "--move --name NEW TOKEN` to generate new keys" in copy.run("hivemind status", check=False).stdout
            if by_hand:
                copy.run("systemctl stop hivemind; sed -i 's/^name: .*/name: m3-2/' /etc/hivemind/hivemind.yaml; rm -r /var/lib/hivemind/*")
                proposed = "hivemind join -"
            copy.run(f"echo {first.run('hivemind token create').stdout.strip()} | {proposed}")
            members = first.run("hivemind members --all").stdout
            assert all(f"\n{name} " in members for name in ("m3", "m3-nginx", "m3-2", "m3-2-nginx")), members
