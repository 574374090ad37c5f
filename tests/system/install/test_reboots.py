"""A clean shutdown of a machine with systemd is not reported as a failure, neither for its node nor for the node in its
nginx. A power loss is."""

import contextlib
import json
import re

import pytest

import machine
from browser import Browser
from cluster import until
from installed import install
from machine_commands import is_healthy, new_token, votes
from recipes import WEB

pytestmark = [
    pytest.mark.full,
    pytest.mark.plain,
    pytest.mark.machines,
    pytest.mark.needs("nginx_module"),
]

UI_PORT = 8081
# The web UI listens on loopback, and the browser runs outside the machine.
UI_PROXY = f"server {{ listen {UI_PORT}; location / {{ proxy_pass http://127.0.0.1:8610; proxy_buffering off; }} }}\n"
REMOVAL_SECONDS = 60
# Delays a unit for longer than the cluster needs to remove an unreachable member.
SLOW_START = "[Service]\nExecStartPre=/bin/sleep 8\n"


def list_removals(observer):
    """Returns (node, event kind) for each node that was removed, in order."""
    done = observer.run("hivemind events --kind member_stopped,member_failed,member_left --format json", check=False)
    return [(event["host"], event["kind"]) for event in map(json.loads, done.stdout.splitlines())]


@contextlib.contextmanager
def expect_removal(observer, host, kind):
    """The body must cause the removal of both nodes of `host`, with events of this kind."""
    known = len(list_removals(observer))
    yield
    until(f"the nodes of {host.name} are removed", lambda: len(list_removals(observer)) >= known + 2, REMOVAL_SECONDS)
    removals = sorted(list_removals(observer)[known:])
    assert removals == [(host.name, kind), (f"{host.name}-nginx", kind)], removals


def await_members(observer, count, voters=3):
    until("all machines serve", lambda: votes(observer) == voters and
          observer.run("hivemind services nginx-sites", check=False).stdout.count(" passing ") == count, REMOVAL_SECONDS)
    until("all nginx nodes are members", lambda: observer.run("hivemind members --all").stdout.count("-nginx ") == count)


def is_suspected(observer, name):
    """Queries both nodes of the machine `observer`, because the random node ids decide which nodes probe a member."""
    lists = (observer.run(f"hivemind members --socket /run/hivemind/{node}.sock").stdout
             for node in (observer.name, f"{observer.name}-nginx"))
    return any(line.startswith(f"{name} ") and " suspect " in line for members in lists for line in members.splitlines())


def count_alive(observer):
    """A node that restarts within its grace period stays a member, and is "stopping" until the observer has heard from it."""
    return len(re.findall(r"\balive\b", observer.run("hivemind members --all").stdout))


def test_shutdown_is_not_a_failure():
    with contextlib.ExitStack() as stack:
        leader, observer, _, plain = hosts = [stack.enter_context(machine.Machine(f"m{n}", f"10.9.0.{n}")) for n in range(1, 5)]
        for host in hosts:
            install(host, "nginx")
            host.write("/etc/nginx/conf.d/test.conf", WEB % (8080, host.name) + UI_PROXY)
        leader.run("hivemind init")
        for host in hosts[1:]:
            host.run(f"hivemind join {'--role host,nginx' * (host is plain)} {new_token(leader)}")
        for host in hosts:
            host.run("hivemind announce shop 8080 --vhost shop.home.arpa")
        await_members(observer, len(hosts))
        browser = stack.enter_context(contextlib.closing(Browser()))
        browser.open(f"http://{observer.address}:{UI_PORT}/")

        assert any("m1" in line.split() and "leader" in line for line in observer.run("hivemind members --all").stdout.splitlines())
        for host, command in (plain, "systemctl reboot"), (leader, "systemctl poweroff"):
            # A test machine reboots within a second, so it stays off until the cluster has removed it.
            with expect_removal(observer, host, "member_stopped"):
                host.stop(command)
            browser.until(f"$('timeline').innerText.includes('{host.name} was shut down') && $('legend').innerText.includes('1 stopped')")
            # The traffic report has one state for every missing nginx.
            text = browser.text("main").replace("-nginx has failed or was stopped", "")
            assert "failed" not in text.lower(), text
            assert browser.run("document.querySelectorAll('main .bad').length") == 0, browser.text("main")
            host.start()
            until(f"{host.name} is back", lambda host=host: is_healthy(host))
            await_members(observer, len(hosts))
            browser.until(f"$('timeline').innerText.split('{host.name} was shut down')[0].includes('{host.name} joined')")

        plain.reboot()
        await_members(observer, len(hosts))
        until("the control nodes know that both nodes have restarted",
              lambda: all(count_alive(host) == 2 * len(hosts) for host in hosts if host is not plain), REMOVAL_SECONDS)
        assert {kind for _, kind in list_removals(observer)} == {"member_stopped"}, list_removals(observer)
        browser.until("$('legend').innerText.includes('4 alive')")

        # The earlier shutdown does not hide a failure.
        with expect_removal(observer, plain, "member_failed"):
            plain.cut_power()
        browser.until("$('timeline').innerText.includes('m4 failed') && $('legend').innerText.includes('1 failed')")


def test_the_only_control_node_survives_a_reboot():
    """The control node forgets that its nginx has announced a stop, while another machine still reports that nginx as gone.
    The control node must therefore start after nginx, even if nginx starts slowly."""
    with machine.Machine("m1", "10.9.0.1") as control, machine.Machine("m2", "10.9.0.2") as other:
        for host in control, other:
            install(host, "nginx")
        control.run("hivemind init")
        other.run(f"hivemind join --role host,nginx {new_token(control)}")
        await_members(other, 2, voters=1)
        control.run("mkdir -p /etc/systemd/system/nginx.service.d")
        control.write("/etc/systemd/system/nginx.service.d/slow.conf", SLOW_START)
        control.stop("systemctl reboot")
        until("a node of m2 suspects the nginx of m1", lambda: is_suspected(other, "m1-nginx"), REMOVAL_SECONDS)
        control.start()
        await_members(other, 2, voters=1)
        until("m2 reaches all nodes", lambda: other.run("hivemind members").stdout.count("alive ") == 4)
        assert not list_removals(control), list_removals(control)
