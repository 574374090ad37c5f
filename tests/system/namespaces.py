"""Runs nodes for partition and full-disk tests. Each node has its own network namespace and a small file system, and
a bridge connects them. Everything is inside this process's namespaces, and disappears when the process exits."""

import contextlib
import json
import os
import pathlib
import subprocess
import sys

import requirements

KINDS_VARIABLE = "HIVEMIND_NAMESPACES"
UNUSED_MAC = "02:00:00:00:00:99"  # nobody has this address: what is sent there is lost without a word


def _run(*command):
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, (command, done.stderr)


def unshare_command(kinds):
    """Returns the prefix that runs a command in new namespaces of these kinds, and always in a new mount namespace.
    In a PID namespace, no child process outlives the command, and the command sees no other processes."""
    options = {"mount": [], "net": ["--net"], "pid": ["--pid", "--fork", "--kill-child", "--mount-proc"]}
    return ["unshare", "--mount", "--propagation", "private", *(option for kind in kinds for option in options[kind])]


def is_inside(kind):
    """Returns whether this process was started in a new namespace of this kind."""
    return kind in os.environ.get(KINDS_VARIABLE, "").split(",")


def enable_loopback():
    _run("ip", "link", "set", "lo", "up")


def enter(kinds=("net",)):
    """Restarts a script in new namespaces, unless it is already there. In a test, only checks that the test has the marker."""
    if is_inside("net"):
        enable_loopback()
        return
    assert not requirements.is_in_test(), 'add @pytest.mark.namespaces("net") to the test'
    requirements.require("networks")
    os.environ[KINDS_VARIABLE] = ",".join(kinds)
    sys.stdout.flush()
    os.execvp("unshare", [*unshare_command(kinds), sys.executable, *sys.argv])


def override_file(stack, directory, path, text):
    """Until the stack ends, a file of the system has this text for all places; returns the file in
    the directory that can change it."""
    file = pathlib.Path(directory) / pathlib.Path(path).name
    file.write_text(text)
    _run("mount", "--bind", str(file), path)
    stack.callback(_run, "umount", path)
    return file


class Namespace:
    """A host: a network namespace at 10.9.0.NUMBER."""

    def __init__(self, net, number, is_plugged=True):
        self.address, self.link, self.bridge = f"10.9.0.{number}", f"veth{number}", net.bridge
        self.create(is_plugged)

    def create(self, is_plugged=True):
        own = os.readlink("/proc/self/ns/net")
        self.holder = subprocess.Popen(["unshare", "--net", "sleep", "infinity"], start_new_session=True)
        where = pathlib.Path(f"/proc/{self.holder.pid}/ns/net")
        while os.readlink(where) == own:
            assert self.holder.poll() is None
        self.inside = ["nsenter", "--target", str(self.holder.pid), "--net"]
        _run("ip", "link", "add", self.link, "type", "veth", "peer", "name", "eth0", "netns",
             str(self.holder.pid))
        _run("ip", "link", "set", self.link, *(["master", self.bridge] if is_plugged else []), "up")
        _run(*self.inside, "ip", "address", "add", f"{self.address}/24", "dev", "eth0")
        for link in ("lo", "eth0"):
            _run(*self.inside, "ip", "link", "set", link, "up")

    def unplug(self):
        """All packets from and to this host are lost, and neither side sees an error."""
        _run("ip", "link", "set", self.link, "nomaster")

    def plug(self):
        _run("ip", "link", "set", self.link, "master", self.bridge)

    def delete(self):
        _run("ip", "link", "delete", self.link)  # with its namespace it would go some time later
        self.holder.kill()
        self.holder.wait()

    def reboot(self):
        """Replaces the namespace with an empty namespace. The old processes keep running, but reach nobody."""
        self.delete()
        self.create()
        _run("ip", "neighbor", "flush", "dev", self.bridge)

    def leave(self):
        """It has no address but loopback until it moves."""
        _run(*self.inside, "ip", "address", "flush", "dev", "eth0")

    def move(self, address):
        """With a default route, as a lease brings one."""
        self.leave()
        _run(*self.inside, "ip", "address", "add", f"{address}/24", "dev", "eth0")
        _run(*self.inside, "ip", "route", "replace", "default", "dev", "eth0")
        self.address = address

    def silence_names(self, stack, directory, seconds):
        """Who looks up a name here waits for so long in vain: the name server is where nobody is."""
        _run(*self.inside, "ip", "link", "add", "sink", "type", "veth", "peer", "name", "drain")
        _run(*self.inside, "ip", "address", "add", "10.8.0.1/24", "dev", "sink")
        _run(*self.inside, "ip", "link", "set", "drain", "up")
        _run(*self.inside, "ip", "link", "set", "sink", "arp", "off", "up")
        override_file(stack, directory, "/etc/resolv.conf",
                      f"nameserver 10.8.0.53\noptions timeout:{seconds} attempts:1\n")

    def slow(self, rate="1mbit"):
        """From now on a line of this rate leads here, whose modem holds half a second of it."""
        for inside, device in (self.inside, "eth0"), ([], self.link):
            _run(*inside, "tc", "qdisc", "replace", "dev", device, "root", "tbf", "rate", rate, "burst", "16k", "latency", "500ms")

    def received(self):
        """Bytes that have come here."""
        result = subprocess.run(["ip", "-s", "-j", "link", "show", self.link], capture_output=True, check=True)
        return json.loads(result.stdout)[0]["stats64"]["tx"]["bytes"]

    def lose(self, to):
        """Nothing that is sent from here arrives there."""
        _run(*self.inside, "ip", "neighbor", "replace", to.address, "lladdr", UNUSED_MAC, "dev", "eth0",
             "nud", "permanent")

    def heal(self):
        _run(*self.inside, "ip", "neighbor", "flush", "dev", "eth0", "nud", "permanent")


class Net:
    def __init__(self, count):
        self.bridge = "bridge0"
        self.namespaces = []
        _run("ip", "link", "set", "lo", "up")
        _run("ip", "link", "add", self.bridge, "type", "bridge")
        _run("ip", "link", "set", self.bridge, "up")
        for number in range(1, count + 1):
            self.namespaces.append(Namespace(self, number))

    def add(self, address):
        """An address of this process's own namespace."""
        _run("ip", "address", "add", address, "dev", self.bridge)

    def remove(self, address):
        _run("ip", "address", "delete", address, "dev", self.bridge)

    def cut(self, pairs):
        for one, other in pairs:
            self.namespaces[one].lose(self.namespaces[other])

    def heal(self):
        for netns in self.namespaces:
            netns.heal()

    def close(self):
        for netns in self.namespaces:
            netns.delete()
        _run("ip", "link", "delete", self.bridge)


class Disk:
    """A file system of some MiB, which can be filled."""

    def __init__(self, path, mebibytes):
        self.path = pathlib.Path(path)
        self.path.mkdir()
        _run("mount", "-t", "tmpfs", "-o", f"size={mebibytes}m", "none", str(self.path))

    def fill(self):
        with contextlib.suppress(OSError), open(self.path / "filler", "ab", buffering=0) as file:
            for size in (1 << 20, 4096):
                with contextlib.suppress(OSError):
                    while file.write(bytes(size)):
                        pass

    def free(self):
        (self.path / "filler").unlink(missing_ok=True)

    def close(self):
        subprocess.run(["umount", "-l", str(self.path)], check=False)
