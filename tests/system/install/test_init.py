"""Tests that `hivemind init` brings up DNS and nginx on a minimal Debian with systemd, including when it is repeated
or interrupted, after a reboot, and alongside other DNS servers.

`tests/python.sh tests/system/install/test_init.py picture` regenerates the README's terminal picture, docs/first-minute.svg
"""

import contextlib
import errno
import re
import socket
import subprocess
import time

import pytest

import machine
import terminal
from cluster import until
from dnsquery import A, NOERROR, lookup
from installed import install
from machine_nginx import ADDRESS, WEB, fetch, find_nginx_processes
from paths import ROOT
from speed_goals import report_speed

pytestmark = [pytest.mark.plain, pytest.mark.machines, pytest.mark.needs("nginx_module")]

SITE = "www.home.arpa"
PICTURE = ROOT / "docs" / "first-minute.svg"
FILES = "/etc/hivemind /etc/nginx /etc/dnsmasq.d /etc/systemd/resolved.conf.d"


def is_answered(name):
    reply = lookup((ADDRESS, 53), name, A)
    return reply is not None and reply[0] == NOERROR and len(reply[1]) > 0


def query_loopback(host, name):
    """What `dig @127.0.0.1` prints on the machine, which has no dig of its own."""
    return subprocess.run(["nsenter", "--target", str(host.init), "--net", "dig", "+short", "+tries=1", "+time=2",
                           "@127.0.0.1", name], capture_output=True, text=True, check=False).stdout


def takes(name, site):
    """Would certbot put the certificate of the site into a server of this name?"""
    if not name.startswith("~"):
        return name == site or site.endswith(name.lstrip("*")) and name[0] in "*."
    try:
        return re.match(name[1:], site) is not None
    except re.error:
        return False


def has_page(host):
    """Of role http, which listens for the machine itself."""
    request_script = r"exec 3<>/dev/tcp/127.0.0.1/8610 && printf 'GET / HTTP/1.0\r\n\r\n' >&3 && grep -m1 Hivemind <&3"
    return "<title>Hivemind" in host.run(f'bash -c "{request_script}"', check=False).stdout


def state(host):
    """All that `init` could change."""
    return host.run(f"find {FILES} -type f -printf '%p %T@ %u %m\\n' 2>/dev/null | sort; "
                    "systemctl show --property=MainPID,ActiveEnterTimestamp hivemind nginx",
                    check=False).stdout


def members(host):
    return re.findall(r"^(\S+) +10", host.run("hivemind members --all").stdout, re.M)


def check_second_run(host):
    before = state(host)
    done = host.run("hivemind init")
    assert "nothing to change" in done.stdout, done.stdout
    assert "site apply" not in done.stdout, "the example would replace the rules of an existing site"
    assert state(host) == before, (before, state(host))


def show_first_minute(host, output):
    """The picture of the README: `init`, and what it proposes to try."""
    until("nginx has passed its check", lambda: " passing " in host.run("hivemind services").stdout)
    session = [("hivemind init", output)]
    for command in re.findall(r"^  add a (?:service|site): +(.*)", output, re.M):
        session.append((command, host.run(command).stdout))
    for command in re.search(r"^  test it: +(dig .*?) +(curl .*)", output, re.M).groups():
        command = command.replace("dig ", "dig +short ")
        session.append((command, subprocess.run(["sh", "-c", command], check=True, text=True, stdout=subprocess.PIPE,
                                                stderr=subprocess.DEVNULL).stdout))
    return terminal.draw(session)


@pytest.mark.timed
def test_init_sets_up_the_first_machine():
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx")
        one.write("/etc/nginx/conf.d/app.conf", WEB)
        assert "hivemind init" in one.run("hivemind status", check=False).stderr
        displayed = one.run("hivemind init --dry-run").stdout
        assert not (one.root / "etc/hivemind/hivemind.yaml").exists(), "a dry run writes nothing"
        start = time.monotonic()
        output = one.run("hivemind init").stdout
        took = time.monotonic() - start
        assert is_answered("one.host.home.arpa"), "it waits for that"
        assert query_loopback(one, "one.host.home.arpa") == f"{ADDRESS}\n"
        assert output.index("hivemind announce web 8080\n") < output.index("site apply") < output.index(f"dig @10.9.0.1 {SITE}"), output
        assert fetch(SITE)[0] == 404, "nginx answers for the zone, and knows no such site yet"
        assert "Welcome to nginx" in fetch(ADDRESS)[1], "other sites stay as they are"
        names = re.findall(r"server_name (\S+);", one.read("/etc/nginx/conf.d/hivemind.conf"))
        assert not any(takes(name, SITE) for name in names), f"certbot --nginx would take all sites for {SITE}: {names}"
        print(output, flush=True)
        report_speed("init: until DNS and nginx answer", took, 10)
        for path in re.findall(r"==> (\S+) <==", displayed):
            assert one.read(path).split("\n", 1)[1] in displayed, f"{path} is as it was shown"
        check_second_run(one)
        assert "`ssh -L 8610:127.0.0.1:8610 10.9.0.1`" in output, output
        assert has_page(one)
        assert socket.socket().connect_ex((ADDRESS, 8610)) == errno.ECONNREFUSED, "the page is for this machine alone"

        picture = show_first_minute(one, output)
        assert terminal.is_alike(PICTURE.read_text(encoding="utf-8"), picture), \
            f"the README shows what the commands said before; make its picture anew: tests/system/install/test_init.py picture\n{picture}"
        assert fetch(SITE) == (200, f"served {SITE}\n") and is_answered(SITE)
        assert fetch(SITE, path="/.well-known/acme-challenge/abc")[1] == f"served {SITE}\n", "its application has an order of its own"
        assert fetch(SITE, path="/scheme")[1] == "http"
        assert fetch(SITE, path="/cookies")[0] == 200, "applications with single sign-on send more than nginx takes by itself"
        assert fetch(SITE, path="/scheme", headers=[("X-Forwarded-Proto", "https")])[1] == "https", \
            "behind a load balancer with TLS an application would lead to HTTPS for ever"
        until("nginx closes idle connections before applications do, or a POST would meet one that is just closed",
              lambda: not re.search(r":1F90 01 ", one.run("cat /proc/net/tcp").stdout), 10)  # established, to port 8080
        output = one.run("hivemind announce plain 8080 && hivemind withdraw plain").stdout
        assert "declare a site" in output and "no requests" not in output, output
        done = one.run("hivemind announce own 80 --vhost own.home.arpa && hivemind withdraw own")
        assert "no `server` block for own.home.arpa" in done.stderr, done

        # A site outside of the zone: nginx serves it without a change of its files.
        one.run("sed -i 's/^dns:/dns:\\n  vhosts_allow: [home.arpa, shop.example.org]/' "
                "/etc/hivemind/hivemind.yaml; systemctl reload hivemind")
        until("it is permitted", lambda: one.run(
            "hivemind announce shop 8080 --vhost shop.example.org", check=False).returncode == 0)
        assert fetch("shop.example.org") == (200, "served shop.example.org\n")
        assert "Welcome to nginx" in fetch("other.example.org")[1], "the default site has all others"
        one.reboot()
        until("it serves again", lambda: is_answered(SITE) and fetch(SITE)[0] == 200)
        until("both are members again", lambda: sorted(members(one)) == ["one", "one-nginx"])
        check_second_run(one)

        # A machine that lost its data founds no second cluster, neither by itself nor by this.
        one.run("systemctl stop hivemind; rm -r /var/lib/hivemind/one; "
                "systemctl start --no-block hivemind")
        done = one.run("hivemind init", check=False)
        assert done.returncode == 1 and "has lost its data" in done.stderr, done


@pytest.mark.full
def test_init_rejects_invalid_options():
    with machine.Machine("one", ADDRESS) as one:
        install(one)
        for options, expected in {
                "--roles dns,host": "needs the control role",
                "--roles web": "unknown role 'web': choose from control,dns,",
                "--roles control,nginx": "nginx is not installed",
                "--zone local": "reserved for multicast DNS",
                "--zone a..b": "invalid zone 'a..b'",
                "--name 'a b'": "invalid node name",
                "--http-port 9611": "cannot use --http-port 9611",
                "--address 10.9.0.2": "10.9.0.2 is not an address of this machine"}.items():
            done = one.run(f"hivemind init {options}", check=False)
            assert done.returncode in (1, 2, 3) and expected in done.stderr, (options, done)
        done = one.run("setpriv --reuid 65534 hivemind init", check=False)
        assert done.returncode == 1 and "\n  sudo hivemind init\n" in done.stderr, done

        # A node that was set up by hand.
        one.run("systemd-sysusers; hivemind keygen --cluster /etc/hivemind; "
                "chown hivemind /etc/hivemind/*.key")
        one.write("/etc/hivemind/control.yaml", "key_file: /etc/hivemind/cluster.key\nroles: [control]\n"
                                                "control: {bootstrap: true, root_key: /etc/hivemind/root.key}\n")
        one.run("systemctl start hivemind@control")
        done = one.run("hivemind init", check=False)
        assert "hivemind@control.service) on UDP 10.9.0.1:9610" in done.stderr, done
        assert not (one.root / "etc/hivemind/hivemind.yaml").exists(), "it would start with the machine"


@pytest.mark.full
def test_init_accepts_yaml_keywords_and_long_names():
    """A word that YAML reads as nothing, and the longest name, to which that of nginx adds."""
    name = "a" * 63
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx")
        one.run(f"hivemind init --name {name} --zone null")
        assert is_answered(f"{name}.host.null") and len(members(one)) == 2
        check_second_run(one)


@pytest.mark.full
def test_an_interrupted_init_is_completed_by_the_next_run():
    """Killed at any moment, it is finished by the next run; there is one cluster then."""
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx")
        for ms in (40, 100, 200, 400, 800):
            one.run(f"timeout --signal=KILL {ms / 1000} hivemind init", check=False)
            key = one.run("cat /etc/hivemind/cluster.key", check=False).stdout
            one.run("hivemind init")
            assert sorted(members(one)) == ["one", "one-nginx"], ms
            assert key in one.read("/etc/hivemind/cluster.key"), "a key that was there stays"
            check_second_run(one)
            one.run("systemctl disable --now hivemind; rm -r /etc/hivemind /var/lib/hivemind "
                    "/etc/nginx/*/*hivemind.conf; systemctl restart nginx")


@pytest.mark.full
def test_init_generates_no_new_key_for_a_member():
    """A member is in its cluster by the key that the others have: it gets no new one."""
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx")
        one.run("hivemind init; cp -a /etc/hivemind /root")
        for missing in ("cluster.key", "hivemind.yaml"):
            one.run(f"rm -f /etc/hivemind/{missing}")
            done = one.run("hivemind init", check=False)
            assert done.returncode != 0 and "Copy the key from another member" in done.stderr, done
            assert ("repeat the restore" in done.stderr) == (missing == "hivemind.yaml"), "a restore may have been cut off"
            assert not (one.root / "etc/hivemind/cluster.key").exists()
        one.run("cp -a /root/hivemind/* /etc/hivemind; hivemind init")
        assert sorted(members(one)) == ["one", "one-nginx"]
        # The only machine of a cluster may have a new one.
        one.run("rm /etc/hivemind/cluster.key")
        one.run(re.search("(hivemind keygen .*)", one.run("hivemind init", check=False).stderr)[1])
        print(one.run("hivemind init").stdout)
        until("nginx is back", lambda: sorted(members(one)) == ["one", "one-nginx"])
        one.run("hivemind announce web 8080 --vhost web.home.arpa")
        check_second_run(one)


@pytest.mark.full
def test_a_cluster_is_restored_without_its_key():
    """The steps of docs/reference/backups.md, where nobody has it any more."""
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx")
        one.run("hivemind init; hivemind role add names store; hivemind announce web 8080 --vhost web.home.arpa; hivemind store create blog; "
                "hivemind store set blog a x=1; hivemind names register printer --owner alice; systemctl start hivemind-backup; "
                "mkdir /mnt/backups; mv /var/backups/hivemind /mnt/backups/hivemind-srv-1-0; systemctl stop hivemind nginx; "
                "rm -r /etc/hivemind /var/lib/hivemind/* /etc/nginx/*/*hivemind.conf; systemctl disable hivemind-backup.timer")
        output = one.run("hivemind init --restore /mnt/backups/hivemind-srv-1-0", check=False).stderr
        assert "hivemind help backup-files" in output, output
        steps = re.search(r"\n## Restore without the keys\n.*?\n\n((?:    [^\n]*\n)+)",
                          (ROOT / "docs/reference/backups.md").read_text(), re.S)[1]
        one.run("mkdir /var/lib/hivemind/earlier; touch /var/lib/hivemind/earlier/dns-keys")
        one.run("set -e\n" + steps.replace("/usr/lib/", "$(dirname $(readlink -f $(command -v hivemind)))/../lib/"))
        assert one.run("hivemind store get blog a x; hivemind names check printer").stdout == "1\nalice\n"
        assert fetch("web.home.arpa")[0] == 502, "nothing listens there yet"
        one.run("test -e /var/lib/hivemind.old/earlier/dns-keys")


@pytest.mark.full
def test_init_preserves_the_files_of_the_operator():
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx")
        # What nginx refuses is taken back: it has to start again one day.
        one.write("/etc/nginx/conf.d/other.conf", "bogus on;\n")
        done = one.run("hivemind init --http-port 8000", check=False)
        assert done.returncode == 1 and "resume it, run:\n  hivemind init --http-port 8000\n" in done.stderr, done
        assert 'were reverted: unknown directive "bogus" in /etc/nginx/conf.d/other.conf:1' \
            in done.stderr, done.stderr
        assert not list((one.root / "etc/nginx").glob("*/*hivemind.conf"))
        one.run("rm /etc/nginx/conf.d/other.conf; hivemind init --http-port 8000")
        assert "nothing to change" in one.run("hivemind init").stdout, "it remembers the port"

        sites = one.read("/etc/nginx/conf.d/hivemind.conf") + "# mine\n"
        one.write("/etc/nginx/conf.d/hivemind.conf", sites)
        output = one.run("hivemind init --http-port 80").stdout
        assert "kept /etc/nginx/conf.d/hivemind.conf" in output, output
        assert one.read("/etc/nginx/conf.d/hivemind.conf") == sites
        done = one.run("hivemind init --zone corp.internal", check=False)
        assert "does not serve zone corp.internal" in done.stderr, done


@pytest.mark.full
def test_init_restarts_services_whose_files_changed():
    """What runs with older files than those that are here is started again."""
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx")
        one.run("hivemind init")
        one.run("sed -i s/home.arpa/new.test/ /etc/hivemind/hivemind.yaml")
        output = one.run("hivemind init").stdout
        assert "restarted hivemind.service" in output and "reloaded nginx.service" in output, output
        assert is_answered("one.host.new.test") and fetch("web.new.test")[0] == 404
        check_second_run(one)

        # As after a run that ended before nginx was told to read its files.
        one.run("mkdir /root/kept; mv /etc/nginx/*/*hivemind.conf /root/kept; systemctl reload nginx")
        until("nginx runs without them", lambda: fetch("web.new.test")[0] == 200)
        one.run("mv /root/kept/80* /etc/nginx/modules-enabled; mv /root/kept/* /etc/nginx/conf.d")
        assert "reloaded nginx.service" in one.run("hivemind init").stdout
        check_second_run(one)

        # The same, but a respawned worker is younger than the files.
        one.run("mv /etc/nginx/*/*hivemind.conf /root/kept; systemctl reload nginx")
        until("the nginx node has exited", lambda: not find_nginx_processes(one, "hivemind node"))
        one.run("mv /root/kept/80* /etc/nginx/modules-enabled; mv /root/kept/* /etc/nginx/conf.d")
        workers = find_nginx_processes(one, "worker process")
        one.run(f"kill -KILL {max(workers)}")
        until("the worker is respawned", lambda: find_nginx_processes(one, "worker process") - workers)
        assert "reloaded nginx.service" in one.run("hivemind init").stdout
        check_second_run(one)

        # Machines with IPv6 alone are to join.
        one.run("ip address add fd00:9::1/64 dev eth0 nodad; echo 'advertise: fd00:9::1' >>/etc/hivemind/hivemind.yaml; hivemind init")
        until("nginx follows", lambda: re.search(r"\[fd00:9::1\]:9611 +nginx +alive", one.run("hivemind members --all").stdout))
        check_second_run(one)


@pytest.mark.full
def test_a_lost_cluster_is_restored_on_a_new_machine():
    """The steps of docs/how-to/backup-and-restore.md: the first machine is a new one, another control node has its files, and a host lives."""
    with contextlib.ExitStack() as stack:
        two, three = (stack.enter_context(machine.Machine(name, f"10.9.0.{number}"))
                      for number, name in enumerate(("two", "three"), 2))
        with machine.Machine("one", ADDRESS) as one:
            for host in one, two, three:
                install(host, "nginx")
            one.run("hivemind init --zone home.test; hivemind announce web 8080 --vhost web.home.test")
            two.run("hivemind join " + one.run("hivemind token create").stdout)
            token = one.run("hivemind token create").stdout.strip()
            three.run(f"hivemind join --role host {token}; hivemind announce films 8096")
            one.run("hivemind role add names store")
            one.run("hivemind names register printer --owner alice; hivemind store create blog; hivemind store set blog a x=1")
            # The daily backup, copied to another machine: `ssh` is one that stays here.
            one.write("/usr/local/bin/ssh", '#!/bin/sh\nshift $(($# - 1)); exec sh -c "$1"\n')
            one.write("/srv/packages/hivemind.deb", "")
            one.write("/etc/hivemind/backup.conf", "COPY_TO=nas:/nowhere/../proc\n")
            one.run("chmod +x /usr/local/bin/ssh; systemctl start hivemind-backup", check=False)
            expected = one.run("hivemind doctor", check=False).stdout
            assert "the last backup failed: cannot copy the backup to nas:/nowhere/../proc: " in expected, expected
            assert "last successful copy: never" in expected, expected
            one.run("mv /var/backups/hivemind/packages /etc/hivemind/backup.conf /root")
            expected = one.run("hivemind doctor", check=False).stdout
            assert "does not include the Hivemind packages" in expected and "stored only on this machine" in expected, expected
            one.write("/etc/hivemind/backup.conf", "COPY_TO=nas:/root/copies\n")
            one.run("mkdir /root/copies; systemctl start hivemind-backup; mv /root/copies/hivemind-one-* /root/hivemind-one; "
                    "tar -C /root -cf /root/copy hivemind-one")
            assert "backups:" not in one.run("hivemind doctor", check=False).stdout
            one.run("systemctl stop hivemind; systemctl start hivemind-backup", check=False)
            expected = one.run("systemctl status hivemind-backup", check=False).stdout
            assert "systemctl start hivemind\n" in expected, expected
            one.run("systemctl start hivemind")
            saved = {name: (one.root / path).read_bytes() for name, path in
                     (("copy", "root/copy"), ("cluster.key", "etc/hivemind/cluster.key"))}
        two.run("systemctl stop hivemind nginx; rm -r /var/lib/hivemind/two")
        one = stack.enter_context(machine.Machine("one", ADDRESS))
        install(one, "nginx")
        for name, content in saved.items():
            (one.root / "root" / name).write_bytes(content)
            (one.root / "root" / name).chmod(0o600)
        one.run("cd /root; tar xf copy; cp hivemind-one/control.backup .; ls hivemind-one/packages/hivemind.deb")

        # Role nginx of the backup is left out where the module is missing.
        one.run("mv /usr/lib/nginx/modules/ngx_hivemind.so /root")
        expected = one.run("hivemind init --dry-run --restore /root/control.backup --key /root/cluster.key").stdout
        assert "hivemind.yaml" in expected and "load_module" not in expected, expected
        one.run("mv /root/ngx_hivemind.so /usr/lib/nginx/modules")

        # By mistake this machine founded another cluster.
        one.run("hivemind init")
        expected = one.run("hivemind init --restore /root/control.backup --key /root/cluster.key", check=False).stderr
        assert "node one of a different cluster" in expected and members(one) == ["one", "one-nginx"], expected
        one.run(expected.splitlines()[1])

        # What is refused has changed nothing.
        one.run("cd /root; hivemind keygen -o other.key; head -c 900 control.backup > cut.backup")
        for options, expected in {"--restore control.backup": "backups do not contain the cluster key",
                                  "--restore control.backup --key other.key": "Specify the correct key",
                                  "--restore cut.backup --key cluster.key": "cut.backup: ",
                                  "--restore none --key cluster.key": "none: cannot read the backup",
                                  "--restore control.backup --key cluster.key --name three":
                                  "three belongs to a node that is not a control node",
                                  "--key cluster.key": "--key requires --restore"}.items():
            done = one.run(f"cd /root; hivemind init {options}", check=False)
            assert done.returncode != 0 and expected in done.stderr, (options, done)
            assert not (one.root / "etc/hivemind/hivemind.yaml").exists(), options

        # Killed at any moment, the same command goes on.
        command = "hivemind restore /root/hivemind-one/control.backup --key -"
        key = one.read("/root/cluster.key")
        one.run("install -D /dev/null /var/lib/hivemind/old/restoring")
        expected = one.run("hivemind init", check=False).stderr
        assert "unfinished restore exists (/var/lib/hivemind/old/restoring)" in expected, "it would found another cluster"
        one.run("rm -r /var/lib/hivemind/old")
        for ms in 40, 60, 100, 200, 400:
            one.run(f"timeout --signal=KILL {ms / 1000} {command}", check=False, text=key)
        print(one.run(command, text=key, timeout=120).stdout)  # waits 30 seconds for the stopped nginx of two
        assert one.run("hivemind store get blog a x").stdout == "1\n", "its rows are those of the backup"
        assert is_answered("web.home.test") and fetch("web.home.test")[0] == 502, "nothing listens there yet"
        assert "alice" in one.run("hivemind names check printer").stdout, "its role is there, too"
        until("the host follows", lambda: is_answered("films.home.test"))
        two.run("systemctl start hivemind nginx")  # its key is gone with its data
        two.run("hivemind join " + one.run("hivemind token create").stdout)
        until("all are there", lambda: sorted(members(one)) == ["one", "one-nginx", "three", "two", "two-nginx"], 40)
        until("both vote again", lambda: "two" in one.run("hivemind control status").stdout)
        assert "nothing to change" in one.run(command, text=key).stdout
        check_second_run(one)

        # A machine whose node waits, as it has lost its data, and has its files.
        one.run("systemctl stop hivemind; rm -r /var/lib/hivemind/one; systemctl start hivemind")
        two.run("systemctl stop hivemind nginx")
        expected = one.run("hivemind status", check=False).stdout
        assert "`hivemind init --restore BACKUP`" in expected, expected
        assert "without the root key" in one.run("hivemind init --restore /root/control.backup", check=False).stderr
        one.run("cp /root/hivemind-one/root.key /root")
        one.run("hivemind init --restore /root/control.backup")  # no cluster key is beside it
        assert is_answered("web.home.test")

        # Over the data of a node that runs.
        one.run("hivemind names register late --owner bob")
        assert "use --replace" in one.run("hivemind init --restore /root/control.backup").stdout
        assert "this node is running" in one.run("hivemind init --restore /root/control.backup --replace", check=False).stderr
        one.run("systemctl stop hivemind")
        assert "moved the previous control data" in one.run("hivemind init --restore /root/control.backup --replace").stdout
        assert is_answered("web.home.test") and "late" not in one.run("hivemind names list").stdout

        # A host that has its data and its files gets the role that it lacks.
        one.run("systemctl stop hivemind nginx")
        three.put(one.root / "root/hivemind-one", "/root/hivemind-one")
        three.write("/etc/hivemind/conf.d/roles.yaml", "# Written by `hivemind role`.\nroles: [vip]\n")
        done = three.run("hivemind init --restore /root/hivemind-one", check=False)
        assert "wrote /etc/hivemind/conf.d/roles.yaml\n" in done.stdout and "host, vip, control and names are running" in done.stdout, done
        assert "roles: [vip, control, names]\n" in three.read("/etc/hivemind/conf.d/roles.yaml")
        assert done.returncode == 0 and "hivemind role add store && " in done.stdout, done
        timers = [host.run("systemctl is-enabled hivemind-backup.timer", check=False).stdout for host in (one, three)]
        assert timers == ["enabled\n", "enabled\n"]
        # Otherwise a backup without the rows would replace the backup with the rows.
        three.run("hivemind backup; cmp /var/backups/hivemind/store/blog.gz /root/hivemind-one/store/blog.gz")


@pytest.mark.full
def test_an_interrupted_role_change_is_completed():
    """A full disk takes no role away, and what was cut off before systemd read the unit's rights is finished."""
    with machine.Machine("one", ADDRESS) as one:
        install(one)
        one.run("umask 077; hivemind init; hivemind role add vip")
        assert "vip" in one.run("hivemind role list").stdout, "the node's user cannot read what root has written"
        roles, permissions = "/etc/hivemind/conf.d/roles.yaml", "/etc/systemd/system/hivemind.service.d/vip.conf"
        one.run("ln -s gone /etc/hivemind/conf.d/a.yaml; ! hivemind role add names && rm /etc/hivemind/conf.d/a.yaml && grep vip /etc/hivemind/conf.d/roles.yaml")
        done = one.run("trap '' XFSZ; ulimit -f 0; hivemind role add names", check=False)
        assert done.returncode == 1 and f"nothing was changed: cannot write {roles}" in done.stderr, done
        assert "[vip]" in one.read(roles)
        one.run(f"cp {permissions} /root; hivemind role remove vip; cp /root/vip.conf {permissions}; hivemind role add vip")
        assert "cap_net_admin" in one.run("systemctl show -p AmbientCapabilities hivemind").stdout
        one.run(f"rm {permissions}; hivemind role remove vip")
        assert "cap_net_admin" not in one.run("systemctl show -p AmbientCapabilities hivemind").stdout


@pytest.mark.full
def test_nginx_starts_after_a_purge():
    """nginx has its module still, and starts again without the key."""
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx")
        one.put(ROOT / "debian" / "hivemind.postrm", "/root/postrm")
        one.run("hivemind init; hivemind role add vip; systemctl stop hivemind; mount --bind /var/lib/hivemind /var/lib/hivemind; "
                "sh /root/postrm purge 2>&1; systemctl restart nginx")
        assert not (one.root / "etc/systemd/system/hivemind.service.d").exists(), "the next node would have more rights"
        assert "Welcome to nginx" in fetch(ADDRESS)[1]


@pytest.mark.full
def test_init_handles_an_nginx_server_bound_to_one_address():
    """As hosting panels write it: nginx takes requests there from these servers alone."""
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx")
        one.write("/etc/nginx/conf.d/panel.conf", f"server {{ listen {ADDRESS}:80; return 200 panel; }}\n")
        one.run("hivemind init")
        until("sites answer there", lambda: fetch(SITE)[0] == 404)
        assert fetch("unknown.example") == (200, "panel")


@pytest.mark.full
def test_init_preserves_a_manual_tls_configuration():
    """The operator has configured TLS manually: in a separate server block, or in the file that `init` wrote."""
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx")
        sites = "/etc/nginx/conf.d/hivemind.conf"
        one.write("/etc/nginx/conf.d/own.conf", "server { listen 443 ssl default_server; ssl_reject_handshake on; }\n")
        for before in "stop", "restart", "stop":  # `join --move` stops it
            output = one.run(f"systemctl {before} nginx; hivemind init").stdout
            assert "keeps port 443" in output, output
            assert "443" not in one.read(sites), "the port was free only because nginx did not run"
        one.run("mv /etc/nginx/conf.d/own.conf /srv; echo 'include /srv/*.conf;' >/etc/nginx/conf.d/own.conf")
        one.run("systemctl stop nginx; hivemind init")
        assert "443" not in one.read(sites), "nginx also reads files outside of its directory"

        one.run("mv /etc/nginx/conf.d/own.conf /etc/nginx/conf.d/own.off; cp /srv/own.conf /etc/nginx/own.bak")
        one.run("systemctl stop nginx; hivemind init")
        assert "listen 443" in one.read(sites), "files that nginx does not read have no say"
        output = one.run(f"rm {sites}; hivemind init").stdout
        assert "listen 443" in one.read(sites), f"the running nginx held the port only for the deleted file: {output}"
        one.write(sites, re.sub(r".*443.*\n", "", one.read(sites)))
        one.write(sites, one.read(sites).replace("listen 80;", "listen 443 ssl;\n    listen 8443 ssl;\n    ssl_reject_handshake on;\n    listen 80;", 1))
        one.run("hivemind init")
        assert "port: 80\n" in one.read("/etc/hivemind/conf.d/nginx.yaml"), "DNS leaves an nginx at another port out"


@pytest.mark.full
def test_init_prints_a_working_fix_when_port_80_is_taken():
    """By a server that keeps it: the way out that is printed works as it stands. The same server has the
    port of the page, for which DNS does not wait."""
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx")
        other = "other -c /root/other.conf -g 'pid /run/other.pid;' >/dev/null 2>&1"
        one.run("systemctl stop nginx; systemctl mask nginx; cp /usr/sbin/nginx /usr/sbin/other; "
                f"echo 'events {{}} http {{ server {{ listen 80; listen 127.0.0.1:8610; }} }}' > /root/other.conf; {other}")
        output = one.run("hivemind init", check=False).stderr
        assert "other (" in output and not list((one.root / "etc/hivemind").iterdir()), "it is said before a file is written"
        one.run("kill $(cat /run/other.pid)")
        until("the port is free", lambda: "other" not in one.run("ss -lntp").stdout)
        output = one.run("hivemind init", check=False).stderr
        assert "is masked" in output, output
        one.run(f"systemctl stop hivemind; systemctl unmask nginx; {other}")
        output = one.run("hivemind init", check=False).stderr
        assert "other (" in output and "rm /etc/nginx/sites-enabled/default; hivemind init --http-port 8080  # deletes" in output, output
        output = one.run("hivemind init --http-port 8080", check=False).stderr
        assert "nginx failed to start: bind() to 0.0.0.0:80 failed" in output, output
        one.run(re.search(r"disable it with:\n(.*)", output)[1])
        output = one.run("hivemind init --http-port 8080").stdout
        assert "unavailable, because other uses port 8610" in output, output
        assert "also pass --http-port 8080" in output, output
        assert is_answered("one.host.home.arpa")
        one.run("kill $(cat /run/other.pid)")
        until("the page is there", lambda: has_page(one))


@pytest.mark.full
def test_init_configures_systemd_resolved():
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx", "systemd-resolved")
        one.run("hivemind init")
        assert ADDRESS in one.run("getent hosts one.host.home.arpa").stdout
        check_second_run(one)
        # Another address, as by DHCP: doctor finds it, whatever the resolver has in its cache, and the next run tells the resolver.
        assert "does not forward" not in one.run("hivemind doctor", check=False).stdout
        one.run("ip address del 10.9.0.1/24 dev eth0; ip address add 10.9.0.7/24 dev eth0; "
                "ip route replace default via 10.9.0.254")
        until("it moves, and nginx, too", lambda: {"10.9.0.7:9610", "10.9.0.7:9611"} <=
              set(one.run("hivemind members", check=False).stdout.split()))
        output = one.run("hivemind doctor", check=False).stdout
        assert "does not forward zone home.arpa" in output and "DNS=10.9.0.7" in output, output
        output = one.run("hivemind init").stdout
        assert "updated /etc/systemd/resolved.conf.d/hivemind.conf" in output, output
        assert "10.9.0.7" in one.run("getent hosts one.host.home.arpa").stdout


@pytest.mark.full
def test_init_leaves_port_53_to_dnsmasq():
    """It has port 53 at every address, and keeps it: clients go on asking it."""
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx", "dnsmasq")
        assert "0.0.0.0:53" in one.run("ss -lnu").stdout
        output = one.run("hivemind init").stdout
        assert is_answered("one.host.home.arpa")
        assert "configure 10.9.0.254 to forward home.arpa" in output, output
        assert "server=/home.arpa/10.9.0.1 and rebind-domain-ok=/home.arpa/\n" \
            in output, f"the network's resolver reaches it by dnsmasq: {output}"
        one.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
        assert ADDRESS in one.run("getent hosts one.host.home.arpa").stdout
        check_second_run(one)
        one.reboot()
        until("it answers again", lambda: is_answered("one.host.home.arpa"))

        # Without it the port is free, which is said.
        one.run("apt-get purge -y dnsmasq dnsmasq-base")
        output = one.run("hivemind init").stdout
        assert "dig @10.9.0.1 -p 5300 web" in output and "port 53 is free" in output, output
        one.run("sed -i /listen:/d /etc/hivemind/hivemind.yaml; hivemind init")
        assert is_answered("one.host.home.arpa")
        check_second_run(one)


@pytest.mark.full
def test_a_resolver_on_loopback_keeps_its_address():
    """It keeps its address, whichever of the two is started first or again."""
    with machine.Machine("one", ADDRESS) as one:
        install(one, "dnsmasq")
        one.write("/etc/dnsmasq.d/local.conf", "listen-address=127.0.0.1\nbind-interfaces\nno-resolv\naddress=/its.test/1.2.3.4\n")
        one.run("systemctl restart dnsmasq; hivemind init")
        for again in "systemctl restart hivemind", "systemctl restart dnsmasq", one.reboot:
            done = one.run(again) if isinstance(again, str) else again()
            until("hivemind answers", lambda: is_answered("one.host.home.arpa"))
            assert query_loopback(one, "its.test") == "1.2.3.4\n", (done, one.journal("dnsmasq"))


@pytest.mark.full
def test_init_does_not_hide_an_existing_domain():
    """A company's: whoever asks the resolver goes on finding its mail server."""
    with machine.Machine("one", ADDRESS) as one:
        install(one, "dnsmasq")
        one.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
        one.write("/etc/dnsmasq.d/local.conf", "listen-address=127.0.0.1\nbind-interfaces\nno-resolv\nmx-host=corp.example,mail.corp.example,10\n")
        one.run("systemctl restart dnsmasq")
        output = one.run("hivemind init --zone corp.example").stdout
        assert "do not forward corp.example" in output and "in.corp.example" in output, output
        assert not (one.root / "etc/dnsmasq.d/hivemind.conf").exists()
        one.run("sed -i /mx-host/d /etc/dnsmasq.d/local.conf; systemctl restart dnsmasq; hivemind init")
        assert query_loopback(one, "one.host.corp.example") == f"{ADDRESS}\n"


@pytest.mark.full
def test_init_adapts_to_a_dnsmasq_installed_later():
    with machine.Machine("one", ADDRESS) as one:
        install(one)
        output = one.run("hivemind init").stdout
        assert "reverse proxy:   not set up" in output and "apt install" not in output, "apt may not know the module's package"
        one.run("systemctl stop hivemind; apt-get install -y dnsmasq")
        output = one.run("hivemind init", check=False).stderr
        assert "DNS port is in use by dnsmasq (" in output, output
        print(one.run(output.splitlines()[1]).stdout)
        assert is_answered("one.host.home.arpa") and query_loopback(one, "one.host.home.arpa") == f"{ADDRESS}\n"
        check_second_run(one)

        # The commands of `doctor` lead there, too.
        one.run("systemctl stop hivemind; rm /etc/hivemind/conf.d/dns-port.yaml /etc/dnsmasq.d/hivemind.conf; systemctl restart dnsmasq")
        output = one.run("hivemind doctor", check=False).stdout
        one.run(output.split("dns-port: ")[1].split("\n\n")[0].split("\n", 1)[1])
        assert is_answered("one.host.home.arpa"), output
        output = one.run("hivemind doctor", check=False).stdout
        assert "dns-zones" not in output, f"only the server that dnsmasq asks for other names is silent: {output}"


@pytest.mark.full
def test_init_works_without_systemd():
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx")
        one.run("systemctl stop nginx")
        one.write("/root/try", """
            mount -t tmpfs none /run/systemd  # as in a container
            hivemind init
            setsid hivemind run -c /etc/hivemind/hivemind.yaml >/dev/null 2>&1 &
            nginx
            hivemind init
            touch /etc/hivemind/hivemind.yaml
            exec hivemind init
        """)
        output = one.run("unshare --mount sh -e /root/try").stdout
        assert "  hivemind run -c /etc/hivemind/hivemind.yaml\n" in output, output
        assert "nothing to change: control, dns, host, http and nginx are running" in output, output
        assert re.search(r"stop the running node \(pid \d+\)", output), output
        assert one.run("stat -c %U /proc/$(pidof hivemind)").stdout \
            == "hivemind\n"
        assert is_answered("one.host.home.arpa") and fetch(SITE)[0] == 404


@pytest.mark.full
def test_without_systemd_nginx_must_be_reloaded():
    with machine.Machine("one", ADDRESS) as one:
        install(one, "nginx")
        one.write("/root/try", """
            mount -t tmpfs none /run/systemd
            hivemind init
            setsid hivemind run -c /etc/hivemind/hivemind.yaml >/dev/null 2>&1 &
            until hivemind status; do sleep 0.1; done
            if hivemind init; then exit 1; fi
            nginx -s reload
            exec hivemind init
        """)
        done = one.run("unshare --mount sh -e /root/try")
        assert "has not loaded Hivemind's configuration" in done.stderr and done.stdout.count("nginx are running") == 1, done


@pytest.mark.full
def test_init_works_with_an_installation_outside_usr_local():
    with machine.Machine("one", ADDRESS) as one:
        install(one)
        one.run("""set -e
            cd "$(dirname "$(command -v hivemind)")/.."
            sed -i -E 's#/usr/(bin|lib)/hivemind#/usr/local/\\1/hivemind#g' lib/systemd/system/hivemind*
            mkdir -p '/opt/hive mind/share'
            tar -c --remove-files bin/hivemind lib/hivemind lib/systemd/system/hivemind* | tar -x -C '/opt/hive mind'
            systemctl daemon-reload""")
        done = one.run("'/opt/hive mind/bin/hivemind' init", check=False)
        assert done.returncode == 1 and "installed in '/opt/hive mind'" in done.stderr, done
        for command in re.findall("^  (.*)", done.stderr, re.M):
            one.run(command)
        assert is_answered("one.host.home.arpa")


if __name__ == "__main__":
    machine.enter()
    with machine.Machine("one", ADDRESS) as founder:
        install(founder, "nginx")
        founder.write("/etc/nginx/conf.d/app.conf", WEB)
        PICTURE.write_text(show_first_minute(founder, founder.run("hivemind init").stdout), encoding="utf-8")
