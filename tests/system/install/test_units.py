"""Tests Hivemind's systemd units on Debian: the boot order, the paths that a node may write, and check commands,
which run outside the node's sandbox."""

import contextlib
import pathlib
import re
import socket
import struct
import subprocess

import pytest

import machine
from cluster import until
from installed import install

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.machines, pytest.mark.needs("nginx_module")]

FILE = "/etc/hivemind/hivemind.yaml"
FOUNDER = "key_file: /etc/hivemind/cluster.key\nroles: [control, host]\ncontrol: {bootstrap: true, root_key: /etc/hivemind/root.key}\n"
DEPLOYED = "/home" + "/deploy"
# Each passes in a shell, as the user of the node.
COMMANDS = {
    "process": "pidof systemd-journald",
    "script": f"sh {DEPLOYED}/ok.sh",
    "variables": "test $HIVEMIND_SERVICE-$HIVEMIND_ADDRESS-$HIVEMIND_PORT = variables-10.9.0.5-80",
    "user": "test $(id -un) = hivemind",
    "own-file": "sh /var/lib/hivemind/ok.sh",  # the node could write there: so it runs in the sandbox
}


def request_check(host, name, address, port, command):
    """What somebody who has taken over the node may say to hivemind-checks (modules/roles/host/health_checks/check_run.h): the answer."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as node:
        node.connect(f"/proc/{host.init}/root/run/hivemind-checks.hivemind")
        node.send(struct.pack("=B64sxB16sxH4097sx", len(name), name.encode(), 4, socket.inet_aton(address), port,
                              command.encode()))
        answer = node.recv(1000)
        return struct.unpack_from("i", answer)[0], answer[4:].split(b"\0")[0].decode()


def prepare(host):
    install(host)
    host.run("systemd-sysusers; hivemind keygen --cluster /etc/hivemind; chown hivemind /etc/hivemind/*.key /etc/hivemind/*.token")


def served(host):
    lines = host.run("hivemind services", check=False).stdout.splitlines()
    return {line.split()[0] for line in lines if re.search(r" yes( |$)", line)}


def test_systemd_restarts_a_hung_node():
    """systemd restarts a hung node."""
    with machine.Machine("web", "10.9.0.5") as web:
        prepare(web)
        web.write(FILE, FOUNDER)
        assert "\nWatchdogSec=" in web.run("systemctl cat hivemind").stdout
        web.run("mkdir -p /etc/systemd/system/hivemind.service.d")
        web.write("/etc/systemd/system/hivemind.service.d/watchdog.conf", "[Service]\nWatchdogSec=3s\n")
        web.run("systemctl daemon-reload; systemctl start hivemind; kill -STOP $(systemctl show -P MainPID hivemind)")
        until("the node is restarted", lambda: int(web.run("systemctl show -P NRestarts hivemind").stdout) > 0)
        until("the node is healthy", lambda: web.run("hivemind status", check=False).returncode == 0)


def test_boot_completes_without_the_control_plane():
    """The machine's boot ends while the control plane is away; then the node is ready when it is a member."""
    with machine.Machine("web", "10.9.0.5") as web:
        prepare(web)
        web.write(FILE, "key_file: /etc/hivemind/cluster.key\ntoken_file: /etc/hivemind/host.token\njoin: [10.9.0.1]\nroles: [host]\n")
        web.run("systemctl enable hivemind; systemctl stop multi-user.target; "
                "systemctl start --no-block multi-user.target")
        state = "systemctl is-active multi-user.target"
        assert web.run(state, check=False).stdout != "active\n"
        until("the boot ends", lambda: web.run(state, check=False).stdout == "active\n", 20)
        assert web.run("hivemind status", check=False).returncode != 0
        assert "not a cluster member yet" in web.run("systemctl status hivemind").stdout
        # The machine is shut down while another of its services needs long: traffic leaves at once, not after restart_grace.
        plane = pathlib.Path(web.dir) / "plane.yaml"
        plane.write_text(f"key_file: {web.root}/etc/hivemind/cluster.key\nname: plane\ndata_dir: {web.dir}/data\nsocket: {web.dir}/s\n"
                         f"roles: [control]\ncontrol: {{bootstrap: true, root_key: {web.root}/etc/hivemind/root.key}}\n")
        web.write(FILE, f"key_file: /etc/hivemind/cluster.key\ntoken_file: /etc/hivemind/host.token\njoin: [{machine.GATEWAY}]\nroles: [host]\nservices: [{{name: web, port: 80}}]\n")
        hivemind = machine.BUILD / "bin" / "hivemind"
        with subprocess.Popen([hivemind, "run", "-c", plane]) as node, contextlib.ExitStack() as stack:
            stack.callback(node.terminate)
            web.run("systemctl restart --no-block hivemind; systemd-run -p TimeoutStopSec=10 "
                    "sh -c 'trap : TERM; while :; do sleep 0.2; done'")

            def state():
                return subprocess.run([hivemind, "services", "web", "--socket", web.dir / "s"], capture_output=True, text=True,
                                      check=False).stdout
            until("it is served", lambda: " yes" in state(), 20)
            until("the node knows that", lambda: web.run("hivemind status", check=False).returncode == 0)
            assert not pathlib.Path(f"/proc/{web.init}/root/run/hivemind/machine-ends").exists()
            web.run("systemctl poweroff --no-block")
            until("it is drained", lambda: "draining" in state(), 5)


def test_a_blocked_data_directory_error_names_the_unit_setting():
    """The unit closes other directories, and the error names the line that opens one."""
    with machine.Machine("web", "10.9.0.5") as web:
        prepare(web)
        web.write(FILE, FOUNDER + "data_dir: /srv/state/web\n")
        web.run("install -d -o hivemind /srv/state; systemctl start --no-block hivemind")
        output = until("the node says why", lambda: web.run("journalctl -u hivemind | grep -o '.Service. ReadWritePaths=[^ ,]*'",
                                                            check=False).stdout.splitlines())[0]
        web.write("/etc/systemd/system/hivemind.service.d/data.conf", output.replace(" ", "\n") + "\n")
        web.run("systemctl daemon-reload; systemctl restart hivemind; hivemind status")
        # A node whose files were there before runs, and writes nothing: doctor finds that.
        web.run("rm -r /etc/systemd/system/hivemind.service.d; systemctl daemon-reload; systemctl restart hivemind")
        output = web.run("hivemind doctor", check=False).stdout
        assert "disk-access: hivemind.service does not allow the node to write to /srv/state/web" in output, output
        web.run("\n".join(line for line in output.split("disk-access")[1].split("\n\n")[0].splitlines()[1:]))
        until("it writes", lambda: "disk-access" not in web.run("hivemind doctor", check=False).stdout)
        # From there to a third place, and back to the default without a line.
        web.write(FILE, FOUNDER + "data_dir: /srv/state/other\n")
        output = web.run("hivemind check-config", check=False).stderr
        assert "has its data in /var/lib/hivemind/web. Starting in /srv/state/other would create a new node" in output, output
        web.write(FILE, FOUNDER)
        cluster = web.run("hivemind status | grep ' cluster '").stdout
        assert web.run("systemctl restart hivemind; hivemind status | grep ' cluster '").stdout == cluster, "it began anew"


def test_only_configured_check_commands_can_run():
    with machine.Machine("web", "10.9.0.5") as web:
        prepare(web)
        for directory in DEPLOYED, "/var/lib/hivemind":
            web.write(f"{directory}/ok.sh", "exit 0\n")
        web.write(FILE, FOUNDER + "services:\n" + "".join(
            f"  - {{name: {name}, port: 80, check: {{command: '{command}', interval: 500ms}}}}\n"
            for name, command in COMMANDS.items()))
        web.run("systemctl start hivemind")
        until("all are served", lambda: served(web) == set(COMMANDS))
        # A new command counts with the reload, and an old one no longer.
        web.run(f"sed -i 's/pidof systemd-journald/test -e \\/tmp\\/there/' {FILE}; systemctl reload hivemind")
        until("the file is missed", lambda: served(web) == set(COMMANDS) - {"process"})
        web.run("touch /tmp/there")
        until("it is seen", lambda: served(web) == set(COMMANDS))

        # Who has taken over the node gets no more than these commands.
        web.run("rm /tmp/there")
        assert request_check(web, "user", "10.9.0.5", 80, COMMANDS["user"]) == (0, "")
        for words in (("user", "10.9.0.5", 80, "id"), ("user", "10.9.0.5", 81, COMMANDS["user"]),
                      ("user", "10.9.0.9", 80, COMMANDS["user"]), ("else", "10.9.0.5", 80, COMMANDS["user"]),
                      ("process", "10.9.0.5", 80, COMMANDS["process"])):
            assert request_check(web, *words) == (-1, "the check is not in the configuration file: reload the node"), words
        # Root announces with a command, and withdraws that again.
        web.run("touch /tmp/db; hivemind announce db 5432 --tag a --check 'test -e /tmp/db'")
        assert "db" in served(web)
        web.run("rm /tmp/db")
        until("it fails", lambda: "db" not in served(web))
        web.run("touch /tmp/db; hivemind announce db 5432 --check 'test -f /tmp/db'")
        # What does not become part of the configuration leaves the file as it was.
        web.run(f"cp {FILE} /tmp/right; echo 'nonsense: 1' >>{FILE}")
        done = web.run("hivemind announce db 5432 --check false", check=False)
        assert done.returncode == 2 and "nonsense" in done.stderr, done
        assert "test -f /tmp/db" in web.run("cat /etc/hivemind/conf.d/announced-db-5432.yaml").stdout
        web.run(f"cat /tmp/right >{FILE}")
        # db-2 is another service, and port 5433 of db has no check command.
        web.run("hivemind announce db-2 80 --check true; hivemind announce db 5433")
        assert "db 10.9.0.5:5433 withdrawn, committed (log index" in web.run("hivemind withdraw db").stdout
        assert re.findall(r"^db\S*", web.run("hivemind services").stdout, re.M) == ["db-2"]
        assert web.run("hivemind withdraw db-2").stdout.startswith("db-2 withdrawn, committed (log index")
        assert "db" not in web.run("hivemind services").stdout
        assert not web.run("ls /etc/hivemind/conf.d").stdout

        # The memory of a command is closed to the node, though they are of the same user.
        web.run(f"sed -i 's|test -e /tmp/there|exec tail -f /dev/null|' {FILE}; systemctl reload hivemind")
        pid = until("it runs", lambda: web.run("pidof tail", check=False).stdout).split()[0]
        result = web.run(f"setpriv --reuid hivemind --regid hivemind --clear-groups --inh-caps=-all cat /proc/{pid}/environ",
                         check=False)
        assert "Permission denied" in result.stderr, result


def test_an_incomplete_reload_fails_with_its_reason():
    """It fails when the node goes on with something old. `systemctl` shows the reason as the unit's status, and
    nothing else of a reload."""
    with machine.Machine("web", "10.9.0.5") as web:
        prepare(web)
        web.write(FILE, FOUNDER)
        web.run("systemctl start hivemind; systemctl reload hivemind")
        for line, expected in (("roles: [control, host, names]", "these configuration changes require a restart: roles"),
                               ("roles: [contrl]", f"configuration unchanged: {FILE}:2:9: unknown role 'contrl'")):
            web.run(f"sed -i 's/^roles: .*/{line}/' {FILE}")
            done = web.run("systemctl reload hivemind", check=False)
            assert done.returncode != 0 and "systemctl status hivemind.service" in done.stderr, done
            displayed = web.run("systemctl status hivemind").stdout
            assert f'Status: "{expected}' in displayed, displayed
            assert expected.split(": ", 1)[1] in web.run("hivemind check-config", check=False).stderr
        web.write(FILE, FOUNDER)
        web.run("systemctl reload hivemind")
        until("the reason is gone", lambda: "Status: " not in web.run("systemctl status hivemind").stdout)
        # The command that check-config names takes the change over.
        other = FILE.replace("hivemind.yaml", "other.yaml")
        for file, roles in (FILE, "control, host, names"), (other, "control, host"):
            web.run(f"sed -i 's/^roles: .*/roles: [{roles}]/' {file}")
            done = web.run(f"hivemind check-config {file}")
            assert done.stdout == f"{file}: ok\n", done
            web.run(done.stderr.splitlines()[-1])
            assert not web.run(f"hivemind check-config {file}").stderr
            web.run(f"test -e {other} || (systemctl stop hivemind; mv {file} {other}; systemctl start hivemind@other)")
        # Root can read what the unit's user cannot.
        web.run("umask 077; echo admin-0123456789abcdef admin >/etc/hivemind/tokens; "
                f"sed 's/^roles: .*/roles: [control, host, http]/' {other} >{FILE}; echo 'http: {{tokens: /etc/hivemind/tokens}}' >>{FILE}")
        done = web.run(f"hivemind check-config {FILE}", check=False)
        assert done.returncode == 2 and "cannot read /etc/hivemind/tokens: chown hivemind " in done.stderr, done
