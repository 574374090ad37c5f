"""Validates the answers for a signed zone with unbound."""

import re
import shutil
import subprocess

from dns_forwarders import Forwarder
from dns_zone import ZONE
from requirements import PATH


def unbound(server, port, directory, ds, cache_s=86400):
    """A resolver that knows the zone by its DS record."""
    text = f"""
server:
    interface: 127.0.0.1
    port: {port}
    outgoing-interface: 127.0.0.1
    do-not-query-localhost: no
    chroot: ""
    username: ""
    directory: "{directory}"
    pidfile: ""
    use-syslog: no
    verbosity: 1
    val-log-level: 2
    do-daemonize: no
    module-config: "validator iterator"
    trust-anchor: "{ds}"
    local-zone: "{ZONE}" transparent
    local-zone: "example.org" static
    cache-max-ttl: {cache_s}
remote-control:
    control-enable: no
stub-zone:
    name: "{ZONE}"
    stub-addr: 127.0.0.1@{server[1]}
"""
    return Forwarder([shutil.which("unbound", path=PATH), "-d", "-c", "conf"], text, port, directory)


def dig(port, name, kind, *options):
    """The code, the flags, and the records of the answer, in order, without their TTLs. No server: no code."""
    complete = ZONE if name == "@" else f"{name}.{ZONE}"
    done = subprocess.run(["dig", "@127.0.0.1", "-p", str(port), "+nocookie", "+time=5", "+tries=2", *options,
                           complete, kind], stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode == 9:
        return "", [], []
    answer = re.search(r";; ANSWER SECTION:\n(.*?)(?:\n\n|\Z)", done.stdout, re.DOTALL)
    records = [re.sub(r"^(\S+)\s+\d+", r"\1", " ".join(line.split()).lower())
               for line in (answer.group(1).splitlines() if answer else [])]
    return (re.search(r"status: (\w+)", done.stdout).group(1),
            re.search(r"flags: ([a-z ]*);", done.stdout).group(1).split(), sorted(records))


def check(resolver, server, name, kind, provable=True):
    """The resolver has proved what it answers, and that is what the zone has. A name that becomes too long by a
    DNAME is all that it takes without a proof."""
    expected = dig(server[1], name, kind, "+norecurse")
    code, flags, records = dig(resolver.server[1], name, kind)
    proved = "ad" in flags or code == "YXDOMAIN" or not provable
    assert (code, proved, records) == (expected[0], True, expected[2]), (name, kind, code, flags, records, expected)
