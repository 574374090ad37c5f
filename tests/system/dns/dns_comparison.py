"""Runs NSD and Knot as reference servers, and returns dig's responses in a form that can be compared."""

import re
import shutil
import subprocess

import cluster as system
from cluster import until
from dns_zone import ZONE
from dnsquery import serial
from requirements import PATH


def digs(port, questions, *options):
    """The code, the flags, and the records of each section in order, for each question NAME TYPE. One process asks
    them all."""
    common = ["@127.0.0.1", "-p", str(port), "+norecurse", "+nocookie", "+time=5", "+tries=2", *options]
    if "+tcp" not in options:  # dig would not do both
        common.append("+ignore")
    text = "".join((ZONE if name == "@" else f"{name}.{ZONE}") + f" {kind}\n"
                   for name, kind in (question.split() for question in questions))
    done = subprocess.run(["dig", *common, "-f", "-"], input=text, stdout=subprocess.PIPE, text=True, check=True)
    replies = []
    for reply in re.split(r"\n(?=; <<>> DiG)", done.stdout.strip("\n")):
        status = re.search(r"status: (\w+)", reply).group(1)
        flags = set(re.search(r"flags: ([a-z ]*);", reply).group(1).split())
        assert "+tcp" not in options or "(TCP)" in reply, reply
        sections = {}
        for title, body in re.findall(r";; (\w+) SECTION:\n(.*?)(?:\n\n|\Z)", reply, re.DOTALL):
            sections[title] = sorted(" ".join(line.split()).lower() for line in body.splitlines()
                                     if not line.startswith(";"))
        replies.append((status, flags & {"aa", "tc"},
                        [sections.get(title, []) for title in ("ANSWER", "AUTHORITY", "ADDITIONAL")]))
    assert len(replies) == len(questions), done.stdout
    return replies


def dig(port, name, kind, *options):
    """Like digs(), for one query."""
    return digs(port, [f"{name} {kind}"], "+bufsize=1232", *options)[0]


def simplified(reply):
    """NSD tells who serves the zone in every answer, and these servers' addresses."""
    status, flags, (answer, authority, additional) = reply
    own = [f"{ZONE}. 3600 in ns ns1.{ZONE}.", f"ns1.{ZONE}. 3600 in a 127.0.0.1"]
    if answer:
        authority = [record for record in authority if record not in own]
        additional = [record for record in additional if record not in own]
    return status, flags, answer, authority, additional


class Peer:
    """Another server with the zone, from a master file; CONF is its configuration."""

    def __init__(self, directory, port, text, options=""):
        (directory / "zone").write_text(text)
        (directory / "conf").write_text(self.CONF.format(port=port, directory=directory, zone=ZONE, options=options))
        self.log = directory / "log"
        with self.log.open("w") as log:
            program, *arguments = self.COMMAND
            self.process = subprocess.Popen([shutil.which(program, path=PATH), *arguments, directory / "conf"],
                                            stdout=log, stderr=log, stdin=subprocess.DEVNULL)
        try:
            until("it answers", lambda: self.process.poll() is not None or serial(("127.0.0.1", port), ZONE))
            assert self.process.poll() is None, self.log.read_text()
        except AssertionError:
            self.stop()
            raise

    def stop(self):
        self.process.terminate()
        self.process.wait(system.DEADLINE_S)


class Nsd(Peer):
    COMMAND = "nsd", "-d", "-c"
    CONF = """
server:
    ip-address: 127.0.0.1@{port}
    server-count: 1
    username: ""
    chroot: ""
    database: ""
    zonesdir: "{directory}"
    pidfile: "{directory}/pid"
    xfrdfile: "{directory}/xfrd"
    xfrdir: "{directory}"
    zonelistfile: "{directory}/zones"
    cookie-secret-file: ""
remote-control:
    control-enable: no
zone:
    name: {zone}
    zonefile: zone
    {options}
"""


class Knot(Peer):
    COMMAND = "knotd", "-c"
    CONF = """
server:
    listen: 127.0.0.1@{port}
    rundir: "{directory}"
log:
  - target: stderr
    any: info
database:
    storage: "{directory}"
zone:
  - domain: {zone}
    storage: "{directory}"
    file: zone
    {options}
"""
