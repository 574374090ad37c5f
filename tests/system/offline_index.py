"""A package index for the test machines that lists only the installed and the downloaded packages. A machine has no
network, so it can install no others, and Debian's complete index costs a second of CPU time in every call of apt."""

import fcntl
import re

DIRECTORY = "var/lib/apt/offline-lists"
SETTINGS_FILE = "/etc/apt/apt.conf.d/80offline-index"  # a machine without this file uses the complete index
SETTINGS = f'Dir::State::lists "/{DIRECTORY}";\nDir::Cache::pkgcache "";\nDir::Cache::srcpkgcache "";\n'


def list_available_packages(root):
    installed = re.findall(r"^Package: (\S+)", (root / "var/lib/dpkg/status").read_text(encoding="utf-8"), re.M)
    downloaded = [file.name.partition("_")[0] for file in (root / "var/cache/apt/archives").glob("*.deb")]
    return {*installed, *downloaded}


def prepare(root):
    """Writes the index into the root file system that debian.py has made, unless the index exists."""
    with root.with_name("lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if (root / DIRECTORY).exists():
            return
        first_lines = {f"Package: {name}" for name in list_available_packages(root)}
        incomplete = root / f"{DIRECTORY}.new"
        (incomplete / "partial").mkdir(parents=True, exist_ok=True)
        for file in (root / "var/lib/apt/lists").glob("*_*"):
            content = file.read_bytes()
            if file.name.endswith("_Packages"):
                content = b"".join(stanza + b"\n\n" for stanza in content.split(b"\n\n") if stanza.partition(b"\n")[0].decode() in first_lines)
            (incomplete / file.name).write_bytes(content)
        incomplete.rename(root / DIRECTORY)
