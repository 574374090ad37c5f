"""The command line without a cluster: help, usage, exit codes, files, configurations."""

import atexit
import concurrent.futures
import contextlib
import functools
import http.client
import http.server
import json
import os
import pathlib
import re
import resource
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading

import pytest

from cluster import BUILD, DEADLINE_S, ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until
from paths import ROOT

# Every group of commands, by the words that lead to it, and what is in it.
GROUPS = {
    (): ["init", "join", "token", "announce", "withdraw", "reload", "site", "password", "https", "dns", "split", "pause", "resume", "drain", "undrain",
         "status", "doctor", "services",
         "members", "traffic", "events", "metrics", "role", "upgrade", "backup", "restore", "control", "leave", "forget", "allow", "revoke",
         "keygen", "rotate-keys", "run", "check-config", "dev", "emit", "log", "schema", "protocol", "version", "dc", "http", "names",
         "store", "vip"],
    ("token",): ["create", "list", "revoke"],
    ("role",): ["list", "add", "remove"],
    ("log",): ["create", "list", "delete", "append", "session", "read", "follow", "members", "add",
               "remove", "transfer", "snapshot"],
    ("control",): ["status", "bootstrap", "backup", "restore", "recover", "rejoin"],
    ("upgrade",): ["hold", "finalize"],
    ("site",): ["apply", "check", "export", "list", "delete", "schema"],
    ("names",): ["register", "check", "release", "list"],
    ("dns",): ["zones", "forget", "commit", "add", "set", "remove", "list", "import", "export", "serial",
              "transfer", "notify", "query", "key add",
               "key remove", "key list", "key export", "ds", "rollover"],
    ("http",): ["document"],
    ("https",): ["on", "off", "add", "list", "remove", "export", "account rotate", "renew", "root", "backup"],
}


def expect(code, *arguments, expected="", env=None):
    done = hivemind(*arguments, env=env)
    assert done.returncode == code, (arguments, done.returncode, done.stdout, done.stderr)
    assert expected in done.stdout + done.stderr, (arguments, expected, done.stdout, done.stderr)
    return done


def test_help_describes_every_command():
    for words, commands in GROUPS.items():
        path = " ".join(("hivemind", *words))
        text = expect(0, *words, "--help", expected=f"Usage: {path} COMMAND [OPTION...]").stdout
        listed = re.findall(r"^  ([a-z-]+(?: [a-z]+)?)\b", text, re.MULTILINE)
        assert listed == commands, (path, listed)
        for same in ("help", "-h", "-?"):
            assert expect(0, *words, same).stdout == text, (path, same)
        for command in commands:
            output = expect(0, *words, *command.split(), "--help", expected=f"Usage: {path} {command} ").stdout
        for same in ((*words, "help", *command.split()), ("help", *words, *command.split())):
            printed = expect(0, *same).stdout
            # A topic with the name of a command prints its page, which first refers to the command's usage.
            assert printed == output or f"`hivemind {command} --help`" in printed.split("\n")[0], same
        expect(0, *words, *command.split(), "--version", expected="hivemind ")
        expect(0, *words, "--version", expected="hivemind ")
        assert not expect(0, *words, "-V").stderr
    # The words that it takes, and what is common to those that ask a node.
    output = expect(0, "log", "append", "--help").stdout
    assert "NAME [DATA|-]" in output and "--seq=N" in output and "--socket=PATH" in output, output
    for alone in (("keygen",), ("check-config",)):
        assert "--socket" not in expect(0, *alone, "--help").stdout, alone
        expect(2, *alone, "--socket", "/x", expected="unrecognized option")


def test_command_groups_print_usage_and_suggestions():
    for words, commands in GROUPS.items():
        path = " ".join(("hivemind", *words))
        # What is missing is told where errors are, and what is near is told.
        done = expect(2, *words, expected=f"Usage: {path} COMMAND [OPTION...]")
        assert not done.stdout, (path, done.stdout)
        meant = next(name for name in commands if len(name) > 2 and name[1] != name[2])
        slip = meant[0] + meant[2] + meant[1] + meant[3:]
        expect(2, *words, slip, expected=f"unknown command '{slip}': did you mean '{meant}'?")
        expect(2, *words, "xyzzyxyzzy", expected=f"'xyzzyxyzzy'. Run `{path} --help`")
        expect(2, *words, "help", "xyzzyxyzzy", expected="'xyzzyxyzzy'")
        expect(2, *words, "--socket", "/x", commands[0],
               expected=f"must come after the command: `{path} COMMAND")
        output = expect(2, *words, "\x1b[31m").stderr
        assert "\x1b" not in output, output


def test_wrong_argument_counts_print_an_example():
    # Too few and too many: what it takes, with an example.
    for options, expected in (
            (("announce",), "expected NAME PORT, for example `hivemind announce web 8080`"),
            (("announce", "web"), "expected NAME PORT, for example `hivemind announce web 8080`"),
            (("announce", "web", "1", "x"), "unexpected argument 'x'; expected NAME PORT"),
            (("withdraw",), "expected NAME [PORT], for example `hivemind withdraw web`"),
            (("drain", "a", "1", "b"), "unexpected argument 'b'; expected [NAME [PORT]]"),
            (("dns", "add", "a.example", "@", "1h", "TXT", "v=spf1", "-all"), "unknown option '-all'"),
            (("emit",), "expected NAME [DATA|-], for example `hivemind emit deploy 'v7 of the shop'`"),
            (("emit", "a", "b", "c"), "unexpected argument 'c'"),
            (("https", "remove", *(f"s{i}" for i in range(40))), "too many arguments (at most 32), starting at 's32'"),
            (("emit", "n" * 256), "1 to 255 bytes long, not 256"),
            (("check-config", "a", "b"), "unexpected argument 'b'; expected [FILE]"),
            (("status", "extra"), "unexpected argument 'extra'; expected only options"),
            (("log", "append"), "expected NAME [DATA|-], for example `hivemind log append audit 'door 7 opened'`"),
            (("log", "append", "a", "b", "c"), "unexpected argument 'c'"),
            (("log", "append", "a_b", "x"), "the log name must consist of"),
            (("log", "append", "a", "x", "--seq", "1"), "--session and --seq must be used together"),
            (("log", "append", "a", "x", "--seq", "1", "--session", "12"), "32 hex digits"),
            (("log", "add", "a"), "expected NAME NODE, for example `hivemind log add audit control-3`"),
            (("log", "add", "a", "b_c"), "the node name must consist of"),
            (("log", "read", "a", "--from", "5", "--to", "3"), "--to 3 must not be less than --from"),
            (("log", "list", "a"), "unexpected argument 'a'"),
            (("control", "status", "a"), "unexpected argument 'a'"),
            (("names", "check"), "expected NAME, for example `hivemind names check printer`"),
            (("names", "release", "a"),
             "expected NAME --owner OWNER, for example `hivemind names release printer --owner alice`"),
            (("names", "register", "a", "b"), "unexpected argument 'b'; expected NAME [--owner OWNER]"),
            (("names", "list", "a", "b"), "unexpected argument 'b'; expected [PREFIX]")):
        expect(2, *options, expected=expected)


def test_invalid_arguments_exit_with_2():
    expect(2, "status", "--nonsense")
    expect(2, "run", expected="missing -c FILE")
    expect(2, "announce", "web", "0", expected="from 1 to 65535")
    expect(2, "announce", "web", "80x", expected="from 1 to 65535")
    expect(2, "announce", "0123456789abcdef" * 4, "80", expected="'(hidden)' is not a valid service name")  # perhaps the cluster key
    for name in "_web", "s" * 64, "80":
        expect(2, "announce", name, "80", expected=f"'{name}' is not a valid service name: use letters, ")
    expect(2, "announce", "web", "80", "--check", "/bin/true", "--ttl", "1m", expected="--ttl and --address cannot be combined with a check command")
    expect(2, "announce", "web", "80", "--tag", "a\nb", expected="is not a tag: use 1 to 255 bytes")
    for ttl in "0", "8d", "1000d":
        expect(2, "announce", "web", "80", "--ttl", ttl, expected=f"--ttl must be between 1s and 7d, not '{ttl}'")
    expect(4, "announce", "web", "80", "--ttl", "7d", env={"HIVEMIND_SOCKET": "/nowhere/node.sock"})
    for site in "", "https://web.home.arpa", "web.home.arpa:80":
        expect(2, "announce", "web", "80", "--vhost", site, expected=f"--vhost must be a domain name such as www.corp.internal, not '{site}'")
    expect(2, "https", "on", "--yes", "--directory", "ca.example", expected="--directory must be a URL such as https://")
    expect(2, "https", "on", "--yes", "--zone", "a.example", "--zone", "b.example", expected="--zone can be given only once")
    tags = [f"--tag=t{i}" for i in range(33)]
    expect(2, "announce", "web", "80", *tags, expected="--tag t32: more than 32 tags")
    for zone in "a/b", "", "...":
        expect(2, "dev", "--zone", zone, expected=f"--zone must be a domain name such as home.arpa, not '{zone}'")
    expect(2, "status", "--format", "xml", expected="table or json")
    expect(2, "status", "--timeout", "soon", expected="such as 500ms")


def test_an_unreachable_node_exits_with_4():
    with tempfile.TemporaryDirectory() as directory:
        missing_socket = f"{directory}/nobody.sock"
        expect(4, "status", "--socket", missing_socket, expected="hivemind init")
        expect(4, "members", expected=missing_socket, env={"HIVEMIND_SOCKET": missing_socket})
        expect(4, "status", "--socket", directory + "x" * 200, expected="socket path is longer than "
               "107 bytes")
        with socket.socket(socket.AF_UNIX) as hangs:
            hangs.bind(f"{directory}/hangs.sock")
            hangs.listen()
            expect(4, "status", "--socket", f"{directory}/hangs.sock", "--timeout", "50ms",
                   expected="the node did not respond within 50 ms")


def test_a_busy_node_is_queried_again():
    """Only the last answer is told."""
    with tempfile.TemporaryDirectory() as directory, socket.socket(socket.AF_UNIX) as node:
        node.bind(f"{directory}/node.sock")
        node.listen()

        def answer():
            statuses = [18, 18, 4]  # busy, busy, not found
            with node.accept()[0] as client:
                while received := client.recv(4096)[4:]:
                    is_list = 122 in received[-4:]  # role_call ends with the request number, the body and the source
                    text = bytes([statuses.pop(0)]) + b"\2so\0\0" if is_list else b"\0\0\0\2[]"
                    client.sendall(bytes([len(text) + 3, 0, 0, 0, 80, len(text) + 1, received[3]]) + text)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            answered = pool.submit(answer)
            done = expect(3, "dns", "zones", "--socket", f"{directory}/node.sock", expected="so")
            answered.result()
        assert done.stderr.count("\n") == 1, done


def test_write_errors_and_closed_standard_streams_are_handled_safely():
    """What cannot be written is not done in silence, and a closed stream is nobody's socket."""
    def run(redirected, *arguments, env=None):
        return subprocess.run(["sh", "-c", f'exec "$@" {redirected}', "sh", str(HIVEMIND), *arguments],
                              env={**ENVIRONMENT, **(env or {})}, capture_output=True, text=True, timeout=10,
                              check=False)

    for redirected, why in (">/dev/full", "No space left"), (">&-", "Bad file descriptor"):
        done = run(redirected, "log", "session")
        assert done.returncode == 1 and f"cannot write standard output: {why}" in done.stderr, done
    assert run("| head -c 1", "protocol").stderr == "", "its reader has gone"
    with tempfile.TemporaryDirectory() as directory, socket.socket(socket.AF_UNIX) as node:
        node.bind(f"{directory}/node.sock")
        node.listen()
        for command in ("log", "append", "audit"), ("emit", "deploy", "-"):
            done = run("<&-", *command, env={"HIVEMIND_SOCKET": f"{directory}/node.sock"})
            assert done.returncode == 1 and "cannot read standard input" in done.stderr, done


def test_several_sockets_require_an_explicit_choice():
    with tempfile.TemporaryDirectory() as directory:
        (pathlib.Path(directory) / "hivemind").mkdir()
        with socket.socket(socket.AF_UNIX) as a, socket.socket(socket.AF_UNIX) as b:
            for sock, name in (a, "a"), (b, "b"):
                sock.bind(f"{directory}/hivemind/{name}.sock")
                sock.listen()
            done = expect(2, "status", expected="several nodes are running",
                          env={"XDG_RUNTIME_DIR": directory})
            assert f"{directory}/hivemind/a.sock" in done.stderr
            assert f"{directory}/hivemind/b.sock" in done.stderr
            if os.geteuid() == 0:  # after `su` the directory is of another user, who must not hear root
                shutil.chown(directory, "nobody")
                done = hivemind("status", env={"XDG_RUNTIME_DIR": directory})
                assert directory not in done.stderr + done.stdout, done


# With a second argument the process that listens ends, and one that it left holds the socket: so it is
# between an nginx's start or reload and the start of its next node.
NGINX = """import os, pathlib, socket, sys
pathlib.Path("/proc/self/comm").write_text("nginx")
with socket.socket(socket.AF_UNIX) as listener:
    listener.bind(sys.argv[1])
    listener.listen()
    if sys.argv[2:] and os.fork():
        os._exit(0)
    print(flush=True)
    sys.stdin.read()
"""


def test_commands_prefer_the_daemon_to_the_nginx_node():
    """The node in an nginx on the same machine is asked only by name, or where it is the only one."""
    with tempfile.TemporaryDirectory() as directory, socket.socket(socket.AF_UNIX) as daemon:
        (pathlib.Path(directory) / "hivemind").mkdir()
        where = {"XDG_RUNTIME_DIR": directory}
        # Before the daemon and behind it, in order of names.
        for name, *gone in ("a",), ("z",), ("b", "gone"), ("y", "gone"):
            with subprocess.Popen([sys.executable, "-c", NGINX, f"{directory}/hivemind/{name}.sock", *gone],
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE) as nginx:
                nginx.stdout.readline()
                if gone:
                    nginx.wait()
                if name == "a":
                    expect(4, "status", "--timeout", "50ms", expected="did not respond within", env=where)
                    daemon.bind(f"{directory}/hivemind/m.sock")
                    daemon.listen()
                    daemon.settimeout(10)
                expect(4, "status", "--timeout", "50ms", expected="did not respond within", env=where)
                received = False
                while not received:  # a look is a connection, too, but says nothing
                    with daemon.accept()[0] as client:
                        received = client.recv(100) != b""
                nginx.stdin.close()


def test_root_follows_no_link_at_shutdown():
    """The unit's command for the end of the machine runs as root, in a directory of the node's user."""
    unit = (ROOT / "systemd/hivemind.service.in").read_text()
    stop = re.search(r"^ExecStop=[^/]*(.*)$", unit, re.M)[1]
    with tempfile.TemporaryDirectory() as directory:
        folder = pathlib.Path(directory)
        (folder / "hivemind").mkdir()
        (folder / "hivemind/machine-ends").symlink_to(folder / "nologin")
        (folder / "systemctl").write_text("#!/bin/sh\necho stopping\n")
        (folder / "systemctl").chmod(0o755)
        subprocess.run(["sh", "-c", stop.replace("%t", directory).replace("@bindir@/hivemind", "true").replace("$$", "$")],
                       env={"PATH": f"{directory}:{os.environ['PATH']}"}, capture_output=True, check=False)
        assert not (folder / "nologin").exists()


def test_shutdown_logs_no_error_for_a_node_without_services():
    """The unit drains every node of the machine, but a node without the host role has nothing to drain."""
    stop = re.search(r"^ExecStop=[^/]*(.*)$", (ROOT / "systemd/hivemind.service.in").read_text(), re.M)[1]
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control", "control: {bootstrap: true}\n").start()
        until("c1 is ready", node.is_healthy)
        (cluster.dir / "hivemind").mkdir()
        os.link(node.socket, cluster.dir / "hivemind/c1.sock")
        (cluster.dir / "hivemind/broken.sock").touch()
        (cluster.dir / "systemctl").write_text("#!/bin/sh\necho stopping\n")
        (cluster.dir / "systemctl").chmod(0o755)
        command = stop.replace("%t", str(cluster.dir)).replace("@bindir@/hivemind", str(HIVEMIND)).replace("$$", "$")
        output = subprocess.run(["sh", "-c", command], env={**ENVIRONMENT, "PATH": f"{cluster.dir}:{os.environ['PATH']}"},
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False).stdout
        assert "broken.sock" in output and "node c1" not in output and "not found" not in output, output


@pytest.mark.needs("mounts")
def test_commands_use_no_other_node_while_the_daemon_is_down():
    """Where /etc/hivemind has a daemon's file nobody means nginx's node, or another daemon, instead."""
    enabled = "/etc/systemd/system/multi-user.target.wants"
    with tempfile.TemporaryDirectory() as directory, socket.socket(socket.AF_UNIX) as other:
        def run_cli(files, daemons=()):
            script = (f"mount -t tmpfs none /etc; mkdir -p /etc/hivemind {enabled}; cd /etc/hivemind; "
                      + "".join(f"echo 'socket: {directory}/{name}' >{name}.yaml; " for name in files)
                      + "".join(f"touch {enabled}/hivemind@{name}.service; " for name in daemons)
                      + 'exec "$@"')
            done = subprocess.run(["unshare", "--mount", "sh", "-ec", script, "sh", HIVEMIND, "status",
                                   "--timeout", "50ms"], env={**ENVIRONMENT, "XDG_RUNTIME_DIR": directory},
                                  capture_output=True, text=True, check=False)
            return done.returncode, done.stderr

        pathlib.Path(directory, "hivemind").mkdir()
        with subprocess.Popen([sys.executable, "-c", NGINX, f"{directory}/hivemind/a.sock"],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as nginx:
            nginx.stdout.readline()
            assert "did not respond within" in run_cli([])[1]
            for name, unit in ("hivemind", "hivemind"), ("host", "hivemind@host"):
                code, response = run_cli([name])
                assert code == 4 and f"cannot connect to a node at {directory}/{name}: " in response, response
                assert f"  systemctl start {unit}\n" in response, response
                assert f"`--socket {directory}/hivemind/a.sock`" in response, response
            nginx.stdin.close()
        other.bind(f"{directory}/hivemind/other.sock")
        other.listen()
        assert "did not respond within" in run_cli(["old"])[1], "a file that nothing runs is no daemon"
        for files, daemons in (["hivemind"], []), (["host"], ["host"]):
            code, response = run_cli(files, daemons)
            assert code == 2 and "several nodes are running" in response, response
            assert f"{directory}/{files[0]} (down)\n" in response, response


def test_commands_disable_core_dumps():
    """Commands read the cluster key and keys of certificates."""
    with tempfile.TemporaryDirectory() as directory, socket.socket(socket.AF_UNIX) as silent:
        limit = resource.getrlimit(resource.RLIMIT_CORE)[1]
        silent.bind(f"{directory}/node.sock")
        silent.listen()
        silent.settimeout(30)
        with subprocess.Popen([HIVEMIND, "status", "--socket", f"{directory}/node.sock"], cwd=directory) as command, silent.accept()[0]:
            resource.prlimit(command.pid, resource.RLIMIT_CORE, (limit, limit))
            command.send_signal(signal.SIGABRT)
            assert os.waitid(os.P_PID, command.pid, os.WEXITED | os.WNOWAIT).si_code == os.CLD_KILLED


def test_keygen_writes_a_private_file_and_never_overwrites():
    with tempfile.TemporaryDirectory() as directory:
        key = pathlib.Path(directory) / "key"
        expect(0, "keygen", "-o", key)
        first = key.read_text()
        assert key.stat().st_mode & 0o777 == 0o600 and len(first) == 65
        expect(1, "keygen", "-o", key, expected=f"cannot create the key file {key}: File exists; key files are never overwritten")
        expect(1, "keygen", "-o", f"{directory}/none/key", expected="create its directory first")
        assert key.read_text() == first
        assert expect(0, "keygen").stdout != first


@functools.cache
def valid_key():
    """The path of a key file that a node accepts."""
    directory = pathlib.Path(tempfile.mkdtemp())
    atexit.register(shutil.rmtree, directory)
    expect(0, "keygen", "--cluster", directory)
    return directory / "cluster.key"


def test_check_config_reads_the_key_file():
    """check-config rejects each key file that a starting node rejects, with the same message."""
    with Cluster() as cluster:
        node = cluster.add("a", free_ports(1)[0], "host", "join: [127.0.0.1:9]\n")
        expect(0, "check-config", node.file)
        for damage in (lambda: cluster.key.chmod(0o644), cluster.key.unlink, lambda: cluster.key.touch(mode=0o600),
                       lambda: (cluster.key.unlink(), cluster.key.mkdir())):
            damage()
            assert expect(2, "check-config", node.file).stderr in expect(1, "run", "-c", node.file).stderr


def test_check_config_detects_conflicts():
    """A second file in the directory of a running node must not use that node's data directory, socket or ports."""
    with Cluster() as cluster:
        ports = free_ports(6)

        def listeners(dns, api):
            return f"dns: {{listen: ['127.0.0.1:{dns}'], zones: [{{name: a.test}}]}}\nhttp: {{listen: '127.0.0.1:{api}'}}\n"

        running = cluster.add("a", ports[0], "control, dns, http", "control: {bootstrap: true}\n" + listeners(*ports[1:3])).start()
        other = cluster.add("b", ports[3], "dns, http", listeners(*ports[4:6]))
        until("the node is healthy", running.is_healthy)
        sibling = running.dir / "second.yaml"
        sibling.write_text(other.text)
        expect(0, "check-config", sibling)
        for free, taken, label in ((other.data, running.data, "data directory"), (other.socket, running.socket, "control socket"),
                                      *((f":{ports[i + 3]}", f":{ports[i]}", "port") for i in range(3))):
            sibling.write_text(other.text.replace(str(free), str(taken)))
            assert str(running.file) in expect(2, "check-config", sibling, expected=f"cannot use {label}").stderr
        expect(0, "check-config", "--reload", running.process.pid, running.file)
        other.file.write_text(running.text)  # Ansible validates a copy in another directory
        expect(0, "check-config", other.file)
        assert running.stop() == 0
        sibling.write_text(running.text)
        expect(0, "check-config", sibling)


def test_check_config_reports_errors_and_their_fixes():
    with tempfile.TemporaryDirectory() as directory:
        file = pathlib.Path(directory) / "node.yaml"
        for command in ("check-config",), ("run", "-c"):
            expect(2, *command, file, expected=f"{file}: No such file or directory. For the configuration reference")
            expect(2, *command, directory, expected=f"{directory}: Is a directory. Specify a file")
        file.write_text(f"key_file: {valid_key()}\nroles: [contrl, host]\nserve_joins: 7\njion: [a]\ndns: {{}}\n")
        output = expect(2, "check-config", file).stderr.splitlines()
        for line in (f"{file}:2:9: unknown role 'contrl': did you mean 'control'?",
                     f"{file}:4:1: unknown key 'jion': did you mean 'join'?"):
            assert line in output, (line, output)
        assert any(line.startswith(f"{file}:3:14: ") for line in output), output
        assert any(line.startswith(f"{file}:5:1: ") and "dns" in line for line in output), output
        expect(2, "run", "-c", file, expected=f"{file}:2:9")
        # 'log' is near, but no role.
        file.write_text(f"key_file: {valid_key()}\nroles: [lgo]\nmiddlewares: [hots]\n")
        output = expect(2, "check-config", file).stderr
        assert f"{file}:2:9: unknown role 'lgo': valid values are " in output, output
        assert "To load a custom module, set `modules: [DIRECTORY]`\n" in output, output
        assert f"{file}:3:15: unknown middleware 'hots': valid values are " in output, output
        pool = "{service: web, min: 1, start: /start, stop: /stop}"
        file.write_text(f"key_file: {valid_key()}\nroles: [control, host, names, dns, http, store, vip, dc, autoscaler]\ndc: {{key_file: /f}}\n"
                        f"dns: {{zones: [{{name: corp.internal}}]}}\nautoscaler: {{pools: [{pool}]}}\n")
        expect(0, "check-config", file)  # of all roles
        file.write_text("key_file: [/k\n")
        expect(2, "check-config", file, expected=f"{file}:")
        for address, ip in (("0.0.0.0", "0.0.0.0"), ('"[::]:9610"', "::"), ("224.0.0.1", "224.0.0.1"),
                            ("255.255.255.255", "255.255.255.255")):
            file.write_text(f"key_file: {valid_key()}\nroles: [host]\nadvertise: {address}\n")
            expect(2, "check-config", file, expected=f"{file}:3:1: advertise: {ip} is not a unicast address")
        file.write_text(f"key_file: {valid_key()}\nroles: [host]\n")
        expect(0, "check-config", file, expected="ok")
        if os.geteuid() == 0:  # the node reads its files as another user
            secret = pathlib.Path(directory) / "federation.key"
            secret.touch(mode=0o600)
            key = shutil.copy(valid_key(), directory)
            shutil.chown(key, "daemon")
            file.write_text(f"key_file: {key}\nuser: daemon\nroles: [control, dc]\ndc: {{key_file: {secret}}}\n")
            expect(2, "check-config", file, expected=f"cannot read {secret}: chown daemon {secret}")
            secret.chmod(0o640)  # the node's user may be in the file's group
            expect(0, "check-config", file)


def test_check_config_reports_the_errors_of_all_modules():
    with tempfile.TemporaryDirectory() as directory:
        file = pathlib.Path(directory) / "node.yaml"
        # The findings of all of them, in one go.
        file.write_text(f"key_file: {valid_key()}\nroles: [control, dns]\ncontrol: {{voters: 4}}\n"
                        "dns: {zones: [{name: a.test}, {name: A.test}]}\n")
        output = expect(2, "check-config", file,
                        expected=f"{file}:3:11: voters is 4, but must be an odd number").stderr
        assert f"{file}:4:31: duplicate zone 'a.test'" in output, output
        file.write_text(f"key_file: {valid_key()}\nroles: [dns]\n")
        expect(2, "check-config", file, expected=f"{file}:2:1: the dns role requires a 'dns' section with "
               "at least one zone, such as dns: {zones: [{name: corp.internal}]}")
        # The example is one.
        file.write_text(f"key_file: {valid_key()}\nroles: [dns]\ndns: {{zones: [{{name: corp.internal}}]}}\n")
        expect(0, "check-config", file)
        file.write_text(f"key_file: {valid_key()}\nroles: [host]\nservices:\n- {{name: a, port: 1}}\n"
                        "- {name: a, port: 1}\n")
        expect(2, "check-config", file, expected=f"{file}:5:3: service 'a' on port 1 is already declared")


def test_conf_d_files_are_merged_into_the_configuration():
    with tempfile.TemporaryDirectory() as directory:
        file = pathlib.Path(directory) / "node.yaml"
        drop_in_directory = pathlib.Path(directory) / "conf.d"
        drop_in_directory.mkdir()
        file.write_text(f"key_file: {valid_key()}\nroles: [host]\nname: a\n")
        (drop_in_directory / "10-web.yaml").write_text("services: [{name: web, port: 80}]\n")
        expect(0, "check-config", file)
        for ending in "yaml", "yml":
            (drop_in_directory / f"20-name.{ending}").write_text("name: b\n")
            output = expect(2, "check-config", file).stderr
            assert f"{drop_in_directory}/20-name.{ending}:1:" in output and f"{file}:3" in output, output
            (drop_in_directory / f"20-name.{ending}").unlink()
        # A second node reads the same directory, until there is one of its own.
        second = pathlib.Path(directory) / "second.yaml"
        second.write_text(f"key_file: {valid_key()}\nroles: [vip]\nname: c\n")
        output = f"{drop_in_directory}/10-web.yaml:1:1: services belongs to module host, which this node does not load: add host to 'roles' or " \
               "'middlewares', or create a directory NAME.d"
        expect(2, "check-config", second, expected=output)
        second.with_suffix(".d").mkdir()
        expect(0, "check-config", second)
        # Whoever may not read it must not begin without the roles that are there.
        drop_in_directory.chmod(0)
        inside = ["setpriv", "--bounding-set=-all"] if os.geteuid() == 0 else []
        done = subprocess.run([*inside, HIVEMIND, "check-config", file], capture_output=True, text=True, check=False)
        assert done.returncode == 2 and f"{drop_in_directory}: Permission denied. Give this user" in done.stderr, done


def test_modules_are_found_and_loaded_only_when_trusted():
    with tempfile.TemporaryDirectory() as directory:
        source = pathlib.Path(directory) / "odd.c"
        source.write_text("#include <hivemind/module.h>\n"
                          "const struct hm_module hm_module = {.abi = 99u << 16, .name = \"odd\"};\n")
        subprocess.run(["cc", "-shared", "-fPIC", f"-I{ROOT}/core/include",
                        f"-I{BUILD}/core/include", source, "-o", f"{directory}/odd.so"],
                       check=True)
        (pathlib.Path(directory) / "junk.so").write_text("junk")
        file = pathlib.Path(directory) / "node.yaml"
        shutil.copy(f"{directory}/odd.so", f"{directory}/even.so")
        (pathlib.Path(directory) / "none.so").write_bytes(
            next((BUILD / "modules").glob("log.so")).read_bytes().replace(b"hm_module\0", b"hm_nodule\0"))
        for name, expected in (("odd", "module odd has ABI 99, but"),
                               ("odd", f"Rebuild {directory}/odd.so"),
                               ("junk", f"cannot load module junk: {directory}/junk.so"),
                               ("none", "none.so is not a Hivemind module: it does not export hm_module"),
                               ("control", "module control is not a middleware: list it under 'roles'")):
            file.write_text(f"key_file: {valid_key()}\nroles: [host]\nmiddlewares: [{name}]\n")
            expect(2, "check-config", file, expected=f"{file}:3:15: ", env={"HIVEMIND_MODULES": directory})
            expect(2, "check-config", file, expected=expected, env={"HIVEMIND_MODULES": directory})
        file.write_text(f"key_file: {valid_key()}\nroles: [host]\nmodules: [/nowhere/modules]\n")
        expect(2, "check-config", file, expected=f"{file}:3:11: modules: cannot use '/nowhere/modules': "
               "No such file or directory; create it")
        # A module runs as soon as it is loaded: that of a file which is only looked at does not.
        marker = pathlib.Path(directory) / "ran"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", f"{directory}/spy.so", "-x", "c", "-"], check=True, text=True,
                       input=f'#include <fcntl.h>\n__attribute__((constructor)) static void f(void)'
                       f'{{ open("{marker}", O_CREAT, 0600); }}\n')
        file.write_text(f"key_file: {valid_key()}\nroles: [host, http]\nmodules: [{directory}]\n")
        expect(0, "check-config", file, expected="ok")
        assert not marker.exists(), "role http has looked for paths in it"
        file.write_text(f"key_file: {valid_key()}\nroles: [spy]\nmodules: [{directory}]\nspy: {{a: b}}\n")
        warning = expect(0, "check-config", file).stderr
        assert f"{file}:2:9: the third-party role 'spy' was not loaded" in warning and "--modules" in warning, warning
        assert not marker.exists()
        expect(2, "check-config", "--modules", file, expected="spy.so is not a Hivemind module")
        assert marker.exists()
        # A directory that is found in two ways is one.
        file.write_text(f"key_file: {valid_key()}\nroles: [zzz]\n")
        expected = expect(2, "check-config", file, env={"HIVEMIND_MODULES": str(BUILD / "modules")}).stderr
        assert expected.count("host") == 1, expected
        file.write_text(f"key_file: {valid_key()}\nroles: [host]\n")
        # A program that was moved away from its modules says where it looked.
        alone = pathlib.Path(directory) / "alone" / "bin"
        alone.mkdir(parents=True)
        shutil.copy(HIVEMIND, alone / "hivemind")
        done = subprocess.run([alone / "hivemind", "check-config", file], env=ENVIRONMENT, text=True,
                              capture_output=True, check=False)
        assert done.returncode == 2, done
        for expected in (f"{file}:2:9: cannot load role 'host': no modules found in ",
                         f"{alone.parent}/lib/hivemind/modules", "`modules: [DIRECTORY]` or $HIVEMIND_MODULES"):
            assert expected.replace("/lib/", "/bin/../lib/") in done.stderr, (expected, done.stderr)
        assert "\n(default): cannot load middleware 'log'" in f"\n{done.stderr}", done.stderr


def test_built_in_references_describe_the_protocol_and_doctor_checks():
    expect(0, "protocol", expected="# Messages\n")
    expect(0, "doctor", "--manual", expected="Doctor checks")
    report = json.loads(hivemind("doctor", "-c", "/nowhere", "--format", "json").stdout)
    checks = set(report["passed"]) | {finding["check"] for finding in report["findings"]}
    described = re.findall(r"^\| `([a-z-]+)` \|", (ROOT / "docs/reference/doctor.md").read_text(), re.MULTILINE)
    assert sorted(checks) == sorted(described), "docs/reference/doctor.md describes each check of `hivemind doctor` once"
    schema = json.loads(expect(0, "schema").stdout)
    assert {"key_file", "roles", "control", "dns", "services"} <= schema["properties"].keys()
    expect(0, "schema", "--manual", expected="| `key_file` |")


def test_run_reports_why_it_cannot_start():
    with Cluster() as cluster:
        node = cluster.add("a", free_ports(1)[0], "host", "join: [127.0.0.1:9]\n")
        cluster.key.chmod(0o644)
        expect(1, "run", "-c", node.file, expected=f"{node.file}:1:1: other users can read the key file "
               f"{cluster.key} (mode 0644): chmod 0600 {cluster.key}")
        cluster.key.chmod(0o600)
        with socket.socket() as other:
            other.bind(("127.0.0.1", node.port))
            other.listen()
            output = expect(1, "run", "-c", node.file, expected="advertise: IP:PORT").stderr
            assert str(node.port) in output and "python" in output, output
        node.file.write_text(node.text.replace("advertise: 127.0.0.1", "advertise: 192.0.2.7"))
        node.start()  # it may come later
        until("it says what it waits for", lambda: "waiting for the `advertise` address 192.0.2.7"
              in node.cli("status").stdout)
        assert node.stop() == 0
        node.file.write_text(node.text.replace("127.0.0.1:9]", "192.0.2.1]"))
        expect(2, "run", "-c", node.file, expected="advertise: IP")
        node.file.write_text(node.text.replace(str(cluster.key), "/nowhere/key"))
        expect(1, "run", "-c", node.file, expected=f"{node.file}:1:1: cannot read the key file /nowhere/key: "
               "No such file or directory; copy the file from another machine")
        node.file.write_text(node.text.replace(str(cluster.key), "/dev/null"))
        expect(1, "run", "-c", node.file, expected="the key file /dev/null is not a regular file")
        node.file.write_text(node.text.replace(str(node.data), "/dev/null/data"))
        expect(1, "run", "-c", node.file, expected="cannot create the directory /dev/null/data: Not a "
               "directory; use a different data directory (`data_dir`, or `state` in nginx)")
        node.file.write_text(node.text.replace(str(node.socket), f"/tmp/{'x' * 120}"))
        for command in ("run", "-c"), ("check-config",):
            expect(2, *command, node.file, expected=f"{node.file}:6:1: socket: the path is 125 bytes long")
        with socket.socket(socket.AF_UNIX) as other:
            other.bind(str(node.socket))
            other.listen()
            node.file.write_text(node.text)
            expect(1, "run", "-c", node.file, expected=f"{node.socket} is in use by another node")


@contextlib.contextmanager
def backend():
    """A web server that answers "here"; its port."""
    class Here(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Length", "4")
            self.end_headers()
            self.wfile.write(b"here")

        def log_message(self, *arguments):
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Here) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server.server_port
        server.shutdown()


def fetch(port, host):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=15)
    connection.request("GET", "/", headers={"Host": host})
    response = connection.getresponse()
    return response.status, response.read()


def lite_is_routed(directory, path, nginx, port, env):
    """What is no member but kept by one, nginx routes to as to a member."""
    status = json.loads(expect(0, "status", "--socket", path, "--format", "json").stdout)
    expect(0, "allow", "--socket", path, "--all", "lite")
    lite = subprocess.Popen([str(HIVEMIND) + "-lite", "--join", status["details"]["addr"], "--name",
                             "cam", "--service", f"video:{port}", "--vhost", "cam.home.arpa",
                             "--private-key", f"{directory}/cam.key",
                             "--key", next(pathlib.Path(directory).glob("hivemind-dev-*/cluster.key"))],
                            env=env, stderr=subprocess.DEVNULL)
    try:
        until("nginx routes to it", lambda: fetch(nginx, "cam.home.arpa") == (200, b"here"))
        lite.terminate()
        assert lite.wait(DEADLINE_S) == 0
        until("and no more", lambda: fetch(nginx, "cam.home.arpa")[0] == 404)
    finally:
        lite.kill()
        lite.wait()


@pytest.mark.socket_directory
# Needs the nginx module, which a build with sanitizers lacks.
@pytest.mark.sanitized
@pytest.mark.plain
def test_dev_runs_a_temporary_node_that_serves_services():
    with tempfile.TemporaryDirectory() as directory:
        env = {**ENVIRONMENT, "XDG_RUNTIME_DIR": directory}
        name = f"dev-{free_ports(1)[0]}"
        dev = subprocess.Popen([str(HIVEMIND), "dev", "--name", name], env=env, text=True,
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        try:
            text = ""
            while "Ctrl-C" not in text:
                line = dev.stdout.readline()
                assert line, f"dev ended: {text}"
                text += line
            paths = [f"/run/hivemind/{name}.sock", f"{directory}/hivemind/{name}.sock"]
            path = next(p for p in paths if pathlib.Path(p).exists())
            assert "warn" not in text, text
            page = re.search(r"Web UI: http://127.0.0.1:(\d+)/", text)
            assert fetch(int(page[1]), "127.0.0.1")[1].startswith(b"<!doctype html>")
            nginx = re.search(r"curl .* http://127.0.0.1:(\d+)/", text)
            if nginx:
                until("nginx is a member", lambda: f"{name}-nginx" in expect(
                    0, "members", "--socket", path).stdout)
            with backend() as port:
                expect(0, "announce", "--socket", path, "web", port, "--vhost", "www.home.arpa",
                       expected="nginx 1/1" if nginx else "dns 1/1")
                done = expect(0, "announce", "--socket", path, "web", port, "--vhost", "www.home.arpa")
                assert not done.stderr and done.stdout.count("\n") == 1, done
                if nginx:
                    # By virtual host when the commit has come to it, too: a moment later.
                    until("nginx routes to it",
                          lambda: fetch(int(nginx[1]), "www.home.arpa") == (200, b"here"))
                    assert fetch(int(nginx[1]), "other.home.arpa")[0] == 404
                    lite_is_routed(directory, path, int(nginx[1]), port, env)
            output = expect(0, "services", "--socket", path, "web").stdout
            assert f"127.0.0.1:{port}" in output, output
            done = hivemind("role", "list", env={"HIVEMIND_SOCKET": path, "PATH": f"{HIVEMIND.parent}:{env['PATH']}"})
            assert name in done.stdout, done
            # Its program has ended, and no virtual host leads to it.
            done = expect(0, "announce", "--socket", path, "wiki", port)
            assert f"nothing listens on port {port}. Connections to wiki will fail" in done.stderr, done
            assert ("declare a site" in done.stdout) == bool(nginx), done
            assert "to serve it" not in done.stdout, "an upstream can proxy to a service without a virtual host"
            done = expect(0, "announce", "--socket", path, "web", port, "--weight", 2)
            assert "and add: --vhost www.home.arpa" in done.stderr and "declare a site" not in done.stdout, done
            expect(0, "drain", "--socket", path)
            done = expect(0, "announce", "--socket", path, "web", port, "--vhost", "WWW.home.arpa")
            assert "web is drained" in done.stderr and "--vhost" not in done.stderr, done
            expect(3, "services", "--socket", path, "nope")
            expect(0, "events", "--socket", path, expected=f"consumers {name} is at 127.0.0.1:")
            assert "net.astray" not in expect(0, "status", "--socket", path, expected="status --all").stdout
            expect(0, "status", "--socket", path, "--all", expected="net.astray")
            dev.send_signal(signal.SIGINT)
            assert dev.wait(DEADLINE_S) == 0, dev.stdout.read()
            until("its directory is gone",
                  lambda: not list(pathlib.Path(directory).glob("hivemind-dev-*")))
        finally:
            dev.kill()
            dev.wait()


@pytest.mark.socket_directory
def test_dev_ends_with_its_terminal():
    """Unless it was started with nohup."""
    with tempfile.TemporaryDirectory() as directory:
        env = {**ENVIRONMENT, "XDG_RUNTIME_DIR": directory}
        for before in ("env", "--default-signal=HUP"), ("nohup",):  # the tests themselves may run under nohup
            name = f"dev-{free_ports(1)[0]}"
            paths = [pathlib.Path(f"/run/hivemind/{name}.sock"),
                     pathlib.Path(f"{directory}/hivemind/{name}.sock")]
            with subprocess.Popen([*before, str(HIVEMIND), "dev", "--name", name], env=env, text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as dev:
                try:
                    assert any("Ctrl-C" in line for line in dev.stdout), "it ended"
                    ignored = re.search(r"SigIgn:\s*(\w+)", pathlib.Path(f"/proc/{dev.pid}/status").read_text())
                    outlives = before == ("nohup",)
                    assert bool(int(ignored[1], 16) & 1) == outlives, ignored[0]
                    dev.send_signal(signal.SIGTERM if outlives else signal.SIGHUP)
                    assert dev.wait(DEADLINE_S) == 0
                finally:
                    dev.kill()
            assert not any(path.exists() for path in paths), "its socket stays"
            assert not list(pathlib.Path(directory).glob("hivemind-dev-*")), "its directory stays"
