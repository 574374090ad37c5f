"""Runs the code blocks of the manual's guides on test machines, and provides the software that the guides need."""

import re
import shutil
import subprocess
import tempfile

import machine
from paths import ROOT

DOCS = ROOT / "docs"
UNPACKED = machine.BUILD / "unpacked"
# For the machine itself, so that it has something to serve.
WEB = 'server { listen %d; location / { return 200 "%s\\n"; } }\n'
# In a test's machine podman can neither use overlayfs, on which the machine itself is, nor make cgroups,
# whose device filter the kernel refuses here.
PODMAN = {"storage.conf": '[storage]\ndriver = "vfs"\nrunroot = "/run/containers/storage"\n'
                          'graphroot = "/var/lib/containers/storage"\n',
          "containers.conf": '[containers]\ncgroups = "disabled"\n'
                             'default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]\n'}


def unpack(*packages):
    """The files of Debian packages that are not to be installed here, in a place with the name of the first one. Needs this
    machine's network."""
    location = UNPACKED / packages[0]
    if not location.exists():
        with tempfile.TemporaryDirectory() as fresh:
            subprocess.run(f"apt-get download {' '.join(packages)} && for file in *.deb; do dpkg-deb -x $file files; done", shell=True,
                           cwd=fresh, check=True, capture_output=True)
            UNPACKED.mkdir(exist_ok=True)
            shutil.move(f"{fresh}/files", location)


class Recipe:
    """The code blocks of a guide, or of one section of the guide or of the README, in order. The `with` block fails unless the test has
    used every code block."""

    def __init__(self, name, section=None):
        page, = [ROOT / "README.md"] if name == "README" else DOCS.rglob(f"{name}.md")
        text = page.read_text(encoding="utf-8").replace("10.0.0.", "10.9.0.")
        if section:
            text = text.split(f"\n## {section}\n")[1].split("\n## ")[0]
        self.blocks = [(language, re.sub(f"^{indent}", "", block, flags=re.M))
                       for indent, language, block in re.findall(r"^( *)```(\S+)\n(.*?)^\1```$", text, re.M | re.S)]

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        assert kind or not self.blocks, f"not tried: {self.blocks}"

    def next(self, language):
        found, text = self.blocks.pop(0)
        assert found == language, (language, found, text)
        return text

    def run(self, *hosts, **variables):
        """The next block on each of these machines; what it said on the last."""
        script = "".join(f"{name}='{value}'\n" for name, value in variables.items()) + self.next("sh")
        print(script, end="", flush=True)
        return [host.run(f"set -e\n{script}", timeout=120).stdout for host in hosts][-1]
