"""Machines for tests that need a service manager: packages, `hivemind init`, a reboot. A machine is a
small Debian with systemd as process 1, in namespaces of its own. A bridge connects the machines.
A test needs @pytest.mark.machines; a script first calls machine.enter().

    with machine.Machine("one", "10.9.0.1") as one, machine.Machine("two", "10.9.0.2") as two:
        one.put("build/deb/hivemind_0.7.0_amd64.deb", "/root/hivemind.deb")
        one.run("apt-get install -y /root/hivemind.deb")      # works offline: see AT_HAND in debian.py
        print(two.run("hivemind status", check=False).stdout)
        one.reboot()                      # also stop() and start(), and cut_power()

The test reaches the machines by their addresses. For the machines the test is 10.9.0.254, which is also
their default route. The files of a machine are below Machine.root. Everything that it writes is kept in
memory and disappears with the test."""

import atexit
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

import debian
import namespaces
import offline_index
import requirements
from nginx_program import submit_log
from paths import BUILD

BRIDGE = "machines"
GATEWAY = "10.9.0.254"
ROOT_VARIABLE = "HIVEMIND_MACHINES"
NAMESPACE_KINDS = ("net", "pid")
START_SECONDS = 60

# Shell script that becomes process 1 of a machine. Arguments: its root file system, its address, the
# gateway, its name. The script waits for a line on stdin, which says that the network interface is there.
# Settings of the kernel that no namespace separates stay read-only.
BOOT = r"""
read -r go
ip link set lo up
ip link set eth0 up
ip address add "$2/24" dev eth0
ip route add default via "$3"
exec unshare --kill-child --fork --pid --mount --uts --ipc --cgroup sh -ec '
cd "$1"
mount --make-rprivate /
mount -t proc proc proc
mount --bind proc/sys proc/sys
mount -o remount,ro,bind proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,rw,bind proc/sys/net
mount -t sysfs -o ro sys sys
mount -t cgroup2 cgroup sys/fs/cgroup
mount -t tmpfs -o mode=755 dev dev
for node in "null 3" "zero 5" "full 7" "random 8" "urandom 9"; do
    mknod -m 666 "dev/${node% *}" c 1 "${node#* }"
done
mknod -m 666 dev/tty c 5 0
mkdir dev/pts dev/shm old
mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
mount -t tmpfs -o mode=1777 shm dev/shm
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
hostname "$4"
pivot_root . old
cd /
export PATH=/usr/sbin:/usr/bin:/sbin:/bin # the old one may be of the old root
umount -l old
rmdir old
exec env -i container=test PATH="$PATH" \
    setpriv --bounding-set=-sys_time,-sys_module,-sys_rawio /lib/systemd/systemd --log-target=journal
' sh "$@"
"""


def _run(*command):
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, (command, done.stderr)


def prepare_root():
    """Returns the root file system of the machines, or skips the test. The first call needs the network of the host."""
    requirements.require("machines")
    root, error = debian.prepare(BUILD)
    if error is not None:
        requirements.skip(error)
    offline_index.prepare(root)
    return root


def create_bridge():
    _run("ip", "link", "add", BRIDGE, "type", "bridge")
    _run("ip", "link", "set", BRIDGE, "up")
    _run("ip", "address", "add", f"{GATEWAY}/24", "dev", BRIDGE)


def enter():
    """Restarts a script in the namespaces that the marker `machines` gives to a test."""
    if ROOT_VARIABLE not in os.environ:
        os.environ[ROOT_VARIABLE] = str(prepare_root())
    namespaces.enter(NAMESPACE_KINDS)
    create_bridge()


class Machine:
    """A running machine: the constructor boots it and returns when systemd has started all units."""

    def __init__(self, name, address):
        self.name, self.address = name, address
        self.process = self.init = None
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix=f"hm-machine-{name}-"))
        atexit.register(shutil.rmtree, self.dir, ignore_errors=True)
        _run("mount", "-t", "tmpfs", "none", str(self.dir))
        self.root = self.dir / "root"
        for part in ("root", "changes", "work", "cgroup"):
            (self.dir / part).mkdir()
        _run("mount", "-t", "overlay", "-o", f"lowerdir={os.environ[ROOT_VARIABLE]},upperdir={self.dir}/changes,"
             f"workdir={self.dir}/work", "none", str(self.root))
        _run("mount", "-t", "cgroup2", "none", str(self.dir / "cgroup"))
        self.group = self.dir / "cgroup" / f"hivemind-{os.path.basename(self.dir)}"
        self.write("/etc/hostname", f"{name}\n")
        self.write("/etc/hosts", f"127.0.0.1 localhost\n::1 localhost\n{address} {name}\n")
        # No DNS server listens at the gateway, so a lookup fails at once.
        self.write("/etc/resolv.conf", f"nameserver {GATEWAY}\n")
        self.write(offline_index.SETTINGS_FILE, offline_index.SETTINGS)
        self.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def writable(self, path):
        """The path as seen from outside. There an absolute link would lead to a file of the host."""
        file = self.root
        for part in pathlib.Path(path.lstrip("/")).parts:
            file /= part
            assert not (file.is_symlink() and file.readlink().is_absolute()), f"{path} has an absolute link"
        return file

    def write(self, path, text):
        file = self.writable(path)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text, encoding="utf-8")

    def read(self, path):
        return (self.root / path.lstrip("/")).read_text(encoding="utf-8")

    def put(self, source, path):
        """Copies a file or a directory into the machine."""
        target = self.writable(path)
        target.parent.mkdir(parents=True, exist_ok=True)
        if pathlib.Path(source).is_dir():
            shutil.copytree(source, target, dirs_exist_ok=True)
        else:
            shutil.copy(source, target)

    def start(self):
        assert self.process is None, f"{self.name} runs"
        self.group.mkdir(exist_ok=True)
        own_net = os.readlink("/proc/self/ns/net")

        def join_group():
            (self.group / "cgroup.procs").write_text("0", encoding="utf-8")

        self.process = subprocess.Popen(
            ["unshare", "--net", "sh", "-ec", BOOT, "sh", str(self.root), self.address, GATEWAY, self.name],
            stdin=subprocess.PIPE, preexec_fn=join_group)
        pid = self.process.pid
        self._wait(lambda: os.readlink(f"/proc/{pid}/ns/net") != own_net, "has no network")
        link = f"hm{pid}"
        # The MAC address stays the same over a reboot, because the other machines have it cached.
        mac = "02:00:" + ":".join(f"{int(part):02x}" for part in self.address.split("."))
        _run("ip", "link", "add", link, "type", "veth", "peer", "name", "eth0", "address", mac,
             "netns", str(pid))
        _run("ip", "link", "set", link, "master", BRIDGE, "up")
        self.process.stdin.write(b"go\n")
        self.process.stdin.close()
        self._wait(self._find_init, "has no process 1")
        self._wait(lambda: self.run("test -S /run/systemd/private", check=False).returncode == 0,
                   "does not boot")
        self.run("systemctl is-system-running --wait", check=False, timeout=START_SECONDS)

    def _find_init(self):
        pid = self.process.pid
        found = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text(encoding="ascii").split()
        with contextlib.suppress(OSError):  # until systemd runs, the child can end at any moment
            if found and pathlib.Path(f"/proc/{found[0]}/comm").read_text(encoding="ascii") == "systemd\n":
                self.init = int(found[0])
        return self.init is not None

    def _wait(self, condition, failure):
        deadline = time.monotonic() + START_SECONDS
        while not condition():
            assert self.process.poll() is None, f"{self.name} ended with {self.process.returncode}"
            assert time.monotonic() < deadline, f"{self.name} {failure}"
            time.sleep(0.02)

    def inside(self, *command):
        """The command line that runs a command in the machine, for subprocess."""
        return ["nsenter", "--target", str(self.init), "--root", "--mount", "--uts", "--ipc", "--net", "--pid",
                "--cgroup", "/usr/bin/env", "-i", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                "HOME=/root", "LANG=C.UTF-8", "DEBIAN_FRONTEND=noninteractive", *command]

    def run(self, command, check=True, timeout=60, text=None):
        """Runs a shell command as root, with `text` as its input, and returns the finished process. The test
        fails if the command does, unless `check` is false."""
        done = subprocess.run(self.inside("sh", "-c", command), input=text or "", capture_output=True,
                              text=True, timeout=timeout, check=False)
        assert not check or done.returncode == 0, (
            f"{self.name}: `{command}` exits with {done.returncode}:\n{done.stdout}{done.stderr}")
        return done

    def journal(self, unit="*"):
        """The messages of a unit since the last boot."""
        return self.run(f"journalctl --boot --no-pager --output=short-precise --unit='{unit}'",
                        check=False).stdout

    def stop(self, command="systemctl poweroff"):
        self.run(command, check=False)
        self.process.wait(START_SECONDS)
        self._forget()

    def cut_power(self):
        self.process.kill()
        self.process.wait()
        self._forget()

    def reboot(self):
        self.stop("systemctl reboot")
        self.start()

    def _forget(self):
        self.process = self.init = None
        for directory, _, _ in os.walk(self.group, topdown=False):
            deadline = time.monotonic() + START_SECONDS
            while True:  # killed processes stay in the group for a moment
                with contextlib.suppress(OSError):
                    os.rmdir(directory)
                    break
                assert time.monotonic() < deadline, f"{directory} is in use"
                time.sleep(0.02)

    def close(self):
        if self.process is not None:
            self.cut_power()
        submit_log(self.root / "var/log/nginx/error.log")
        for mount in ("cgroup", "root", ""):
            subprocess.run(["umount", "-l", str(self.dir / mount)], check=False)


if __name__ == "__main__":
    # `machine.py prepare` makes the root file system, if it is missing and machines are possible here.
    if sys.argv[1:] == ["prepare"]:
        prepare_root()
        sys.exit()
    # `machine.py [COUNT]` boots machines to try things in, until the shell ends.
    enter()
    with contextlib.ExitStack() as stack:
        for number in range(1, int(sys.argv[1] if len(sys.argv) > 1 else 1) + 1):
            it = stack.enter_context(Machine(f"m{number}", f"10.9.0.{number}"))
            print(f"{it.name} {it.address}: {' '.join(it.inside('bash'))}", flush=True)
        subprocess.run(os.environ.get("SHELL", "sh"), check=False)
