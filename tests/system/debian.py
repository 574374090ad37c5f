"""Builds a minimal Debian (debootstrap's minbase, with systemd) in a directory. It has this machine's release, like
the packages of `./build.sh deb`, and is cached in build/debian. $HIVEMIND_DEBIAN selects another directory, which
several build directories can share."""

import fcntl
import os
import pathlib
import re
import shutil
import subprocess

INSTALLED = ("systemd-sysv", "dbus", "iproute2")
# Downloaded with all that they need and recommend, so that `apt install` works in a machine without a network.
AT_HAND = ("nginx", "libnginx-mod-stream", "dnsmasq", "systemd-resolved", "libuv1", "libsodium23", "libyaml-0-2", "libjansson4",
           "liburcu8", "libmicrohttpd12", "libldns3", "libnghttp2-14", "libsqlite3-0")
TIMERS = ("apt-daily.timer", "apt-daily-upgrade.timer", "dpkg-db-backup.timer", "e2scrub_all.timer")
# Documentation and translations cost a quarter of the time.
UNPACKED_WITHOUT = ("/usr/share/doc/*", "/usr/share/man/*", "/usr/share/locale/*")


def _release():
    text = pathlib.Path("/etc/os-release").read_text(encoding="utf-8")
    return re.search(r"^VERSION_CODENAME=(\w+)", text, re.M)[1]


def _mirror():
    """Where this machine has its Debian packages from; empty: mmdebstrap's default."""
    done = subprocess.run(["apt-get", "indextargets", "--format", "$(REPO_URI) $(RELEASE)",
                           "Created-By: Packages", "Origin: Debian", "Component: main"],
                          capture_output=True, text=True, check=False)
    found = [line.split()[0] for line in done.stdout.splitlines() if line.endswith(f" {_release()}")]
    return found[:1]


def _connection():
    """How this machine's apt reaches its mirror: proxies, time limits."""
    dump = subprocess.run(["apt-config", "dump", "Acquire"], capture_output=True, text=True, check=False)
    return [line for line in dump.stdout.splitlines()
            if re.match(r"Acquire::(https?::|Retries|ForceIPv)", line) and not line.endswith(' "";')]


def _make(root, recipe):
    temporary = root.with_name(root.name + ".new")
    subprocess.run(["rm", "-rf", "--one-file-system", temporary], check=True)  # the remains of an interrupted run
    root.parent.mkdir(parents=True, exist_ok=True)
    options = root.with_name("apt.conf")
    options.write_text("\n".join(['Acquire::Languages "none";', *_connection(), ""]), encoding="utf-8")
    hooks = [f'chroot "$1" systemctl -q disable {" ".join(TIMERS)}',
             'chroot "$1" apt-get install -y --download-only -o APT::Install-Recommends=true '
             f'{" ".join(AT_HAND)}']
    # In a namespace of their own, the mounts of mmdebstrap end with the process. Otherwise they would survive SIGKILL.
    command = ["unshare", "--mount", "mmdebstrap", "--mode=root", "--variant=minbase", f"--include={','.join(INSTALLED)}",
               f"--aptopt={options}", "--dpkgopt=force-unsafe-io", "--skip=cleanup/apt",
               *(f"--dpkgopt=path-exclude={pattern}" for pattern in UNPACKED_WITHOUT),
               *(f"--customize-hook={hook}" for hook in hooks),
               _release(), str(temporary), *_mirror()]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        shutil.rmtree(temporary, ignore_errors=True)
        return f"mmdebstrap fails: {' '.join(done.stderr.strip().splitlines()[-2:])}"
    shutil.rmtree(root, ignore_errors=True)
    temporary.rename(root)
    root.with_name("recipe").write_text(recipe, encoding="utf-8")
    return None


def prepare(build):
    """The directory and None; or None and the reason why there is none. Made when it is missing."""
    if shutil.which("mmdebstrap") is None:
        return None, "no mmdebstrap"
    place = pathlib.Path(os.environ.get("HIVEMIND_DEBIAN") or build / "debian").resolve()
    place.mkdir(parents=True, exist_ok=True)
    root = place / "root"
    recipe = f"{_release()}\n{pathlib.Path(__file__).read_text(encoding='utf-8')}"
    with open(place / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        made = place / "recipe"
        if made.exists() and made.read_text(encoding="utf-8") == recipe:
            return root, None
        why = _make(root, recipe)
    return (root, None) if why is None else (None, why)
