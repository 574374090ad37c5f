"""`hivemind join` on machines that run nginx, on bare Debians with systemd."""

import re
import socket

import pytest

import machine
from cluster import until
from dnsquery import A, lookup
from installed import install
from machine_commands import new_token, read
from machine_nginx import WEB, fetch, find_nginx_processes

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.machines, pytest.mark.needs("nginx_module")]


def test_nginx_can_join_after_its_machine():
    """On a machine whose roles were chosen, nginx becomes a member by the command that `join` prints."""
    with machine.Machine("m1", "10.9.0.1") as first, machine.Machine("m2", "10.9.0.2") as second:
        install(first)
        install(second, "nginx")
        first.run("hivemind init --zone corp.test")
        first.run("sed -i 's/^    - name: corp.test/&\\n    - name: _msdcs.corp.test/' /etc/hivemind/hivemind.yaml; systemctl reload hivemind")
        until("it has a zone that is no domain name", lambda: "_msdcs" in first.run("hivemind dns zones").stdout)
        second.run("hivemind join --role host " + first.run("hivemind token create").stdout)
        output = second.run("hivemind join").stdout
        assert "Install nginx" not in output and "NAME.corp.test" in output, output
        command = re.search(r"reverse proxy: .*\n +(.*)", output)[1]
        output = second.run(command, check=False, timeout=30).stderr  # its node may not let an nginx in
        first.run(re.search("`(hivemind allow m2 nginx)`", output)[1])
        output = second.run(command).stdout
        assert "`hivemind help declared-sites`" in output and "site apply" not in output and "--vhost" not in output, output
        assert r"corp\.test" in second.run("nginx -T").stdout
        assert "m2-nginx" in [m["name"] for m in read(first, "members --all")["members"]]
        output = second.run("hivemind role remove host", check=False).stderr  # `join` has written that file
        assert "role host is set in /etc/hivemind/hivemind.yaml:" in output, output

        # nginx keeps its zones when no DNS server reports them.
        first.run("systemctl stop hivemind")
        for command in "hivemind join --dry-run", "systemctl stop hivemind; hivemind join --dry-run":
            assert r"corp\.test" in second.run(command).stdout
        # The node is asked once it runs.
        first.run("systemctl start hivemind")
        second.run("rm /etc/nginx/conf.d/hivemind.conf")
        assert "NAME.corp.test" in second.run("hivemind join").stdout
        assert r"corp\.test" in second.run("nginx -T").stdout


def test_a_repeated_join_adds_no_nginx():
    with machine.Machine("m1", "10.9.0.1") as first, machine.Machine("m2", "10.9.0.2") as second:
        install(first)
        install(second, "nginx")
        first.run("hivemind init")
        join = "hivemind join " + first.run("hivemind token create --roles control,dns,host").stdout
        second.run(join)
        assert "nothing to change" in second.run(join).stdout
        second.write("/etc/hivemind/conf.d/nginx.yaml", "services: [{name: own, port: 80}]\n")
        assert "nginx is not a cluster member" in second.run(f"{join.strip()} && rm /etc/hivemind/conf.d/nginx.yaml").stdout
        # But it finishes what an earlier run has begun.
        second.write("/etc/nginx/conf.d/bad.conf", "nonsense;")
        assert "did not finish" in second.run("hivemind join --role nginx", check=False).stderr
        assert "nginx are running" in second.run("rm /etc/nginx/conf.d/bad.conf; hivemind join").stdout
        first.run("hivemind revoke m2-nginx")
        until("nginx has a new key", lambda: second.run(join, check=False).returncode == 0
              and "m2-nginx" in first.run("hivemind members --all").stdout, 60)
        second.run("rm /etc/nginx/*/80-hivemind.conf /etc/nginx/conf.d/hivemind.conf /etc/hivemind/*.d/nginx.yaml; "
                   "systemctl restart nginx hivemind")
        assert "nothing to change" in second.run(join).stdout


def test_no_vip_for_an_nginx_that_waits():
    with machine.Machine("m1", "10.9.0.1") as first, machine.Machine("m2", "10.9.0.2") as second:
        install(first, "nginx")
        install(second, "nginx")
        first.run("hivemind init --roles control,dns,host,nginx,vip; hivemind vip add 10.9.0.100 --service nginx-sites")
        second.run("hivemind join --role host " + first.run("hivemind token create").stdout)
        first.run("hivemind allow m2 vip")
        second.run("hivemind role add vip")
        # A failed setup restores nginx's previous files, so only an interrupted setup leaves a waiting nginx node.
        setup = second.run("hivemind init --roles nginx >/dev/null 2>&1 & echo $!").stdout
        until("the nginx node runs", lambda: find_nginx_processes(second, "hivemind node"))
        second.run(f"kill -KILL {setup}")
        until("the nginx node waits for authorization", lambda: "hivemind allow m2 nginx" in second.run(
            "hivemind status --socket /run/hivemind/m2-nginx.sock 2>&1", check=False).stdout)
        until("it passes its check", lambda: re.search("m2 .*passing", first.run("hivemind services nginx-sites").stdout))
        output = first.run("hivemind vip move 10.9.0.100 m2", check=False).stderr
        assert "nginx on that host is not a cluster member" in output, output
        first.run("hivemind allow m2 nginx")
        until("it moves", lambda: first.run("hivemind vip move 10.9.0.100 m2", check=False).returncode == 0)
        # Its holder gives nginx up, and the other nginx cannot take it.
        first.run("hivemind drain")
        second.run("rm /etc/hivemind/conf.d/nginx.yaml; systemctl reload hivemind")
        until("that is told", lambda: "does not announce service nginx-sites" in first.run("hivemind doctor", check=False).stdout)


def test_a_revoked_nginx_loses_its_vip():
    """That nginx passes its check, but its routes grow old."""
    with machine.Machine("m1", "10.9.0.1") as first, machine.Machine("m2", "10.9.0.2") as second:
        def leads_to(address):
            until(f"DNS gives {address}", lambda: [address] == [
                socket.inet_ntoa(data) for _, _, data in (lookup((first.address, 53), "shop.corp.test", A) or (0, []))[1]])

        def wait_for_doctor(text):
            until(f"doctor says: {text}", lambda: text in first.run("hivemind doctor", check=False).stdout)

        install(first, "nginx")
        install(second, "nginx")
        first.run("hivemind init --zone corp.test; hivemind role add vip")
        second.run("hivemind join --role host --role nginx " + first.run("hivemind token create").stdout)
        first.run("hivemind allow m2 vip")
        second.run("hivemind role add vip")
        first.run("hivemind announce shop 80 --vhost shop.corp.test")
        until("it is added", lambda: first.run("hivemind vip add 10.9.0.100 --sites", check=False).returncode == 0)
        until("m2 has it", lambda: first.run("hivemind vip move 10.9.0.100 m2", check=False).returncode == 0)
        leads_to("10.9.0.100")
        first.run("hivemind role remove vip; hivemind revoke m2-nginx")
        leads_to("10.9.0.1")
        wait_for_doctor("nginx on m2 is not a cluster member")
        until("nginx has a new key", lambda: second.run(f"hivemind join {new_token(first)}", check=False).returncode == 0
              and "m2-nginx" in first.run("hivemind members --all").stdout, 60)
        leads_to("10.9.0.100")
        first.run("hivemind role add vip; hivemind revoke m2-nginx")
        until("m1 takes it", lambda: "10.9.0.100" in first.run("ip addr").stdout)
        leads_to("10.9.0.100")
        first.run("hivemind drain")
        assert "nginx on that host is not a cluster member" in first.run("hivemind vip move 10.9.0.100 m2", check=False).stderr
        first.run("hivemind undrain; rm /etc/hivemind/conf.d/roles.yaml; systemctl restart hivemind")
        wait_for_doctor("nginx on m2 is not a cluster member")


def test_a_revoked_nginx_rejoins_without_a_trusted_list():
    """`hivemind join` removes the list if nginx learns of its revocation while the command runs."""
    with machine.Machine("m1", "10.9.0.1") as host:
        install(host, "nginx")
        host.run("hivemind init --zone corp.test; hivemind revoke m1-nginx")
        host.run("systemctl stop nginx; rm /var/lib/nginx/hivemind/node/trusted; systemctl start nginx")
        until("doctor proposes a token", lambda: "hivemind join -  #" in host.run("hivemind doctor", check=False).stdout)
        host.run("hivemind join -", text=new_token(host) + "\n")
        assert "m1-nginx" in host.run("hivemind members --all").stdout


def test_a_token_for_nginx_enrolls_the_name_of_nginx():
    """Without --role, `join` must learn the token's roles before the token's only use binds a name."""
    with machine.Machine("m1", "10.9.0.1") as first, machine.Machine("m2", "10.9.0.2") as proxy:
        install(first)
        install(proxy, "nginx")
        first.run("hivemind init")
        proxy.run(f"hivemind join {new_token(first, '--roles nginx')}")
        assert sorted(m["name"] for m in read(first, "members --all")["members"]) == ["m1", "m2-nginx"]


def test_nginx_joins_without_a_daemon():
    """A proxy needs no daemon beside nginx."""
    with machine.Machine("m1", "10.9.0.1") as first, machine.Machine("m2", "10.9.0.2") as proxy:
        install(first, "nginx")
        install(proxy, "nginx")
        first.write("/etc/nginx/conf.d/app.conf", WEB)
        output = first.run("hivemind init").stdout
        join = re.search(r"hivemind join hm1-\w+@10.9.0.1", output)[0] + " --role nginx"
        # As `join` leaves them when it is cut off. A second cluster with this key would be in the way of the first.
        proxy.write("/etc/hivemind-join.secret", "")
        proxy.write("/etc/hivemind/cluster.key", first.read("/etc/hivemind/cluster.key"))
        proxy.run("chmod 600 /etc/hivemind/cluster.key")
        refused = "To finish joining"
        assert refused in proxy.run("hivemind init", check=False).stderr
        assert "nginx is running;" in proxy.run(join).stdout
        output = proxy.run("hivemind init", check=False).stderr
        assert refused in output and "`--role nginx`" in output, output
        assert not (proxy.root / "etc/hivemind/hivemind.yaml").exists()
        print(first.run("hivemind announce web 8080 --vhost web.home.arpa").stdout)
        got = fetch("web.home.arpa", proxy.address)
        assert got == (200, "served web.home.arpa\n"), got
        assert "nothing to change" in proxy.run(join).stdout
        assert "no problems found" in proxy.run("systemctl enable hivemind; hivemind doctor").stdout
        assert "--like m2 means --roles nginx\n" in first.run("hivemind token create --like m2").stderr
        # The data of a daemon shows that its configuration was lost.
        report = proxy.run("mkdir -p /var/lib/hivemind/m2; hivemind doctor; rmdir /var/lib/hivemind/m2").stdout
        assert "no problems found" in proxy.run(re.search(r"hivemind doctor --socket \S+", report)[0]).stdout
        key = "/var/lib/nginx/hivemind/node/node.key"
        assert "node.key" not in first.run("hivemind doctor", check=False).stdout
        assert f"{key} is missing" in first.run(f"rm {key}; hivemind doctor", check=False).stdout
        before, move = proxy.read(key), f"hivemind join --role nginx --rename edge {first.run('hivemind token create').stdout}"
        proxy.run(move)
        assert proxy.read(key) != before
        assert "nothing to change" in proxy.run(move).stdout
        assert [m["name"] for m in read(first, "members --all")["members"] if m["name"][:2] != "m1"] == ["edge-nginx"]
        assert fetch("web.home.arpa", proxy.address)[0] == 200
        # Without its data it needs the keys of the control nodes again.
        proxy.run("hivemind leave; systemctl stop nginx; rm -r /var/lib/nginx/hivemind/node")
        assert "received the cluster key" in proxy.run(f"hivemind join --role nginx --name edge {first.run('hivemind token create').stdout}").stdout
