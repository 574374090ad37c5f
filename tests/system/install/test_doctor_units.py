"""Tests `hivemind doctor` on a Debian with systemd that `hivemind init` has set up. The printed fixes must repair
faults in the unit, the resolver and the users."""

import contextlib
import json

import pytest

import machine
from cluster import until
from installed import install

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.slow, pytest.mark.machines, pytest.mark.needs("nginx_module")]


def doctor(host):
    done = host.run("hivemind doctor --format json", check=False)
    assert done.returncode in (0, 1) and not done.stderr, done
    return {finding["check"]: finding for finding in reversed(json.loads(done.stdout)["findings"])}


# What makes the machine ill, and the check that is to find it first.
FAULTS = {
    "systemctl disable hivemind": "autostart",
    "systemctl mask --now hivemind": "process",
    "systemctl stop hivemind": "process",
    "mkdir -p /etc/systemd/system/hivemind.service.d && printf '[Service]\\nRestart=no\\n' > "
    "/etc/systemd/system/hivemind.service.d/restart.conf && systemctl daemon-reload && "
    "systemctl kill -s KILL hivemind": "process",
    "systemctl disable --now hivemind": "process",
    "chown root /etc/hivemind/cluster.key; systemctl restart --no-block hivemind": "key-file",
    "echo 'restart_grace: 20s' >> /etc/hivemind/hivemind.yaml": "reload",
    "sed -i 's/^roles: .*/roles: [control, dns, host, names]/' /etc/hivemind/hivemind.yaml": "reload",
    "cp $(command -v hivemind) /tmp/new && mv /tmp/new $(command -v hivemind)": "restart",
    "systemd-run --unit=pager -p Type=exec -p Restart=always hivemind events --follow && cp $(command -v hivemind) /tmp/new && "
    "mv /tmp/new $(command -v hivemind) && systemctl restart hivemind": "restart",
    "mkdir -p /etc/systemd/system/hivemind.service.d && printf '[Service]\\nLimitNOFILE=256\\n' > "
    "/etc/systemd/system/hivemind.service.d/limit.conf && systemctl daemon-reload && "
    "systemctl restart hivemind": "descriptors",
    "sed -i 's/^roles: .*/roles: [control, dns, host, vip]/' /etc/hivemind/hivemind.yaml; "
    "systemctl restart hivemind": "services",
    "rm /etc/dnsmasq.d/hivemind.conf; systemctl restart dnsmasq": "resolver",
    "touch /var/lib/hivemind/one/left-by-root": "data-directory",
}


def test_doctor_diagnoses_faults_of_a_joined_machine():
    """A second machine, whose resolver is systemd-resolved."""
    with contextlib.ExitStack() as stack:
        one, two = (stack.enter_context(machine.Machine(name, f"10.9.0.{number}"))
                    for number, name in enumerate(("one", "two"), 1))
        install(one)
        install(two, "systemd-resolved", "nginx")
        one.run("hivemind init --zone home.arpa")
        two.run(f"hivemind join {one.run('hivemind token create').stdout.strip()}")
        for host in (one, two):
            # Its nginx has begun to listen, and the next check of it may be two seconds away.
            until(f"nothing is wrong on {host.name}", lambda: not doctor(host))
        treat(two, "rm /etc/systemd/resolved.conf.d/hivemind.conf; systemctl restart systemd-resolved",
              "resolver")
        # The first machine has no line `join`; its node knows who has the key.
        one.run("cd /etc/hivemind; cp -p cluster.key kept; : > cluster.key")
        assert doctor(one)["key-file"]["fix"].startswith("scp root@10.9.0.2:"), doctor(one)
        one.run("cd /etc/hivemind; mv kept cluster.key")
        # Its nginx is a member of its own: the commands that `leave` prints take that out, too.
        # Its resolver would still ask the node for names: each look-up of one would hang.
        forwards = "resolvectl domain; ls /etc/systemd/resolved.conf.d"
        assert "home.arpa" in two.run(forwards).stdout
        done = two.run("hivemind leave")
        assert "systemctl disable hivemind" in done.stdout, done
        output = done.stderr
        assert "home.arpa" not in two.run(forwards).stdout
        assert output.startswith("hivemind: warning: nginx on this machine is still a member"), output
        two.run(output.split("\n", 1)[1])
        until("both have left", lambda: "two" not in one.run("hivemind members --all").stdout, 60)
        two.run("systemctl restart hivemind")  # it may be ending still
        until("the resolver asks the node again", lambda: "home.arpa" in two.run(forwards).stdout)


def treat(host, command, check):
    print(f"# {command}", flush=True)
    host.run(command)
    found = until(f"{check} is found", lambda: doctor(host).get(check))
    fixes = 0
    while found:
        assert (fixes := fixes + 1) <= 10, f"the fixes do not end: {found}"
        assert "level=info" not in found["what"], found  # the log's last line is no cause
        print(f"  {found['check']}: {found['what']}\n    # {found['fix']}", flush=True)
        done = host.run(found["fix"], timeout=30, check=False)
        assert done.returncode == 0, (done, host.journal("hivemind")[-900:])
        with contextlib.suppress(AssertionError):
            until("nothing is found", lambda: not doctor(host), seconds=5)
        found = next(iter(doctor(host).values()), None)


def test_doctor_diagnoses_faults_of_systemd_units():
    with contextlib.ExitStack() as stack:
        host = stack.enter_context(machine.Machine("one", "10.9.0.1"))
        install(host, "dnsmasq", "nginx")
        host.write("/etc/nginx/modules-enabled/50-mod-http-hivemind.conf",
                   "load_module modules/ngx_hivemind.so;\n")
        host.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
        host.write("/etc/dnsmasq.d/local.conf", "listen-address=127.0.0.1\nbind-interfaces\nno-resolv\n")
        host.run("systemctl restart dnsmasq")
        print(host.run("hivemind init --zone home.arpa").stdout)
        until("nothing is found", lambda: not doctor(host))  # nginx's own service waits for its first pass
        for command, check in FAULTS.items():
            treat(host, command, check)
        assert "healthy" in host.run("hivemind status").stdout
