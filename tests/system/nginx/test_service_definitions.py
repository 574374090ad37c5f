"""Entries of `services` with `files` or `to`, and `hivemind reload`, which derives their blocks."""

import collections
import contextlib
import http.server
import json
import os
import re
import signal
import threading
import time

import pytest

from block_machine import is_open, start_machine
from cluster import until
from speed_goals import report_speed

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module"), pytest.mark.namespaces("net")]

NOBODY = 65534


class Application(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(b"application")


@contextlib.contextmanager
def run_application(port, address="127.0.0.1"):
    with http.server.ThreadingHTTPServer((address, port), Application) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


@pytest.fixture(scope="module", name="shared_machine")
def start_shared_machine():
    with start_machine("") as started:
        yield started


@pytest.fixture
def machine(shared_machine):
    yield shared_machine
    for file in shared_machine.drop_ins.iterdir():
        if file.name.startswith(("services", "announced-")):
            file.unlink()
    shared_machine.run("reload")


def entry(name, port, **keys):
    return {"name": name, "port": port, "vhosts": [f"{name}.corp.internal"], **keys}


def define(machine, *entries):
    """Writes one entry on each line, from line 2."""
    file = machine.drop_ins / "services.yaml"
    file.write_text("services:\n" + "".join(f"  - {json.dumps(one, default=str)}\n" for one in entries))
    return file


def reload(machine, code=0):
    """Returns the result of each service."""
    report = json.loads(machine.run("reload", "--format", "json", code=code).stdout)
    return {block["service"]: block["result"] for block in report["blocks"]}


def await_page(machine, service, page):
    until(f"{service} returns {page}", lambda: machine.get(service) == f"200 {page}")


def await_condition(machine, service, condition):
    until(f"{service} is {condition}", lambda: [one["condition"] for one in machine.node.poll_json("services", service) or []] == [condition])


def create_site(machine, name):
    return machine.create(name, {"index.html": name})


def test_a_reload_makes_the_machine_match_its_files(machine):
    app, tool = entry("app", 8201, files=create_site(machine, "one"), spa=True), entry("tool", 8202, to="127.0.0.1:8200")
    with run_application(8200):
        define(machine, app, tool)
        assert reload(machine) == {"app": "written", "tool": "written"}
        await_page(machine, "app", "one")
        await_page(machine, "tool", "application")
        reloads = machine.count_reloads()
        assert machine.run("reload").stdout == f"{machine.node.file}: reloaded\n" and machine.diagnose() == []

        app["files"] = create_site(machine, "two")
        file = define(machine, {**app, "spaa": True})
        assert f"{file}:2:" in machine.run("reload", code=2).stderr
        for text in "services: [1, [a], {port: x, files: 1}]", "services: text", "services: [{":
            file.write_text(text)
            assert str(file) in machine.run("reload", code=2).stderr
        define(machine, entry("plain", 8081), {"name": "app", "files": "/srv"})
        assert f"{file}:3: nginx needs a free port for this service, such as `port: 8082`" in machine.run("reload", code=2).stderr
        define(machine, app, {**tool, "spa": True})
        assert f"{file}:3:5: `to` cannot be combined with `spa`" in machine.run("reload", code=2).stderr
        assert (machine.count_reloads(), machine.get("app"), machine.get("tool")) == (reloads, "200 one", "200 application")

        define(machine, app)
        assert sorted(re.search("differs from the definition|no longer defines", one).group() for one in machine.diagnose()) == [
            "differs from the definition", "no longer defines"]
        assert reload(machine) == {"app": "written", "tool": "deleted"}
        assert machine.get("app") == "200 two" and not is_open(8202) and not machine.node.json("services", "tool")


def test_a_failed_entry_keeps_its_block_and_stops_no_other_entry(machine):
    site, closed = create_site(machine, "site"), create_site(machine, "closed")
    closed.chmod(0o700)
    define(machine, entry("typo", 8211, files=site), entry("denied", 8212, files=site))
    reload(machine)
    with run_application(8213, "0.0.0.0"):
        machine.run("announce", "plain", 8216)
        file = define(machine, entry("typo", 8211, files=site / "missing"), entry("denied", 8212, files=closed), entry("taken", 8213, files=site),
                      entry("good", 8214, files=site), entry("twin", 8214, files=site), entry("later", 8215, files=machine.www / "later"),
                      entry("rival", 8216, files=site), entry("ephemeral", 50_000, files=site))
        done = machine.run("reload", code=1)
        assert done.stdout.startswith("good 8214: nginx block written\nlater 8215: nginx block written\n")
        for line, reason in ((2, "No such file"), (3, "Give the user nobody access"), (4, "in use by"), (6, "belongs to service good"),
                             (8, "belongs to service plain"), (9, "outgoing connections")):
            assert re.search(f"^hivemind: {file}:{line}: .*{reason}", done.stderr, re.M), done.stderr
        assert f"warning: {file}:7: " in done.stderr
        for service in "typo", "denied", "good":
            await_page(machine, service, "site")
        for service in "taken", "twin", "later", "rival":  # the application on port 8213 returns status 200 for every path
            await_condition(machine, service, "closed")
        machine.run("announce", "plain", 8216, "--tag", "renewed")
        machine.run("withdraw", "plain")
    create_site(machine, "later")
    await_page(machine, "later", "later")


def test_a_signal_alone_publishes_no_port(machine):
    with run_application(8221, "0.0.0.0"):
        define(machine, entry("signaled", 8221, files=create_site(machine, "signaled")))
        machine.node.signal(signal.SIGHUP)
        await_condition(machine, "signaled", "closed")
        assert "`hivemind reload` shows why" in machine.run("services", "signaled").stdout
    assert reload(machine) == {"signaled": "written"}
    await_page(machine, "signaled", "signaled")


def test_neither_a_new_port_nor_a_restart_closes_the_service(machine):
    site = create_site(machine, "moving")
    for port in 8231, 8232:
        define(machine, entry("moving", port, files=site))
        reload(machine)
        await_page(machine, "moving", "moving")
    machine.node.stop()
    machine.node.start()
    until("the node is ready", machine.node.is_healthy)
    await_condition(machine, "moving", "healthy")
    events = [line for line in machine.run("events").stdout.splitlines() if "moving" in line]
    assert events and not is_open(8231) and not [line for line in events if re.search("closed|waiting|unavailable", line)], events


def test_a_working_service_does_not_move_to_a_broken_block(machine):
    site = create_site(machine, "staying")
    with run_application(8235, "0.0.0.0"):
        for working, page in (entry("staying", 8235), "application"), (entry("staying", 8236, files=site), "staying"):
            define(machine, working)
            reload(machine)
            await_page(machine, "staying", page)
            for broken in entry("staying", 50_000, files=site), entry("staying", 8237, files=site / "typo"):
                define(machine, broken)
                for command in ["reload"], ["announce", "other", 8238, "--files", site]:
                    assert f"stays on port {working['port']}" in machine.run(*command, code=1).stderr
                assert machine.get("staying") == f"200 {page}"
    machine.create("staying/typo", {"index.html": "arrived"})
    assert reload(machine) == {"staying": "unchanged"} and not is_open(8236)
    await_page(machine, "staying", "arrived")

    (site / "typo").rename(site / "gone")  # a service that does not work may move
    define(machine, entry("staying", 8236, files=site / "later"))
    assert reload(machine) == {"staying": "written"}


def test_a_reload_warns_of_a_closed_target(machine):
    define(machine, entry("relay", 8239, to="127.0.0.1:300"))
    assert "until the application listens on 127.0.0.1:300" in machine.run("reload").stderr


def test_announce_suggests_a_free_port(machine):
    with run_application(8081):
        for options, port in (["--files", "/srv"], 8082), (["--to", "127.0.0.1:8082"], 8083):
            assert f"such as `hivemind announce app {port}`" in " ".join(machine.run("announce", "app", *options, code=2).stderr.split())


def test_a_port_changes_its_service_only_after_all_nginx_nodes_know(machine):
    define(machine, entry("public", 8241, files=create_site(machine, "public")))
    reload(machine)
    await_page(machine, "public", "public")
    define(machine, entry("private", 8241, files=create_site(machine, "private")))
    nginx_node = int(re.findall(r"start hivemind[a-z ]* (\d+)", (machine.proxy.dir / "log").read_text())[-1])
    os.kill(nginx_node, signal.SIGSTOP)
    try:
        assert "keeps the block of a removed service" in machine.run("reload", "--timeout=300ms", code=1).stderr
        assert "#owner public" in machine.block(8241).read_text()
    finally:
        os.kill(nginx_node, signal.SIGCONT)
    assert reload(machine) == {"public": "deleted", "private": "written"}
    await_page(machine, "private", "private")

    define(machine, entry("ordinary", 8241))
    assert reload(machine) == {"private": "deleted"} and not is_open(8241)


def test_a_broken_or_stopped_nginx_loses_no_entry(machine):
    site = create_site(machine, "kept")
    define(machine, entry("kept", 8251, files=site), entry("gone", 8252, files=site))
    reload(machine)
    broken = machine.proxy.dir / "stream-broken.conf"
    broken.write_text("nonsense;")
    try:
        assert reload(machine) == {"kept": "unchanged", "gone": "unchanged"}
        define(machine, entry("kept", 8251, files=site), entry("new", 8253, files=site), entry("plain", 8254))
        assert reload(machine, code=1) == {"kept": "unchanged", "gone": "failed", "new": "failed"}
        assert machine.block(8252).exists() and not machine.block(8253).exists()
        until("the node has the new entries", lambda: machine.node.poll_json("services", "plain"))
    finally:
        broken.unlink()
    assert reload(machine) == {"kept": "unchanged", "gone": "deleted", "new": "written"}

    machine.proxy.stop()
    try:
        define(machine, entry("kept", 8251, files=create_site(machine, "edited")), entry("new", 8253, files=site))
        assert reload(machine) == {"kept": "written", "new": "unchanged"}
    finally:
        machine.proxy.__enter__()
    await_page(machine, "kept", "edited")


def test_a_reload_completes_a_command_that_was_killed(machine):
    define(machine, entry("resumed", 8261, files=create_site(machine, "resumed")))
    reload(machine)
    text = machine.block(8261).read_text()
    machine.block(8261).rename(f"{machine.block(8261)}.deleted")
    define(machine)
    assert reload(machine) == {} and not list(machine.block(8261).parent.glob("*8261*"))
    until("the port is closed", lambda: not is_open(8261))

    machine.block(8261).write_text(text)
    define(machine, entry("resumed", 8261, files=machine.www / "resumed"))
    assert reload(machine) == {"resumed": "written"}
    machine.block(8261).unlink()  # nginx still listens
    assert reload(machine) == {"resumed": "written"}
    await_page(machine, "resumed", "resumed")


def test_only_a_file_of_root_defines_a_block(machine):
    file = define(machine, entry("unsafe", 8271, files=create_site(machine, "unsafe")), entry("plain", 8272))
    os.chown(file, NOBODY, NOBODY)
    assert f"{file} belongs to another user" in machine.run("reload", code=1).stderr
    until("an entry without a block is applied", lambda: machine.node.poll_json("services", "plain"))
    os.chown(file, 0, 0)
    file.chmod(0o664)
    assert f"{file} is writable" in machine.run("reload", code=1).stderr
    file.chmod(0o644)
    checkout = machine.create("checkout", {"services.yaml": file.read_text()})
    os.chown(checkout, NOBODY, NOBODY)
    file.unlink()
    file.symlink_to(os.path.relpath(checkout / "services.yaml", file.parent))
    assert "checkout belongs to another user" in machine.run("reload", code=1).stderr and not is_open(8271)
    os.chown(checkout, 0, 0)
    assert reload(machine) == {"unsafe": "written"}


def test_the_operators_entry_replaces_an_announcement(machine):
    site = create_site(machine, "manual")
    machine.publish("Manual", 8281, site, "--sticky", "--check", "true")
    generated = machine.drop_ins / "announced-Manual-8281.yaml"
    assert f"files: {site}\n" in generated.read_text().replace('"', "") and "- http: /index.html" in generated.read_text()
    reads = machine.node.log.read_text().count("configuration read"), machine.count_reloads()
    machine.publish("Manual", 8281, site, "--sticky", "--check", "true")
    assert (machine.node.log.read_text().count("configuration read"), machine.count_reloads()) == reads
    status, error = machine.call_api("DELETE", "/services/manual")
    assert status == 403 and "sudo" in error and "drain" in error

    file = define(machine, entry("manual", 8281, files=create_site(machine, "edited"), sticky=True))
    machine.node.stop()
    machine.node.start()
    until("the node starts with both entries", machine.node.is_healthy)
    assert reload(machine) == {"manual": "written"} and not generated.exists()
    await_page(machine, "manual", "edited")
    machine.publish("manual", 8281, machine.www / "edited", "--sticky")
    for arguments in ["--files", site], ["--files", machine.www / "edited", "--backup"]:
        assert f"declared in {file}:2 with other settings" in machine.run("announce", "manual", 8281, *arguments, code=1).stderr
    assert f"declared in {file}:2" in machine.run("withdraw", "manual", code=1).stderr
    assert [one.name for one in machine.drop_ins.glob("announced-*")] == [] and machine.get("manual") == "200 edited"


def test_announce_and_withdraw_judge_only_their_own_entry(machine):
    site = create_site(machine, "own")
    file = define(machine, entry("ephemeral", 50_000, files=site), entry("pending", 8291, files=site))
    assert f"warning: {file}:2: " in machine.publish("own", 8292, site, "--hide", "notes", "--hide", "a b/").stderr
    await_page(machine, "pending", "own")
    assert "announce again and add: --hide 'a b'" in machine.publish("own", 8292, site, "--hide", "/notes").stderr
    machine.run("drain", "own", "--force")

    file.write_text("nonsense: 1\n")
    assert "nonsense" in machine.run("withdraw", "own", code=2).stderr and (machine.drop_ins / "announced-own-8292.yaml").exists()
    define(machine, entry("ephemeral", 50_000, files=site))
    assert "own withdrawn, committed" in machine.run("withdraw", "own").stdout and not is_open(8292) and not is_open(8291)
    machine.publish("own", 8292, site)  # the withdrawal has ended the drain


def test_announce_recognizes_its_instance_at_once(machine):
    """A command that does not find its tags in the node's list reads the list again, with pauses of 0.75 s in total."""
    def time_announcement(*arguments):
        started_s = time.monotonic()
        machine.run("announce", *arguments)
        return time.monotonic() - started_s

    with run_application(8295), run_application(8298):
        for arguments in (["pages", 8296, "--files", create_site(machine, "pages"), "--vhost", "pages.corp.internal", "--sticky"],
                          ["relay", 8297, "--to", "127.0.0.1:8295"], ["checked", 8298, "--tag", "v1", "--check", "true"]):
            until(f"{arguments[0]} is announced without the pauses", lambda: time_announcement(*arguments) < 0.75)


def test_all_checks_of_a_list_must_pass(machine):
    site = machine.create("checked", {"index.html": "checked", "health.txt": "ok"})
    flag = machine.www / "flag"
    flag.touch()
    fast = {"interval": "100ms", "fall": 1}
    define(machine, entry("checked", 8301, files=site, check=[{"http": "/health.txt", **fast}, {"command": f"test -e {flag}", **fast}]),
           entry("hidden", 8302, files=site, internal=True))
    reload(machine)
    for file in flag, site / "health.txt":
        await_condition(machine, "checked", "healthy")
        file.unlink()
        await_condition(machine, "checked", "failing")
        file.touch()
    assert "allow=private" in machine.node.json("services", "hidden")[0]["tags"]
    define(machine, entry("checked", 8301, check=[{"none": True}, {"tcp": True}]))
    assert "disables all checks" in machine.run("reload", code=2).stderr


def test_a_change_that_needs_a_restart_still_writes_the_blocks(machine):
    config = machine.node.file.read_text()
    define(machine, entry("early", 8311, files=create_site(machine, "early")))
    machine.node.file.write_text(config.replace("control, host", "control, host, names"))
    try:
        assert "require a restart" in machine.run("reload", code=1).stderr and is_open(8311)
        assert "Restart the node" in machine.run("announce", "late", 8312, "--files", machine.www / "early", code=1).stderr
        assert not is_open(8312) and not machine.node.json("services", "late")
    finally:
        machine.node.file.write_text(config)


@pytest.mark.timed
def test_the_time_of_a_reload_with_many_blocks(machine):
    def time_reload():
        started_s = time.monotonic()
        results = collections.Counter(reload(machine).values())
        return results, time.monotonic() - started_s

    site = create_site(machine, "many")
    entries = [{"name": f"many-{number}", "port": 8400 + number, "files": site} for number in range(100)]
    define(machine, *entries)
    assert time_reload()[0] == {"written": 100}
    reloads = machine.count_reloads()
    results, seconds = time_reload()
    assert results == {"unchanged": 100} and machine.count_reloads() == reloads
    report_speed("a reload with 100 unchanged blocks", seconds, 0.3)

    entries[0]["spa"] = True
    define(machine, *entries)
    results, seconds = time_reload()
    assert results == {"unchanged": 99, "written": 1} and machine.count_reloads() == reloads + 1
    report_speed("a reload with one changed block of 100", seconds, 1)
