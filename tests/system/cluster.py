"""Clusters of real nodes for tests, with free ports and conditions that have a deadline."""

import atexit
import contextlib
import contextvars
import functools
import hashlib
import json
import os
import pathlib
import random
import re
import resource
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

from commands import Control, Refused
from paths import BUILD, PLAIN_BUILD

DEADLINE_S = 20
QUERY_TIMEOUT_S = 5  # the default of the commands
BACKS_OFF = "HIVEMIND_BACK_OFF" in os.environ  # not in benches, which measure times by until()
HIVEMIND = BUILD / "bin" / "hivemind"
ENVIRONMENT = {"UBSAN_OPTIONS": "halt_on_error=1", "PATH": os.environ.get("PATH", "/usr/bin:/bin"), "LC_ALL": "C",
               "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "")}
# The search for leaks, and the stacks that it records, are half of the CPU time of a short command. Daemons are always searched.
COMMAND_ENVIRONMENT = {"LSAN_OPTIONS": "detect_leaks=0:malloc_context_size=0"} if "HIVEMIND_SKIP_COMMAND_LEAKS" in os.environ else {}
is_polling = contextvars.ContextVar("is_polling", default=False)


def corrupt_byte(data, offset):
    """Returns a copy of `data` with the byte at `offset` inverted. A fixed replacement byte could equal the original."""
    corrupt = bytearray(data)
    corrupt[offset] ^= 0xff
    return bytes(corrupt)


def own_process_name():
    """Returns the name by which a node reports this process, for example as the user of a port."""
    return pathlib.Path("/proc/self/comm").read_text().strip()


def children_cpu_seconds():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def backoff_seconds(waited_s, check_cpu_s):
    """Returns the additional pause between two polls. It grows with the wait, and is longer after expensive commands."""
    longest = min(max(0.2, 8 * check_cpu_s), 0.5)
    return min(check_cpu_s + waited_s / 5, longest) if BACKS_OFF else 0


def until(what, check, seconds=DEADLINE_S):
    """Calls `check` until its result is true, and returns that result. `what` names the condition in the
    failure after `seconds`. With BACKS_OFF the pauses grow with the wait. Only the commands of the first call have
    sanitizers."""
    start = time.monotonic()
    context = contextvars.copy_context()
    while True:
        cpu_before = children_cpu_seconds()
        result = context.run(check)
        if result:
            return result
        context.run(is_polling.set, True)
        waited = time.monotonic() - start
        assert waited < seconds, f"not within {seconds} s: {what} (last: {result!r})"
        time.sleep(0.02 + backoff_seconds(waited, children_cpu_seconds() - cpu_before))


PORTS = range(10000, 32768)  # below those that Linux gives to clients (ip_local_port_range)
reservations = []  # sockets whose names reserve the ports of this process, until it ends


def reserve(port):
    """False: another test has the port, or somebody has it for UDP or TCP."""
    reservation = socket.socket(socket.AF_UNIX)
    try:
        reservation.bind(f"\0hivemind-test-port-{port}")
        for kind in socket.SOCK_STREAM, socket.SOCK_DGRAM:
            with socket.socket(socket.AF_INET, kind) as sock:
                sock.bind(("127.0.0.1", port))
    except OSError:
        reservation.close()
        return False
    reservations.append(reservation)
    return True


def free_ports(count):
    """Different ports that are free on 127.0.0.1, for UDP as well as for TCP. No other call returns them while this
    process runs, nor does one in a test beside it."""
    ports = []
    while len(ports) < count:
        port = random.choice(PORTS)
        if reserve(port):
            ports.append(port)
    return ports


def hivemind(*arguments, env=None, timeout=30, program=None):
    """Runs a command of the program to its end and returns the finished process."""
    if is_polling.get() and not env:  # an environment can name modules with sanitizers
        program = without_sanitizers(program)
    return subprocess.run([str(program or HIVEMIND), *map(str, arguments)], env={**ENVIRONMENT, **COMMAND_ENVIRONMENT, **(env or {})},
                          capture_output=True, text=True, timeout=timeout, stdin=subprocess.DEVNULL,
                          check=False)


def without_sanitizers(program):
    """Returns the program for the routine commands with which every test sets up and polls its nodes. Sanitizers make
    the start of a process five times as expensive. The tests of these commands call hivemind() or Node.cli() directly."""
    program = program or HIVEMIND
    return PLAIN_BUILD / "bin" / "hivemind" if program == BUILD / "bin" / "hivemind" else program


def generate_keys(key, program=None):
    """Writes a new cluster key to the path `key`, and root.key and the tokens of `keygen --cluster` next to it."""
    done = hivemind("keygen", "--cluster", key.parent, program=without_sanitizers(program))
    assert done.returncode == 0, done.stderr
    (key.parent / "cluster.key").rename(key)


@functools.cache
def shared_keys():
    """Returns a directory with the key files that the tests of this process can share."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="hm-keys-"))
    atexit.register(shutil.rmtree, directory)
    generate_keys(directory / "key")
    return directory


def write_token(file, root, *options, env=None, program=None):
    """Signs an offline token with the root key in the file `root`, and writes the token to `file`. Returns `file`."""
    done = hivemind("token", "create", "--root", root, *options, env=env, program=program)
    assert done.returncode == 0, done.stderr
    file.touch(mode=0o600)
    file.write_text(done.stdout)
    return file


class Node:
    """A daemon with files of its own in the cluster's directory. `text`: lines added to its configuration.
    `admitted=False`: the node gets neither the root key nor a token."""

    def __init__(self, cluster, name, port, roles, text, host="127.0.0.1", data=None, admitted=True):
        self.cluster, self.name, self.port = cluster, name, port
        self.dir = cluster.dir / name
        self.dir.mkdir()
        self.file = self.dir / "node.yaml"
        self.data = data or cluster.dir / f"{name}.data"
        self.inside = []  # a command to run the node with, such as `ip netns exec NAME`
        self.program = cluster.program  # replaced by tests that run another release
        self.socket = cluster.dir / f"{name}.sock"
        self.log = cluster.dir / f"{name}.log"
        self.process = None
        self.admitted = admitted
        self.token = self.dir / "token"
        self.text = (f"key_file: {cluster.key}\nname: {name}\nroles: [{roles}]\n"
                     f"advertise: {host}:{port}\ndata_dir: {self.data}\nsocket: {self.socket}\n{text}")
        self.file.write_text(self.text)
        self.credentials = None  # the root key, name and roles for which write_credentials() has run
        self.write_credentials()

    def write_credentials(self):
        """Gives a control node the root key, and any other node a token for the name and roles that its configuration
        file has now. The setting is in a file of its own, so that tests can replace the configuration file."""
        text = self.file.read_text()
        key, name, roles = (re.search(rf"^{setting}: \[?([^]\n]+)", text, re.M) for setting in ("key_file", "name", "roles"))
        setting = self.file.with_suffix(".d") / "credentials.yaml"
        root = key and pathlib.Path(key[1]).with_name("root.key")
        if not (self.admitted and name and roles and root and root.exists()) or re.search("token_file:|root_key:", text):
            setting.unlink(missing_ok=True)
            self.credentials = None
        elif self.credentials != (root, name[1], roles[1]):
            self.credentials = root, name[1], roles[1]
            roles = roles[1].replace(",", " ").split()
            setting.parent.mkdir(exist_ok=True)
            if "control" in roles:
                setting.write_text(f"control: {{root_key: {root}}}\n")
            else:
                write_token(self.token, root, "--name", name[1], "--roles", ",".join(roles), program=without_sanitizers(self.program))
                setting.write_text(f"token_file: {self.token}\n")

    def start(self, env=None):
        self.write_credentials()
        with self.log.open("a") as log:
            self.process = subprocess.Popen([*self.inside, str(self.program), "run", "-c", str(self.file)],
                                            stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                            env={**ENVIRONMENT, **(env or {})})
        return self

    def signal(self, number):
        self.process.send_signal(number)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def wait(self, seconds=DEADLINE_S):
        return self.process.wait(seconds)

    def stop(self):
        """Ends the node by SIGTERM and returns its exit code."""
        self.signal(signal.SIGTERM)
        return self.wait()

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def logged(self, text):
        return self.log.exists() and text in self.log.read_text()

    def wait_for_log(self, text):
        """Clients can see a change before the node logs the change."""
        until(f"{self.name} logs {text}", lambda: self.logged(text))

    def cli(self, command, *arguments):
        return hivemind(*command.split(), "--socket", self.socket, *arguments, program=self.program)

    def json(self, command, *arguments):
        """The output of a command, parsed; None if it printed nothing."""
        done = self.cli(command, *arguments, "--format", "json")
        return json.loads(done.stdout) if done.stdout else None

    def poll(self, *arguments):
        """Like cli(), but the command runs without sanitizers."""
        return hivemind(*arguments, "--socket", self.socket, program=without_sanitizers(self.program))

    def poll_json(self, *arguments):
        return json.loads(self.poll(*arguments, "--format", "json").stdout or "null")

    def query(self, method, default):
        """Calls a method of Control, which costs far less than a command. Returns `default` if the node refuses or is silent."""
        try:
            with contextlib.closing(Control(self.socket, QUERY_TIMEOUT_S)) as control:
                return method(control)
        except (OSError, Refused):
            return default

    def is_healthy(self):
        assert self.alive(), f"{self.name} ended with {self.process.poll()}"
        return self.query(Control.read_status, (False, {}))[0]

    def members(self):
        return sorted(self.query(Control.list_members, []))

    def leader(self):
        return self.facts().get("control.leader")

    def facts(self):
        return self.query(Control.read_status, (False, {}))[1]


class Cluster:
    """The nodes of a test, for a `with` statement. At its end the nodes are killed and their files removed.
    After a failure their logs are printed before that."""

    def __init__(self, program=None):
        self.program = program or HIVEMIND  # generates the keys, and is the program of each new node
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="hm-test-"))
        self.key = self.dir / "key"
        self.nodes = {}
        self.root = self.dir / "root.key"
        self.nginx_token = self.dir / "nginx.token"
        generate_keys(self.key, program)
        self.key_id = hashlib.blake2b(bytes.fromhex(self.key.read_text()[:64]), digest_size=32).digest()[3::-1].hex()

    def token(self, name, roles, *options):
        """Returns the path of a new offline token for one machine."""
        return write_token(self.dir / f"token-of-{name}", self.root, "--name", name, "--roles", roles.replace(" ", ""), *options)

    def add(self, name, port, roles, text="", **where):
        node = Node(self, name, port, roles, text, **where)
        self.nodes[name] = node
        return node

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        for node in self.nodes.values():
            if node.alive():
                node.kill()
        for node in self.nodes.values():
            text = node.log.read_text() if node.log.exists() else ""
            broken = "Sanitizer" in text or "runtime error" in text
            if kind or broken:
                print(f"---- {node.name}\n{text[-6000:]}", file=sys.stderr)
            kind = kind or (AssertionError if broken else None)
        shutil.rmtree(self.dir, ignore_errors=True)
        assert value or not kind, "a sanitizer spoke"
