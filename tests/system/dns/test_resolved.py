"""systemd-resolved forwards a zone in a separate network namespace, with exactly the address, zone and port 53 of
docs/how-to/forward-a-zone.md. The folder debian/ of the build directory has the Debian packages that
`./build.sh test` unpacked. Installing them would replace /etc/resolv.conf. The daemon runs in a separate root
directory without mounts, so the test also works in a chroot. It is skipped without the daemon, root privileges,
network namespaces or veth pairs."""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

import cluster as system
import namespaces
from dns_forwarders import ADDRESS, ZONE, Forwarder, check, stanza, start_node
from dnsquery import A, NOERROR, NXDOMAIN, SERVFAIL, lookup
from requirements import PATH

pytestmark = pytest.mark.namespaces("net")

DAEMON = "lib/systemd/systemd-resolved"
LIBRARIES = "usr/lib/*/systemd"
STUB = ("127.0.0.53", 53)
UID = 64999


def run(*command):
    return subprocess.run(command, env={**os.environ, "PATH": PATH}, capture_output=True, text=True,
                          check=False)


def find_daemon():
    """The root below which the daemon and its libraries lie."""
    for root in system.BUILD / "debian", "/":
        if (pathlib.Path(root).resolve() / DAEMON).exists():
            return pathlib.Path(root).resolve()
    pytest.skip(f"no {DAEMON}, neither unpacked by `./build.sh test` nor installed")


def make_root(source, root, dnssec):
    """What the daemon needs and nothing else: its libraries, a user, the stanza."""
    private = [str(path) for path in source.glob(LIBRARIES)]
    for path in [source / DAEMON, *(p for d in private for p in pathlib.Path(d).glob("*.so"))]:
        target_path = root / path.relative_to(source)
        target_path.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, target_path)
    found = subprocess.run(["ldd", source / DAEMON], env={"LD_LIBRARY_PATH": ":".join(private)},
                           capture_output=True, text=True, check=True).stdout
    if missing := re.findall(r"(\S+) => not found", found):
        pytest.skip(f"libraries are missing: {' '.join(missing)}")
    for name in re.findall(r"(/\S+) \(0x", found):
        if not any(name.startswith(d) for d in private):
            (root / name[1:]).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(name, root / name[1:])
    for name in ("dev", "run/systemd/resolve", "etc/systemd/resolved.conf.d"):
        (root / name).mkdir(parents=True)
    for name, minor in (("null", 3), ("urandom", 9)):
        os.mknod(root / "dev" / name, 0o020666, os.makedev(1, minor))
    (root / "etc/passwd").write_text(f"root:x:0:0::/:\nsystemd-resolve:x:{UID}:{UID}::/:\n")
    (root / "etc/group").write_text(f"root:x:0:\nsystemd-resolve:x:{UID}:\n")
    os.chown(root / "run/systemd/resolve", UID, UID)
    (root / "etc/systemd/resolved.conf").write_text(f"[Resolve]\nDNSSEC={dnssec}\n")
    config = root / "etc/systemd/resolved.conf.d"
    (config / "corp.conf").write_text(stanza("systemd-resolved", ADDRESS, ZONE))
    # Without /proc it does not know the host's name, which these would tell to others.
    (config / "test.conf").write_text("[Resolve]\nLLMNR=no\nMulticastDNS=no\n")


@pytest.fixture(scope="module")
def network():
    """It asks nobody unless an interface other than loopback is up."""
    commands = ("ip link set lo up", "ip link add inner type veth peer name outer",
                "ip link set outer up", f"ip addr add {ADDRESS}/24 dev inner",
                "ip link set inner up")
    for command in commands:
        done = run(*command.split())
        assert done.returncode == 0, (command, done.stderr)


@contextlib.contextmanager
def run_daemon(root):
    forwarder = Forwarder([shutil.which("chroot", path=PATH), root, f"/{DAEMON}"], "", STUB[1], root, STUB[0])
    try:
        system.until("systemd-resolved answers", forwarder.answers)
        yield forwarder
    except BaseException:
        print(f"---- systemd-resolved\n{forwarder.log.read_text()[-4000:]}", file=sys.stderr)
        raise
    finally:
        with contextlib.suppress(ProcessLookupError):
            forwarder.stop()


def await_code(name, code):
    system.until(f"{name} gets the response code {code}", lambda: (lookup(STUB, name, A) or (None,))[0] == code)


@pytest.mark.usefixtures("network")
@pytest.mark.parametrize("dnssec", ["no", "yes"])
def test_systemd_resolved_resolves_cluster_names_and_keeps_its_validation(dnssec):
    source = find_daemon()
    with system.Cluster() as cluster:
        root = cluster.dir / "root"
        make_root(source, root, dnssec)
        port, web, late = system.free_ports(3)
        node = start_node(cluster, port, ADDRESS, ZONE, web, "example.org")
        with run_daemon(root) as forwarder:
            check(forwarder, ZONE, node, (web, late))
            # No chain of trust shows that this public zone may be unsigned.
            await_code("web.example.org", SERVFAIL if dnssec == "yes" else NOERROR)
        assert node.stop() == 0


def read_anchors(forwarder):
    """Returns the negative trust anchors that the daemon has logged at its start."""
    return set(re.search("Negative trust anchors: (.*)", forwarder.log.read_text())[1].split())


def install_generated_files(cluster, root, zone):
    """Replaces the guide's file with the resolver's files of `hivemind init`, which must find the running daemon."""
    with contextlib.ExitStack() as stack:
        namespaces.override_file(stack, cluster.dir, "/etc/resolv.conf", f"nameserver {STUB[0]}\n")
        result = system.hivemind("init", "--dry-run", "--roles", "control,dns,host", "--address", ADDRESS, "--zone", zone)
    assert result.returncode == 0, result
    (root / "etc/systemd/resolved.conf.d/corp.conf").unlink()
    for path, text in re.findall(r"^==> /(etc/(?:systemd/resolved|dnssec).*?) <==\n(.*?)\n\n", result.stdout, re.M | re.S):
        (root / path).parent.mkdir(exist_ok=True)
        (root / path).write_text(f"{text}\n")


@pytest.mark.needs("mounts")
@pytest.mark.usefixtures("network")
@pytest.mark.parametrize("zone, is_private", [("in.example.com", False), (ZONE, True)])
def test_the_setup_exempts_only_the_cluster_zone_from_validation(zone, is_private):
    source = find_daemon()
    with system.Cluster() as cluster:
        root = cluster.dir / "root"
        make_root(source, root, "yes")
        with run_daemon(root) as forwarder:
            built_in = read_anchors(forwarder)
            install_generated_files(cluster, root, zone)
        port, web = system.free_ports(2)
        start_node(cluster, port, ADDRESS, zone, web, "example.org")
        with run_daemon(root) as forwarder:
            await_code(f"web.{zone}", NOERROR)
            await_code(f"nothing.{zone}", NXDOMAIN)
            await_code("web.example.org", SERVFAIL)
            assert read_anchors(forwarder) >= built_in
        assert (root / "etc/dnssec-trust-anchors.d").exists() != is_private
