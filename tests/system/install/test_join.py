"""From one machine to four with `hivemind init` and `hivemind join`, on bare Debians with systemd. The cluster
decides which machines become control nodes, and a second run changes nothing."""

import contextlib
import json
import re
import subprocess
import time

import pytest

import machine
from cluster import until
from dnsquery import A, NOERROR, lookup
from installed import install
from machine_commands import new_token, read
from machine_nginx import WEB, fetch

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.machines, pytest.mark.needs("nginx_module")]


def controls(host):
    return sorted(m["name"] for m in read(host, "members --all")["members"] if "control" in m["roles"])


@pytest.mark.slow
def test_machines_join_concurrently_and_serve_dns_and_sites():
    with contextlib.ExitStack() as stack:
        first, *others = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}"))
                          for n in range(1, 5)]
        for host in (first, *others):
            install(host)
        output = first.run("hivemind init --zone corp.test").stdout
        print(output)
        offered = re.search(r"add a machine: +hivemind join (hm1-\w+@10.9.0.1)\n", output)[1]
        again = first.run("hivemind init --zone corp.test").stdout
        assert "hm1-" not in again and "`hivemind token create` on a control node" in again, again
        tokens = [offered, new_token(first), new_token(first)]
        token = tokens[1]
        # Two zones without names of hosts: one of records alone, and a copy whose primary answers nobody.
        zones = "".join(f"\n    - {{name: {zone}, sources: [{source}]}}" for zone, source in
                        (("moved.test", "records"), ("old.test", "{secondary: {from: [10.9.0.250]}}")))
        path = "/etc/hivemind/hivemind.yaml"
        first.write(path, first.read(path).replace("    - name: corp.test", "    - name: corp.test" + zones))
        first.run("systemctl reload hivemind")

        others[0].run(f"hivemind join --dry-run {offered}")
        secret = others[0].read("/etc/hivemind-join.secret")

        # All at once, as a tool for many machines does it. Of the last one nobody reads more than a byte.
        start = time.monotonic()
        running = [subprocess.Popen(host.inside("sh", "-c", f"hivemind join - {more}"), stdin=subprocess.PIPE,
                                    stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
                   for host, more in zip(others, ("", "", "| head -c 1"))]
        for process, own in zip(running, tokens):
            process.stdin.write(own + "\n")
            process.stdin.close()
        for host, process in zip(others, running):
            output = process.stdout.read()
            assert process.wait(60) == 0, (host.name, output, host.journal("hivemind"))
            if process is running[-1]:
                break
            assert "received the cluster key from 10.9.0.1:9610" in output, output
            assert "as well, for failover" in output, output
            assert f"server=/corp.test/{host.address}, all-servers and rebind-domain-ok=/corp.test/\n" in output, output
            print(output)
        print(f"three machines joined within {time.monotonic() - start:.1f} s")
        assert len(read(first, "members --all")["members"]) == 4
        assert len(controls(first)) == 3, "three control nodes, not one and not four"
        until("all three vote", lambda: read(first, "status")["details"].get("control.voters") == "3")

        # DNS answers on each of them; each serves what another one announces.
        others[2].run("hivemind announce web 8080")
        for host in (first, *others):
            until(f"{host.name} answers", lambda host=host:
                  (lookup((host.address, 53), "web.corp.test", A) or [None])[0] == NOERROR)

        # Somebody copies the file of the first machine to another one, which would begin anew as a second m1.
        own = others[0].read(path)
        others[0].write(path, first.read(path))
        refused = others[0].run("hivemind check-config", check=False)
        assert refused.returncode == 2 and "this machine is node m2. Starting as m1 would" in refused.stderr, refused
        assert others[0].run("systemctl reload hivemind", check=False).returncode != 0
        others[0].run("unshare --net hivemind check-config")  # the clone of a disk, with another address, may
        assert others[0].run("systemctl restart hivemind", check=False).returncode != 0
        assert "set `name: m2`" in others[0].journal("hivemind")
        # The node's user chooses the names of directories there, and root pastes the commands that are proposed.
        output = others[0].run("cd /var/lib/hivemind; systemctl stop hivemind; mv m2 'a;reboot'; hivemind check-config 2>&1; mv 'a;reboot' m2").stdout
        assert "reboot" not in output, output
        # The same for a larger disk, which is empty; and a file that the node's user cannot read.
        moves = "mkdir -pm 700 /srv/disk && chown --reference=/var/lib/hivemind/m2 /srv/disk && mv /var/lib/hivemind/m2/* /srv/disk"
        others[0].run("systemctl stop hivemind")
        others[0].write(path, own + "data_dir: /srv/disk\n")
        refused = others[0].run("hivemind check-config", check=False)
        assert refused.returncode == 2 and f"stop the node and run: {moves}; or" in refused.stderr, refused
        others[0].run(f"{moves}; hivemind check-config; chmod 600 {path}")
        refused = others[0].run("hivemind check-config", check=False)
        assert refused.returncode == 2 and f"cannot read {path}: chown hivemind {path}" in refused.stderr, refused
        others[0].run(f"mv /srv/disk/* /var/lib/hivemind/m2; chmod 644 {path}")
        others[0].write(path, own)
        others[0].run("systemctl restart hivemind")
        until("it votes as before", lambda: read(others[0], "status")["details"].get("control.voters") == "3")

        others[0].run(f"chmod 640 {path}")  # of root: its user cannot read it
        refused = others[0].run(f"hivemind check-config --reload $(systemctl show -P MainPID hivemind) {path}", check=False)
        assert refused.returncode == 1 and "keeps its previous configuration: " in refused.stderr, refused
        others[0].run(f"chmod 644 {path}; systemctl restart hivemind")

        # Again, interrupted, and with another token.
        for host in others: # one of them is no control node
            for command in ("hivemind join", f"hivemind join {offered}", "hivemind init"):
                assert "nothing to change" in host.run(command).stdout, (host.name, command)
        assert all("join.secret" not in host.run("ls /etc").stdout for host in others)
        done = others[1].run(f"rm /etc/hivemind/hivemind.yaml; hivemind join {token}", check=False)
        assert done.returncode == 1 and "is used up" in done.stderr, done
        fresh = first.run("hivemind token create").stdout.strip()
        done = others[1].run(f"hivemind join {fresh} --service api:9")
        assert "nothing listens on port 9. Connections to api will fail" in done.stderr, done
        assert "wrote /etc/hivemind/hivemind.yaml" in done.stdout, done
        assert "started hivemind.service" in done.stdout, f"it ran with the old file: {done}"
        assert sum(t["used"] for t in read(first, "token list")) == 4

        # A copy of the first, made when it had asked: it has all but the cluster key.
        others[0].write("/etc/hivemind-join.secret", secret)
        others[0].run("cd /etc/hivemind; chmod 600 ../hivemind-join.secret; mv hivemind.yaml cluster.key /root")
        done = others[0].run(f"hivemind join {offered}", check=False)
        assert done.returncode == 1 and "is used up" in done.stderr, done
        others[0].run("rm /etc/hivemind-join.secret; mv /root/hivemind.yaml /root/cluster.key /etc/hivemind")
        others[0].run("hivemind keygen -o /root/key; cp /root/key /etc/hivemind/cluster.key")
        done = others[0].run(f"hivemind join {token}", check=False)
        assert done.returncode == 1 and "of another cluster" in done.stderr, done

        others[2].reboot()
        until("it is back", lambda: others[2].run("hivemind status", check=False).returncode == 0)


def test_a_bootstrap_node_without_data_rejoins_its_cluster():
    """It joins the others by what it says itself: its configuration names no member."""
    with contextlib.ExitStack() as stack:
        hosts = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}")) for n in range(1, 4)]
        for host in hosts:
            install(host)
        hosts[0].run("hivemind init")
        for host in hosts[1:]:
            host.run(f"hivemind join {new_token(hosts[0])}")
        until("all three vote", lambda: read(hosts[1], "status")["details"].get("control.voters") == "3")
        # The node would rejoin without a token as soon as the next leader contacts the addresses under its `join`.
        block = "to 10.9.0.1 dport 9610 unreachable"
        hosts[0].run("systemctl stop hivemind")
        for host in hosts[1:]:
            host.run(f"ip rule add {block}")
        hosts[0].run("rm -r /var/lib/hivemind/*; systemctl start hivemind")
        assert "`hivemind join TOKEN` here" in hosts[0].run("hivemind status", check=False).stdout
        token = new_token(hosts[1], "--name m1")
        assert "conf.d/join.yaml <==" in hosts[0].run(f"hivemind join --dry-run {token}").stdout
        hosts[0].run("mkdir /etc/hivemind/hivemind.d")  # the node reads that instead
        assert "hivemind.d/join.yaml <==" in hosts[0].run(f"hivemind join --dry-run {token}").stdout
        for host in hosts[1:]:
            host.run(f"ip rule del {block}")
        print(hosts[0].run(f"hivemind join {token}").stdout)
        assert len(read(hosts[0], "members --all")["members"]) == 3
        for command in (f"hivemind join {token}", "hivemind init"):
            assert "nothing to change" in hosts[0].run(command).stdout, command

        before = read(hosts[1], "status")["details"]["id"]
        hosts[1].run(f"systemctl stop hivemind; hivemind join {hosts[2].run('hivemind token create').stdout}")
        facts = read(hosts[1], "status")["details"]
        assert facts["id"] == before, "a stopped voter stays what it was"

        # A member whose key is gone gets that of its cluster again.
        hosts[2].run("rm /etc/hivemind/cluster.key")
        assert "Copy the key from another member" in hosts[2].run("hivemind init", check=False).stderr
        token = hosts[0].run("hivemind token create").stdout.strip()
        print(hosts[2].run(f"hivemind join {token}").stdout)
        assert hosts[2].read("/etc/hivemind/cluster.key") == hosts[0].read("/etc/hivemind/cluster.key")

        # Nobody is left of those that its file names, and its data is gone: it asks those that the token names.
        hosts[2].run("systemctl stop hivemind; rm -rf /var/lib/hivemind/* /etc/hivemind/conf.d/join.yaml; "
                     "sed -i 's/\"10.9.0.[0-9]*\"/\"10.9.0.99\"/' /etc/hivemind/hivemind.yaml; systemctl start hivemind")
        assert "no node listed under `join` has responded" in hosts[2].run("hivemind status", check=False).stdout
        # So it does after a run that has failed before it wrote them.
        token = new_token(hosts[0], "--name m3")
        assert "does not have role" in hosts[2].run(f"hivemind join --role host,vip {token}", check=False).stderr
        print(hosts[2].run(f"hivemind join {token}").stdout)
        until("it is a member", lambda: len(read(hosts[0], "members --all")["members"]) == 3)

        # An unfinished run goes on without the member that its token names.
        hosts[2].run("systemctl stop hivemind; rm -r /var/lib/hivemind/*")
        hold = "/etc/systemd/system/hivemind.service.d/hold.conf"
        hosts[2].write(hold, "[Service]\nExecStartPre=false\n")
        token = new_token(hosts[0], "--name m3")
        done = hosts[2].run(f"systemctl daemon-reload; hivemind join {token}", check=False, timeout=120)
        assert "did not finish" in done.stderr, done
        hosts[2].run(f"systemctl stop hivemind; rm {hold}; systemctl daemon-reload")
        token = token.replace("@10.9.0.1", "@10.9.0.99")
        assert "continuing without the token" in hosts[2].run(f"hivemind join {token}").stderr

        # A host that has its data, when all that it knows have other addresses since.
        host = stack.enter_context(machine.Machine("m4", "10.9.0.4"))
        install(host)
        host.run(f"hivemind join --role host {hosts[0].run('hivemind token create').stdout}")
        host.cut_power()
        for n, other in enumerate(hosts, 1):
            other.run(f"ip address del 10.9.0.{n}/24 dev eth0; ip address add 10.9.0.{n + 10}/24 dev eth0")
            until("the others know its address", lambda n=n: f"10.9.0.{n + 10}" in hosts[n % 3].run(
                "hivemind members", check=False).stdout, 40)
        until("nobody asks it any more", lambda: len(read(hosts[0], "members --all")["members"]) == 3)
        until("nobody still connects to it, which would show it the way", lambda: not any(
            other.run("ss -Htn state syn-sent dst 10.9.0.4").stdout for other in hosts), 60)
        host.start()
        until("it finds nobody", lambda: "no node listed under `join` has responded" in host.run(
            "hivemind status", check=False).stdout)
        print(host.run(f"hivemind join {hosts[0].run('hivemind token create').stdout}").stdout)
        assert "nothing to change" in host.run("hivemind init").stdout


def test_concurrent_joins_on_one_machine_are_serialized():
    with machine.Machine("m1", "10.9.0.1") as first, machine.Machine("m2", "10.9.0.2") as second:
        install(first)
        install(second)
        join = re.search(r"hivemind join hm1-\w+@10.9.0.1", first.run("hivemind init").stdout)[0]
        assert "waiting for another" in second.run(f"{join} & {join} && wait $!").stderr
        assert sorted(m["name"] for m in read(first, "members --all")["members"]) == ["m1", "m2"]


def test_join_prints_a_working_fix_after_a_mistaken_init():
    """`init` on the second machine by mistake: the way out that `join` prints, as it stands."""
    with machine.Machine("m1", "10.9.0.1") as first, machine.Machine("m2", "10.9.0.2") as second:
        for host in (first, second):
            install(host, "nginx")
            host.write("/etc/nginx/conf.d/app.conf", WEB)
            result = host.run("hivemind init").stdout
            host.run("hivemind announce own 8080 --vhost own.home.arpa")
            if host is first:
                token = re.search(r"hivemind join (hm1-\w+@10.9.0.1)", result)[1]
        first.run("hivemind announce web 8080 --vhost web.home.arpa")
        done = first.run(f"hivemind join {token}", check=False)
        assert done.returncode == 1 and "was created on this machine" in done.stderr, done
        done = second.run(f"hivemind join {token}", check=False)
        assert done.returncode == 1 and "is node m2 of another cluster" in done.stderr, done
        output = done.stderr
        done = second.run(f"hivemind join --move --dry-run {token}", check=False)
        assert done.returncode == 2 and "--dry-run cannot be combined with --move" in done.stderr, done
        done = second.run(f"hivemind join --move --address 10.9.0.22 {token}", check=False)
        assert "is not an address of this machine" in done.stderr and (second.root / "etc/hivemind/cluster.key").exists(), done
        for options, why in (("--role dns,host", "nginx on this machine is a member"), ("--role names,nginx", "role names requires role control"),
                             ("--role dns,nginx --service web:8080", "--service requires role host")):
            done = second.run(f"hivemind join --move {options} {token}", check=False)
            assert done.returncode == 2 and why in done.stderr, done
            assert fetch("own.home.arpa", second.address)[0] == 200
        way = re.search("run:\n  (.*)", output)[1].replace("TOKEN", token)
        # Cut off when the old files are away, it goes on with the same use of the token.
        second.write("/root/cut/mv", "#!/bin/sh\nmv() { command -p mv \"$@\"; }; mv \"$@\"\n"
                     "[ \"$3\" != /etc/hivemind.old ] || kill -9 $(cut -d' ' -f4 /proc/$PPID/stat)\n")
        second.run(f"chmod 755 /root/cut/mv; PATH=/root/cut:$PATH {way}", check=False)
        assert not (second.root / "etc/hivemind/cluster.key").exists()
        print(second.run(way).stdout)
        assert sorted(m["name"] for m in read(first, "members --all")["members"]) \
            == ["m1", "m1-nginx", "m2", "m2-nginx"]
        assert fetch("web.home.arpa", second.address) == (200, "served web.home.arpa\n")
        result = second.run(f"hivemind join --move {token}").stdout
        assert "nothing to change" in result and "the token was not used" in result and "data directory" not in result, result
        second.reboot()
        until("it is where it was moved to", lambda: fetch("web.home.arpa", second.address)[0] == 200)

        # Out of a cluster of several it leaves, so that nobody misses it there.
        with machine.Machine("m3", "10.9.0.3") as third:
            install(third)
            result = third.run("hivemind init").stdout
            moved = second.run(re.search(r"hivemind join hm1-\w+@10.9.0.3", result)[0] + " --move").stdout
            assert "services again" in moved, moved
            assert sorted(m["name"] for m in read(third, "members --all")["members"]) \
                == ["m2", "m2-nginx", "m3"]

            # One that has left comes back with another name. So has nginx, after an interrupted run.
            leave = "hivemind leave --socket /run/hivemind/m2-nginx.sock"
            second.run(leave)
            assert "reloaded nginx" in second.run("hivemind init").stdout
            until("nginx is back, and leaves again", lambda: second.run(leave, check=False).returncode == 0)
            third.run("hivemind revoke m2-nginx")
            result = second.run("hivemind init", check=False)
            assert "revoked" in result.stderr, result
            second.run(f"hivemind join {new_token(third)}")
            until("it is back, and leaves once more", lambda: second.run(leave, check=False).returncode == 0, 60)
            assert "still a member" not in second.run("hivemind leave").stderr
            until("its node has ended", lambda: second.run("systemctl is-active hivemind", check=False).stdout == "inactive\n")
            token = third.run("hivemind token create").stdout.strip()
            # As in an image with the packages: overlayfs renames no directory that is in a lower layer.
            second.run("mkdir /run/up /run/work; mount -t overlay -o lowerdir=/etc,upperdir=/run/up,workdir=/run/work none /etc; "
                       "cd /var/lib/hivemind; mount --bind m2 m2; ls m2 >/root/kept")  # nor is a mount point renamed, as a container's volume
            done = second.run(f"hivemind join --name m4 {token}", check=False)
            print(second.run(re.search("keep its services, run:\n  (.*)", done.stderr)[1].replace("TOKEN", f"--force {token}")).stdout)
            second.run("cd /var/lib; mountpoint hivemind/m2; ls hivemind.old*/m2 | grep -xf /root/kept")
            assert sorted(m["name"] for m in read(third, "members --all")["members"]) == ["m3", "m4", "m4-nginx"]

            # Without role nginx, by the way that the refusal names: nginx goes on with the machine's own sites.
            move = "hivemind join --rename m5 " + third.run("hivemind token create --roles dns,host").stdout
            take_out = re.search("from the cluster:\n  (.*)", second.run(move, check=False).stderr)[1]
            # While a server needs the removed files, the reload fails, and nginx stays a member.
            second.write("/etc/nginx/conf.d/front.conf", "server { location / { proxy_pass http://hivemind_sites; } }\n")
            assert second.run(take_out, check=False).returncode != 0
            done = second.run(move, check=False)
            assert done.returncode == 1 and "nothing was changed" in done.stderr.lower(), done
            second.run("systemctl is-active hivemind && rm /etc/nginx/conf.d/front.conf && systemctl reload nginx")
            until("nginx has no node", lambda: second.run("hivemind status --socket /run/hivemind/m4-nginx.sock",
                                                          check=False).returncode == 4)
            second.run(move)
            second.run("systemctl is-active nginx")
            until("nginx has left", lambda: sorted(m["name"] for m in read(third, "members --all")["members"]) == ["m3", "m5"])
        assert sorted(m["name"] for m in read(first, "members --all")["members"]) == ["m1", "m1-nginx"]


def test_a_machine_with_nginx_can_be_renamed():
    """What gets in the way when a machine with nginx is to have another name."""
    with contextlib.ExitStack() as stack:
        first, second, third = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}")) for n in range(1, 4)]
        install(first)
        for host in (second, third):
            install(host, "nginx")
            host.write("/etc/nginx/conf.d/app.conf", WEB)
        first.run("hivemind init")
        token = first.run("hivemind token create --uses 9 --roles dns,host,nginx").stdout.strip()
        second.run(f"hivemind join {token}")

        def names():
            return sorted(m["name"] for m in read(first, "members --all")["members"])

        # The node is refused after nginx has left.
        first.run("hivemind allow m2 store")
        second.run("hivemind role add store; hivemind store create notes")
        done = second.run(f"hivemind join --rename old {token}", check=False)
        assert done.returncode == 1 and "dataset notes is on no other machine" in done.stderr, done
        until("nginx is a member as before", lambda: names() == ["m1", "m2", "m2-nginx"])
        second.run("hivemind store drop notes --yes")
        token = first.run("hivemind token create --uses 2 --roles dns,host,nginx").stdout.strip()

        # As after Ctrl-C: both nodes have left, and nginx runs on.
        second.run("hivemind announce shop 8080 --vhost shop.home.arpa; hivemind announce mended 8080; hivemind drain mended")
        second.run("hivemind leave --socket /run/hivemind/m2-nginx.sock; hivemind leave")
        for name in "between", "m2":
            output = second.run(f"hivemind join --force --rename {name} " + first.run("hivemind token create --roles dns,host,nginx").stdout).stdout
            until("its services have followed it", lambda name=name: re.search(rf"\b{name}\b", first.run("hivemind services shop", check=False).stdout))
            assert "services again" not in output, output
        assert names() == ["m1", "m2", "m2-nginx"]
        until("its site is served", lambda: fetch("shop.home.arpa", second.address)[0] == 200)
        assert "drain" in second.run("hivemind services mended").stdout

        # It dies, and returns when its successor has its name.
        second.cut_power()
        until("it is removed", lambda: names() == ["m1"], 60)
        # A token with several uses cannot take over the name of another machine.
        done = third.run(f"hivemind join --name m2 {token}", check=False)
        assert done.returncode == 1 and "belongs to another machine" in done.stderr, done
        third.run(f"hivemind join --name m2 {new_token(first, '--name m2 --roles dns,host,nginx')}")
        second.start()
        # The replacement has revoked the daemon's key, which also vouched for the key of nginx.
        for node, reason in ("m2", "has revoked"), ("m2-nginx", "is not authorized"):
            until(f"{node} is refused", lambda node=node, reason=reason: reason in second.run(
                f"hivemind status --socket /run/hivemind/{node}.sock", check=False).stdout)
        # The first attempt has bound the name to a key that never joined.
        moved = second.run(f"hivemind join --rename old {new_token(first, '--name old --roles dns,host,nginx')}").stdout
        assert "services, zones, roles and backup.conf" in moved, moved
        assert names() == ["m1", "m2", "m2-nginx", "old", "old-nginx"]

        # The shutdown drains it, and afterwards there is no quorum that could tell its nginx of the end of that.
        second.run("hivemind announce web 8080 --vhost web.home.arpa")
        second.stop()
        for host in (first, third):
            host.cut_power()
        second.start()
        assert fetch("web.home.arpa", second.address) == (200, "served web.home.arpa\n")


def test_renaming_the_only_voter_hands_over_its_votes():
    """Of two machines the first alone votes, also for the unique names: the second gets both votes before the first stops."""
    with machine.Machine("m1", "10.9.0.1") as first, machine.Machine("m2", "10.9.0.2") as second:
        for host in (first, second):
            install(host)
        first.run("hivemind init --roles control,dns,host,names; hivemind names register printer --owner alice")
        # As long as it is alone, nobody could let it in again.
        done = first.run("hivemind join --rename new " + first.run("hivemind token create --like m1").stdout, check=False)
        assert done.returncode == 1 and "is the only control node" in done.stderr, done
        second.run("hivemind join " + first.run("hivemind token create --like m1").stdout)
        until("the second has a copy", lambda: "learner" in first.run("hivemind log members role.names").stdout)
        first.run("hivemind join --rename new " + second.run("hivemind token create --like m1").stdout)
        assert controls(second) == ["m2", "new"]
        assert first.run("hivemind names check printer").stdout == "alice\n"


def test_a_control_role_without_authorization_is_removed():
    """`role remove` undoes a `role add control` that nobody has allowed. A stopped node might be a voter, and keeps the role."""
    with machine.Machine("m1", "10.9.0.1") as first, machine.Machine("m2", "10.9.0.2") as second:
        install(first)
        install(second)
        first.run("hivemind init")
        second.run(f"hivemind join --no-control {new_token(first)}")
        assert "hivemind allow m2 control" in second.run("hivemind role add control").stdout
        done = second.run("systemctl stop hivemind; hivemind role remove control", check=False)
        assert done.returncode == 1 and "may be a voter" in done.stderr, done
        second.run("systemctl start hivemind; hivemind role remove control")
        until("m2 is healthy", lambda: second.run("hivemind status", check=False).stdout.startswith("healthy"))


def test_restore_reports_cluster_problems():
    """The report after a restore names the same service as doctor does."""
    with machine.Machine("m1", "10.9.0.1") as host:
        install(host)
        host.run("hivemind init")
        host.write("/etc/hivemind/conf.d/shop.yaml", "services: [{name: shop, port: 8080, check: {tcp: true}}]\n")
        host.run("systemctl reload hivemind")
        host.run("hivemind control backup /root/backup; systemctl stop hivemind; mv /var/lib/hivemind/m1/root.key /root; "
                  "rm -r /var/lib/hivemind/m1")
        output = host.run("hivemind init --restore /root/backup").stdout
        assert "service shop is down" in output, output
        assert "service shop" in host.run("hivemind doctor", check=False).stdout


def test_a_former_control_node_stops_its_backups():
    """The daily backup fails on a machine that is not a control node, so the timer ends with the role."""
    with machine.Machine("m1", "10.9.0.1") as first, machine.Machine("m2", "10.9.0.2") as second:
        def timer():
            return second.run("systemctl is-enabled hivemind-backup.timer; systemctl is-active hivemind-backup.timer",
                              check=False).stdout.split()

        def add_control_role():
            second.run("hivemind role add control")
            first.run("hivemind allow m2 control")
            until("m2 is a control node", lambda: controls(first) == ["m1", "m2"] and
                  second.run("hivemind control status --local", check=False).returncode == 0)
            assert timer() == ["enabled", "active"]

        for host in (first, second):
            install(host)
            host.run("hivemind init")
        assert timer() == ["enabled", "active"]
        states = {}

        second.run(f"hivemind join --move --no-control {new_token(first)}")
        states["join --move"] = timer()

        add_control_role()
        second.run("hivemind role remove control")
        states["role remove"] = timer()

        add_control_role()
        for command in re.findall("^ +(systemctl .*)", second.run("hivemind leave").stdout, re.M):
            second.run(command)
        states["leave"] = timer()
        assert all(state == ["disabled", "inactive"] for state in states.values()), states


def voters(host):
    report = json.loads(host.run("hivemind control status --format json", check=False).stdout or "{}")
    return sorted(node["addr"].split(":")[0] for node in report.get("nodes", []) if node["voter"])


@pytest.mark.slow
def test_a_lost_control_node_is_replaced():
    """The next machine takes its place, so that another loss is borne; its return does no harm."""
    with contextlib.ExitStack() as stack:
        first, lost, third, fourth = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}"))
                                      for n in range(1, 5)]
        for host in (first, lost, third, fourth):
            install(host)
        first.run("hivemind init --zone corp.test")
        for host in (lost, third):
            host.run(f"hivemind join {new_token(first)}")
        until("all three vote", lambda: len(voters(first)) == 3)
        for words, expected in {"add vip dc": "nothing was changed: /etc/hivemind/hivemind.yaml:9:1: role dc requires the key key_file",
                                "add vap": "nothing was changed: /etc/hivemind/conf.d/roles.yaml:2:9: unknown role 'vap': did you mean 'vip'?",
                                "remove vip": "does not have role vip",
                                "remove dns": "role dns is set in /etc/hivemind/hivemind.yaml:9, "}.items():
            done = lost.run(f"hivemind role {words}", check=False)
            assert done.returncode == 1 and expected in done.stderr, (words, done)
            assert not (lost.root / "etc/hivemind/conf.d/roles.yaml").exists(), words
        # It has a directory of its own, and names a role that it has by command.
        for command in ("mkdir /etc/hivemind/hivemind.d; hivemind role add vip",
                        "echo 'roles: [vip]' > /etc/hivemind/hivemind.d/own.yaml; systemctl restart hivemind"):
            lost.run(command)
            until("it has the role, once", lambda: re.search(r"^vip +m2$", first.run("hivemind role list").stdout, re.M))
        lost.run("rm -r /etc/hivemind/hivemind.d; systemctl restart hivemind")
        until("all three vote again", lambda: len(voters(first)) == 3)
        done = lost.run("hivemind role add vip store; systemctl stop hivemind; hivemind role remove store", check=False)
        assert "may have the last copy of a dataset" in done.stderr, done
        lost.run("systemctl start hivemind; rm /etc/systemd/system/hivemind.service.d/vip.conf; hivemind role remove store | true; "
                 "hivemind announce old 8081")  # nobody reads that vip.conf is written again
        expected = first.run("hivemind role list").stdout
        assert re.search(r"^vip +m2$", expected, re.M) and "store" not in expected, expected

        lost.cut_power()
        until("it is no member", lambda: len(controls(first)) == 2, 60)
        for command in ("status", "control status", "doctor"):
            expected = first.run(f"hivemind {command}", check=False).stdout
            print("\n".join(expected.splitlines()[:12]))
            assert "control node m2 (10.9.0.2:9610) " in expected and "another machine" in expected, expected
        assert "old" in first.run("hivemind services 2>&1").stdout
        assert "m1: it is still a member" in first.run("hivemind forget m1", check=False).stderr
        assert "machine m22 not found" in first.run("hivemind forget m22", check=False).stderr
        first.run("hivemind forget m2")
        until("its services are not missed", lambda: "old" not in first.run("hivemind services 2>&1").stdout)
        done = first.run("hivemind token create --like m5", check=False)
        assert done.returncode == 3 and "cannot find the roles of m5" in done.stderr, done
        expected = fourth.run(f"hivemind join {first.run('hivemind token create --like m2').stdout}").stdout
        assert "control, dns, host, http and vip are running" in expected, expected
        assert "CAP_NET_ADMIN" in fourth.run("systemctl show -p AmbientCapabilities hivemind").stdout.upper()
        remaining = [first.address, third.address, fourth.address]
        until("the fourth votes in its place", lambda: voters(first) == remaining)

        third.cut_power()
        until("it is found gone", lambda: len(controls(first)) == 2, 60)
        print(fourth.run("hivemind announce web 8080").stdout)

        waits = subprocess.Popen(fourth.inside("hivemind", "role", "add", "names"), stdout=subprocess.PIPE, text=True)
        lost.start()
        until("it is back, and votes for the third",
              lambda: voters(first) == [first.address, lost.address, fourth.address], 60)
        expected = waits.communicate(timeout=60)[0]
        assert waits.returncode == 0 and "waiting for the unreachable voter m3" in expected, expected
        assert "CAP_NET_ADMIN" in fourth.run("systemctl show -p AmbientCapabilities hivemind").stdout.upper(), "vip is in its file"
        third.start()
        until("all four are members", lambda: len(controls(first)) == 4, 60)
        until("it learns", lambda: "learner" in first.run("hivemind control status").stdout)
        assert voters(first) == [first.address, lost.address, fourth.address]

        # Another machine goes on with the names. When nobody has them any more there still are backups.
        third.run("hivemind role add names")
        until("it learns the names", lambda: "learner" in first.run("hivemind log members role.names").stdout)
        fourth.run("hivemind names register printer --owner alice")
        third.run("systemctl stop hivemind")
        done = fourth.run("hivemind role remove names", check=False)
        assert "nothing was changed: no other machine has a complete copy of the data of role names. Start m3," in done.stderr, done
        assert fourth.run("hivemind names check printer").stdout == "alice\n"
        third.run("systemctl start hivemind")
        until("it learns the names", lambda: "learner" in first.run("hivemind log members role.names").stdout)
        fourth.run("hivemind role remove names")
        assert third.run("hivemind names check printer").stdout == "alice\n"
        third.run("hivemind role remove names; hivemind control backup /root/backup && hivemind control backup --check /root/backup")

        # A vote goes only where another control node takes it. The list of roles may have a line for each.
        path = "/etc/hivemind/hivemind.yaml"
        done = lost.run("hivemind role remove control", check=False)
        assert f"role control is set in {path}:9" in done.stderr, done
        own = lost.read(path)
        lost.write(path, own.replace("roles: [control, dns, host, http]", "roles:\n  - control\n  - dns\n  - host\n  - http"))
        assert lost.run("hivemind role add dns http").stdout == "nothing to change\n"
        lost.write(path, own.replace("control, ", ""))
        expected = lost.run("hivemind role remove control").stdout
        assert "m3 replaced m2" in expected and voters(first) == [first.address, third.address, fourth.address], expected
        third.write(path, third.read(path).replace("control, ", ""))
        assert "m3 remains a voter" in third.run("hivemind role remove control").stdout

        # A machine that takes the place of a silent voter does not wait for it.
        first.cut_power()
        until("it is found gone", lambda: len(controls(third)) == 2, 60)
        expected = lost.run("hivemind role add control").stdout
        assert "waits" not in expected, expected
        third.run(re.search("hivemind allow m2 control", expected)[0])
        until("it votes", lambda: voters(third) == [lost.address, third.address, fourth.address])

        third.run("systemctl kill --signal STOP hivemind")  # it cannot say what only a restart takes over
        assert "restarted the node" in third.run("hivemind role add store").stdout


def test_a_token_readmits_a_machine_after_key_loss_revocation_or_restore():
    """One use of a token lets a machine in, also after a lost key, a revocation, and a restore without a key."""
    with contextlib.ExitStack() as stack:
        first, second, third = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}")) for n in range(1, 4)]
        install(first, "nginx")
        install(second, "nginx")
        install(third)

        def token(host=first, options=""):
            return host.run(f"hivemind token create {options}").stdout.strip()

        def names(host=first):
            return sorted(m["name"] for m in read(host, "members --all")["members"])

        def await_verdict(host, text):
            until(text, lambda: text in host.run("hivemind status", check=False).stdout, 30)

        first.run("hivemind init")
        second.run(f"hivemind join --no-control {token()} && hivemind announce web 8080")
        output = second.run("stat -c '%U %a' /var/lib/hivemind/m2/node.key /var/lib/nginx/hivemind/node/node.key").stdout
        assert output == "hivemind 600\nhivemind-nginx 600\n", output
        assert "skipping the token's role nginx" in third.run(f"hivemind join {token(first, '--roles dns,host,nginx')}").stderr
        everybody = ["m1", "m1-nginx", "m2", "m2-nginx", "m3"]
        assert names() == everybody

        output = third.run("hivemind role add store", timeout=20).stdout
        assert output == "m3 is waiting for authorization of role store. On a control node, run: hivemind allow m3 store\n", output
        first.run("hivemind allow m3 store")
        await_verdict(third, "healthy")
        assert "restarted the node: healthy" in first.run("hivemind role add store").stdout

        second.run("systemctl stop hivemind; rm /var/lib/hivemind/m2/node.key; systemctl start --no-block hivemind")
        await_verdict(second, "token create --name m2")
        second.run(f"hivemind join {token()}", timeout=120)
        assert "web" in first.run("hivemind services").stdout

        # Root follows no link of the node's user.
        third.run("systemctl stop hivemind; cd /var/lib/hivemind/m3; mv node.key /root; ln -s /etc/hivemind/cluster.key node.key")
        assert "node.key: Too many levels" in third.run(f"hivemind join {token()}", check=False).stderr
        third.run("mv /root/node.key /var/lib/hivemind/m3; hivemind join")

        first.run("hivemind revoke m2")
        await_verdict(second, "has revoked")
        second.run(f"hivemind join {token()}")  # it gets new keys, and keeps its data
        assert names() == everybody
        until("its service is back", lambda: "web" in first.run("hivemind services").stdout)

        first.run("hivemind control backup /root/backup; systemctl stop hivemind; mv /var/lib/hivemind/m1/root.key /root/saved; rm -r /var/lib/hivemind/m1")
        assert "without the root key" in first.run("hivemind init --restore /root/backup", check=False).stderr
        first.run("mv /root/saved /root/root.key; hivemind init --restore /root/backup")
        until("all follow", lambda: len({read(host, "status")["details"]["epoch"] for host in (first, second, third)}) == 1, 60)
        until("all are back", lambda: names() == everybody and "web" in first.run("hivemind services").stdout)

        # A machine that was revoked restores the cluster with the root key of the backup.
        first.run("hivemind revoke m2; systemctl start hivemind-backup")
        assert first.run("stat -c '%U %a' /var/backups/hivemind/root.key").stdout == "root 600\n"
        second.put(first.root / "var/backups/hivemind", "/root/backup")
        first.cut_power()
        output = second.run("hivemind init --restore /root/backup", timeout=120).stdout
        assert "reconnect automatically" in output and "Repeat each `hivemind revoke`" in output, output
        assert "Repeat each `hivemind announce`" in output, output
        await_verdict(third, "healthy")
        until("it follows", lambda: read(third, "status")["details"]["epoch"] == read(second, "status")["details"]["epoch"], 60)


def test_a_machine_with_new_keys_joins_under_a_chosen_name():
    with machine.Machine("m1", "10.9.0.1") as first, machine.Machine("m2", "10.9.0.2") as second:
        install(first)
        install(second)
        first.run("hivemind init")

        def join(options=""):
            second.run(f"hivemind join {options} {new_token(first, '--roles host')}", timeout=120)
            assert sorted(m["name"] for m in read(first, "members --all")["members"]) == ["db1", "m1"]

        join("--name db1")
        first.run("hivemind revoke db1")
        until("it knows", lambda: "has revoked" in second.run("hivemind status", check=False).stdout, 30)
        join()
        first.run("hivemind revoke db1")
        until("it knows again", lambda: "has revoked" in second.run("hivemind status", check=False).stdout, 30)
        join("--move")
        second.run("rm /var/lib/hivemind/db1/node.key")
        assert "node.key is missing" in second.run("hivemind doctor", check=False).stdout
        second.run("systemctl stop hivemind")
        join()
        # A run without an answer is nothing to go on from, although the addresses under `join` would let it in.
        unanswered = f"hivemind join {first.run('hivemind token create --roles host').stdout.strip()}:1"
        second.run("systemctl stop hivemind; rm -r /var/lib/hivemind/db1")
        for _ in range(2):
            assert second.run(unanswered, check=False).returncode != 0
        join()


def test_a_rebuilt_machine_waits_for_its_predecessor():
    with machine.Machine("m1", "10.9.0.1") as first, machine.Machine("web", "10.9.0.2") as old:
        install(first)
        install(old)
        first.run("hivemind init")
        old.run(f"hivemind join {new_token(first, '--roles host')}")
        with machine.Machine("web", "10.9.0.3") as rebuilt:
            install(rebuilt)
            old.run("systemctl stop hivemind")
            output = rebuilt.run(f"hivemind join {new_token(first, '--roles host')}", timeout=120).stderr
            assert "Waiting up to" in output and "10.9.0.3" in first.run("hivemind members --all").stdout, output


def test_one_join_restores_stopped_nodes_with_their_names_and_roles():
    """One run is enough, and the machine keeps its name and roles: files do not show that it is a member."""
    with contextlib.ExitStack() as stack:
        first, host, proxy = (stack.enter_context(machine.Machine(f"m{i}", f"10.9.0.{i}")) for i in (1, 2, 3))
        install(first)
        install(host, "nginx")
        install(proxy, "nginx")
        first.run("hivemind init")

        def token():
            return first.run("hivemind token create --roles dns,host,nginx").stdout.strip()

        def check_members():
            members = {m["name"]: m["roles"] for m in read(first, "members --all")["members"]}
            assert sorted(members) == ["db", "edge-nginx", "m1"] and members["db"] == ["host"], members
            assert len({read(one, "status")["details"]["epoch"] for one in (first, host, proxy)}) == 1

        def stop():
            host.run("systemctl stop hivemind")
            proxy.run("systemctl stop nginx")

        joins = {host: f"hivemind join --role host --name db {token()}",
                 proxy: f"hivemind join --role nginx --name edge {token()}"}
        for is_used in False, True:
            for one, join in joins.items():
                assert ("continuing without the token" in one.run(join).stderr) == is_used
            check_members()
            stop()

        first.run("hivemind control backup /root/backup; systemctl stop hivemind; mv /var/lib/hivemind/m1/root.key /root; "
                  "rm -r /var/lib/hivemind/m1")
        first.run("hivemind init --restore /root/backup")
        # The restored control node has a certificate of the same root key, so nginx needs no new token.
        assert "continuing without the token" in proxy.run(joins[proxy]).stderr
        proxy.run("test -s /var/lib/nginx/hivemind/node/trusted && systemctl stop nginx")
        host.run(f"hivemind join {token()}")
        proxy.run(f"hivemind join {token()}")
        check_members()

        stop()
        first.run("hivemind revoke db && hivemind revoke edge-nginx")
        for one, role in (host, "host"), (proxy, "nginx"):
            join = f"hivemind join --role {role} {token()}"
            assert "\n  systemctl start" in one.run(join + " --move", check=False).stderr
            assert "was revoked" in one.run(join, check=False).stderr
            one.run("systemctl start --no-block " + ("hivemind" if one is host else "nginx"))
            until("it knows", lambda one=one: "has revoked" in one.run("hivemind status", check=False).stdout, 30)
            one.run(join)
        check_members()

        proxy.run(f"hivemind join --role host,nginx {token()}")
        output = first.run("hivemind revoke edge").stdout
        assert "Revoked edge, edge-nginx." in output, output
        proxy.run("systemctl disable --now hivemind")

        # Only nginx's key is left of an earlier installation, then also a daemon's. The token ends with the machine.
        for left in "true", "mkdir -p /var/lib/hivemind/m3; hivemind keygen -o /var/lib/hivemind/m3/node.key":
            proxy.run("hivemind leave; systemctl stop nginx; rm -r /etc/hivemind /etc/nginx/*/80-hivemind.conf "
                      f"/etc/nginx/conf.d/hivemind.conf && {left}")
            proxy.run(f"hivemind join {new_token(first, '--roles nginx --uses 9')}")
            assert "Also revoked its token" in first.run("hivemind revoke m3-nginx").stdout
