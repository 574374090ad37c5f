"""User events with real nodes, and a role from outside the tree that runs a command for each event:
docs/examples/role_webhook.c, built against an installation."""

import base64
import json
import os
import pathlib
import subprocess

from cluster import BUILD, Cluster, free_ports, until
from paths import ROOT
from site_file import apply, site

HANDLER = """#!/bin/sh
# Reads whole lines, as handlers do. Writes in one go: others may write at the same moment.
input=$(while IFS= read -r line; do printf %s "$line"; done)
echo "$SERF_EVENT|$SERF_SELF_NAME|$SERF_SELF_ROLE|$SERF_USER_EVENT|$SERF_USER_LTIME|$input" >>{}
"""


def build_role(directory):
    """Installs headers and pkg-config file into `place`, builds the role as its text says."""
    subprocess.run(["meson", "install", "-C", BUILD, "--no-rebuild", "--tags", "devel", "--destdir",
                    directory], check=True, capture_output=True)
    pc = next(directory.rglob("hivemind.pc"))
    env = {**os.environ, "PKG_CONFIG_PATH": str(pc.parent), "PKG_CONFIG_SYSROOT_DIR": str(directory)}
    flags = subprocess.run(["pkg-config", "--cflags", "hivemind"], env=env, check=True,
                           capture_output=True, text=True).stdout.split()
    modules = directory / "modules"
    modules.mkdir()
    subprocess.run(["cc", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", *flags,
                    ROOT / "docs/examples/role_webhook.c", "-o", modules / "webhook.so"],
                   check=True, cwd=directory)
    return modules


def handler(cluster, name):
    """A command that appends to a file, and that file."""
    output = cluster.dir / f"{name}.out"
    command = cluster.dir / f"{name}.sh"
    command.write_text(HANDLER.format(output))
    command.chmod(0o755)
    return command, output


def test_a_custom_role_receives_events():
    with Cluster() as cluster:
        directory = cluster.dir / "stage"
        directory.mkdir()
        modules = build_role(directory)
        ports = free_ports(3)
        outputs = {}
        for name, port, role in (("c1", ports[0], "control"), ("h1", ports[1], "host")):
            command, outputs[name] = handler(cluster, name)
            join = f"join: [127.0.0.1:{ports[0]}]\n" if name != "c1" else ""
            cluster.add(name, port, f"{role}, webhook",
                        f"{join}modules: [{modules}]\nwebhook: {{command: {command}}}\n" +
                        ("control: {bootstrap: true}\n" if name == "c1" else "")).start()
            until(f"{name} is there", cluster.nodes[name].is_healthy)

        def lines(name):
            file = outputs[name]
            return file.read_text(errors="replace").split("\n") if file.exists() else []

        result = cluster.nodes["h1"].cli("emit", "deploy", "version 7")
        assert result.returncode == 0 and result.stdout.startswith("deploy committed (log index "), result
        index = result.stdout.split()[-1].rstrip(")")
        for name, role in (("c1", "control"), ("h1", "host")):
            want = f"user|{name}|{role}|deploy|{index}|version 7"
            until(f"{name} ran its command", lambda: want in lines(name))
        assert "member-join|c1|control|||h1\t127.0.0.1\thost,webhook\t" in lines("c1"), lines("c1")

        # Data from standard input, whatever bytes they are.
        done = subprocess.run([BUILD / "bin" / "hivemind", "emit", "--socket",
                               cluster.nodes["c1"].socket, "bytes", "-"], input=b"\x01\xff" * 256,
                              capture_output=True, check=False)
        assert done.returncode == 0, done
        for name, output in outputs.items():
            until(f"{name} got the bytes", lambda o=output: b"|bytes|" in o.read_bytes()
                  and o.read_bytes().endswith(b"\x01\xff" * 256 + b"\n"))

        # A newline at the end is part of them, unless it is not meant.
        sent = [("x" * 511 + "\n", ()), ("y" * 512 + "\n", ("-n",)), ("z", ("-n",)), ("", ("-n",))]
        for text, options in sent:
            done = subprocess.run([BUILD / "bin" / "hivemind", "emit", "--socket",
                                   cluster.nodes["c1"].socket, *options, "line", "-"], text=True,
                                  input=text, capture_output=True, check=False)
            assert done.returncode == 0, done
        report = cluster.nodes["c1"].cli("events", "--format", "json").stdout.splitlines()
        got = [e["data"] for e in map(json.loads, report) if e.get("name") == "line"]
        assert got == [sent[0][0], "y" * 512, "z", ""], got
        assert "line: z" in [e["summary"] for e in map(json.loads, report)], report
        raw = next(e for e in map(json.loads, report) if e.get("name") == "bytes")
        assert base64.b64decode(raw["base64"]) == b"\x01\xff" * 256, raw
        refused = cluster.nodes["c1"].cli("emit", "-n", "line", "data")
        assert refused.returncode == 2 and "standard input" in refused.stderr, refused

        # Restarted, the control node does not run its commands for what was before.
        count = len(lines("c1"))
        assert cluster.nodes["c1"].stop() == 0
        cluster.nodes["c1"].start()
        until("c1 is back", cluster.nodes["c1"].is_healthy)
        assert cluster.nodes["h1"].cli("emit", "after").returncode == 0
        until("c1 ran it", lambda: len(lines("c1")) > count)
        assert [line.split("|")[3] for line in lines("c1")[count - 1:] if line] == ["after"]
        report = cluster.nodes["c1"].cli("events").stdout
        assert "user_event" in report and "deploy: version 7" in report, report

        # Who is gone is named with its address and its roles, as in Serf.
        assert cluster.nodes["h1"].cli("leave").returncode == 0
        until("c1 heard of it", lambda: "member-leave|c1|control|||h1\t127.0.0.1\thost,webhook\t"
              in lines("c1"))
        until("none is left running", lambda: "running=0 waiting=0" in
              cluster.nodes["c1"].facts()["webhook"])


def test_commands_are_bounded():
    """What hangs takes its place until the node ends; what finds none is dropped and told; the node goes on."""
    with Cluster() as cluster:
        directory = cluster.dir / "stage"
        directory.mkdir()
        modules = build_role(directory)
        command = cluster.dir / "hang.sh"
        command.write_text(f"#!/bin/sh\necho $$ >>{cluster.dir}/pids\nexec tail -f /dev/null\n")
        command.chmod(0o755)
        port = free_ports(1)[0]
        node = cluster.add("c1", port, "control, webhook",
                           f"modules: [{modules}]\nwebhook: {{command: {command}}}\n"
                           "control: {bootstrap: true}\n").start()
        until("it is there", node.is_healthy)
        try:
            for number in range(70):
                assert node.cli("emit", f"e{number}").returncode == 0
            fact = node.facts()["webhook"]
            assert fact == "running=4 waiting=64 done=0 failed=0 dropped=2", fact
            assert node.logged("command dropped")
        finally:
            pids = cluster.dir / "pids"
            until("all that run have said who they are",
                  lambda: pids.exists() and len(pids.read_text().split()) == 4)
            code = node.stop()  # which ends them
        assert code == 0, code
        paths = [pathlib.Path("/proc", pid, "cmdline") for pid in pids.read_text().split()]
        until("none runs any more", lambda: not any(each.exists() and each.read_bytes() for each in paths))


def test_commands_that_fail_are_counted():
    """One that ends badly, and one that is not there."""
    with Cluster() as cluster:
        directory = cluster.dir / "stage"
        directory.mkdir()
        modules = build_role(directory)
        command = cluster.dir / "fail.sh"
        command.write_text(f"#!/bin/sh\necho $SERF_USER_EVENT >>{cluster.dir}/said\n"
                           "[ $SERF_USER_EVENT = good ]\n")
        command.chmod(0o755)
        node = cluster.add("c1", free_ports(1)[0], "control, webhook",
                           f"modules: [{modules}]\nwebhook: {{command: {command}}}\n"
                           "control: {bootstrap: true}\n").start()
        until("it is there", node.is_healthy)

        def counts(text):
            until(text, lambda: node.facts()["webhook"] == f"running=0 waiting=0 {text} dropped=0")

        for name in ("good", "bad", "good"):
            assert node.cli("emit", name).returncode == 0
        counts("done=3 failed=1")
        assert node.logged(f'"command failed" module=webhook command={command} exit=1'), "exit"
        command.unlink()
        assert node.cli("emit", "gone").returncode == 0
        counts("done=3 failed=2")
        assert node.logged(f'"cannot run command" module=webhook command={command} why="No such file or directory"')
        assert sorted((cluster.dir / "said").read_text().split()) == ["bad", "good", "good"]


def test_a_large_change_says_how_many_records_are_omitted():
    with Cluster() as cluster:
        node = cluster.add("one", *free_ports(1), "control, host", "control: {bootstrap: true}\n").start()
        until("the node is healthy", node.is_healthy)
        apply(node, *(site(f"s{number}.example", "shop") for number in range(20)))
        apply(node, site("single.example", "blog"))
        events = [json.loads(line) for line in node.cli("events", "--format", "json").stdout.splitlines()]
        large, small = [event for event in events if "control.sites" in event["summary"] or "site_uses" in event["summary"]]
        omitted = large["details"]["omitted_records"]
        assert len(large["details"]["records"]) == 8 and omitted >= 12 and large["summary"].endswith(f"; and {omitted} more"), large
        assert "omitted_records" not in small["details"], small


def test_bad_events_are_refused():
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control", "control: {bootstrap: true}\n").start()
        until("it is there", node.is_healthy)
        for arguments, code, expected in (((), 2, "expected NAME"), (("",), 2, "1 to 255 bytes"),
                                          (("x" * 256,), 2, "1 to 255 bytes"),
                                          (("x", "y" * 513), 2, "limit of 512 bytes"),
                                          (("x", "y", "z"), 2, "unexpected argument 'z'"),
                                          (("two\nlines",), 2, "control characters"),
                                          (("\udcff\udcfe",), 2, "must be UTF-8")):
            done = node.cli("emit", *arguments)
            assert done.returncode == code and expected in done.stderr, (arguments, done)


def test_without_quorum_an_emit_exits_with_5():
    with Cluster() as cluster:
        ports = free_ports(3)
        join = ", ".join(f"127.0.0.1:{port}" for port in ports)
        for number, port in enumerate(ports):
            bootstrap = "control: {bootstrap: true}\n" if number == 0 else ""
            cluster.add(f"c{number}", port, "control", f"join: [{join}]\n{bootstrap}").start()
        nodes = list(cluster.nodes.values())
        until("all are voters", lambda: all(node.facts().get("control.voters") == "3"
                                            for node in nodes))
        assert nodes[2].cli("emit", "now").returncode == 0
        nodes[0].kill()
        nodes[1].kill()
        done = nodes[2].cli("emit", "late", "--timeout", "1s")
        assert done.returncode == 5 and "may or may not be committed" in done.stderr, done
