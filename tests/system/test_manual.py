#!/usr/bin/env python3
"""The installed documentation: manual pages in `man`, and completion in real shells."""

import os
import pathlib
import pty
import re
import select
import shutil
import subprocess
import tempfile
import textwrap

from cluster import BUILD, ENVIRONMENT, Cluster, free_ports, hivemind, main, until

ROOT = pathlib.Path(__file__).resolve().parents[2]
SHELLS = {
    "bash": (["bash", "--norc", "--noprofile", "-i"], "source %s/hivemind.bash"),
    "zsh": (["zsh", "-f", "-i"], "fpath=(%s $fpath); autoload -U compinit; compinit -D -u; "
            "zstyle ':completion:*' verbose yes"),
}


def read_page(path):
    """What `man` says of a page (lintian asks it the same), and the page as text."""
    environment = dict(os.environ, LC_ALL="C.UTF-8", MANROFFSEQ="", MANWIDTH="80")
    said = subprocess.run(["man", "--warnings", "-E", "UTF-8", "-l", "-Tutf8", "-Z", path],
                          env=environment, capture_output=True, text=True, check=True).stderr
    text = subprocess.run(["man", "-E", "ascii", "-l", path], env=environment, capture_output=True,
                          text=True, check=True).stdout
    return said, re.sub(".\b", "", text)


def test_pages():
    with tempfile.TemporaryDirectory() as place:
        for section in "15":
            subprocess.run([ROOT / "docs/manual_pages.py", BUILD / "bin/hivemind", place, section], env=ENVIRONMENT, check=True)
        pages = {page.name: page for page in pathlib.Path(place).iterdir()}
        lite = pages["hivemind-lite.1"] = pathlib.Path(place, "hivemind-lite.1")
        lite.write_bytes(subprocess.run([ROOT / "docs/lite_page.sh", BUILD / "bin/hivemind-lite"],
                                        env=ENVIRONMENT, capture_output=True, check=True).stdout)
        groups = {"hivemind-" + name for name in ("control", "dns", "log", "names", "token", "lite")}
        assert set(pages) >= {"hivemind.1", "hivemind.yaml.5"} | {name + ".1" for name in groups}
        texts = {}
        for name, page in pages.items():
            said, texts[name] = read_page(page)
            assert not said, (name, said)
        listed = re.findall(r"^  (\S+)", hivemind("--help").stdout, re.M)
        for command in listed:
            assert re.search(rf"^   {command}\b", texts["hivemind.1"], re.M), command
        assert "log append NAME [DATA|-]" in texts["hivemind-log.1"]
        assert "--seq=N" in texts["hivemind-log.1"]
        assert "zones[].ttl" in texts["hivemind.yaml.5"] or "dns.zones[]" in texts["hivemind.yaml.5"]
        assert "-H, --vhost=DOMAIN" in texts["hivemind-lite.1"]
        # A page that is wrong is seen to be.
        lite.write_text(lite.read_text() + ".XX\n\\fQ\n")
        assert read_page(lite)[0]


def value_of(name, defined):
    """A constant of the source, which may be made of others."""
    text = re.sub(r"\b(\d+)[uUlL]+\b", r"\1", defined[name])
    text = re.sub(r"\b[A-Z][A-Z_]+\b", lambda found: str(value_of(found.group(), defined)), text)
    return eval(text.replace("/", "//"), {"__builtins__": {}})  # digits and operators alone


def test_limits():
    """docs/LIMITS.md has the numbers of the source."""
    defined = {}
    for folder in ("core", "dns_processor", "modules", "ngx_hivemind"):
        for path in (ROOT / folder).rglob("*.[ch]"):
            text = re.sub(r"/\*.*?\*/|\\\n", "", path.read_text(), flags=re.S)
            defined.update(re.findall(r"^#define +(\w+_MAX|\w+_WINDOW) +(.+)", text, re.M))
    units = {"": 1, " KiB": 1 << 10, " MiB": 1 << 20}
    rows = re.findall(r"^\| .* \| ([\d,]+)( [KM]iB|) \| .* \| `(\w+)` \|$", (ROOT / "docs/LIMITS.md").read_text(), re.M)
    assert len(rows) > 40, rows
    wrong = [(name, number, value_of(name, defined)) for number, unit, name in rows
             if int(number.replace(",", "")) * units[unit] != value_of(name, defined)]
    assert not wrong, wrong


def test_zone_settings():
    """A node takes what the pages about transfers and signatures say to write into its file."""
    with tempfile.TemporaryDirectory() as place:
        file, key = (pathlib.Path(place, name) for name in ("node.yaml", "key"))
        assert hivemind("keygen", "-o", key).returncode == 0
        for page in "TRANSFERS.md", "DNSSEC.md":
            blocks = re.findall(r"^( *)```yaml\n(.*?)^ *```", (ROOT / "docs" / page).read_text(), re.M | re.S)
            assert blocks, page
            for _, block in blocks:
                zones = textwrap.dedent(block).removeprefix("zones:\n")
                file.write_text(f"key_file: {key}\nroles: [dns]\ndns:\n  zones:\n{textwrap.indent(zones, '    ')}")
                done = hivemind("check-config", file)
                assert done.returncode == 0, (page, zones, done.stderr)


def test_topics():
    """Each has its document and its heading, and fits a terminal of 80 columns."""
    topics = hivemind("help").stdout.split("one of these:")[1].split()
    assert "upgrade" in topics and "ports" in topics, topics
    for topic in topics:
        done = hivemind("help", topic)
        assert done.returncode == 0 and len(done.stdout) > 200, (topic, done)
        assert "Usage: hivemind" not in done.stdout.split("\n")[2], f"the command {topic} hides the topic"
        prose = [line for line in done.stdout.splitlines() if not line.startswith("    ")]
        assert max(map(len, prose)) <= 80, (topic, max(prose, key=len))
    # Every page is found by the name of its file; what a command is called, too, is the command, which names the page.
    for page in [*(ROOT / "docs").glob("*.md"), *(ROOT / "docs/recipes").glob("*.md")]:
        if page.name not in ("README.md", "CONTRIBUTING.md", "SECURITY.md"):  # for those who read the source
            done = hivemind("help", page.name)
            assert page.read_text().split("\n")[0].strip("# ") in done.stdout, (page, done)
            command = hivemind("help", page.stem.lower()).stdout
            assert command == done.stdout or re.match(rf"`hivemind help \S+` prints the manual's page {page.name}\.\n\nUsage: "
                                                      f"hivemind {page.stem.lower()} ", command), (page, command)
    assert "Usage: hivemind log append" in hivemind("help", "log", "append").stdout
    assert "9611 UDP" in hivemind("help", "ports").stdout
    assert "disk-latency" in hivemind("help", "troubleshooting").stdout
    assert "removal brake" not in hivemind("help", "ports").stdout
    assert hivemind("help", "no-topic").returncode == 2


class Shell:
    """An interactive shell on a terminal of its own."""

    def __init__(self, name, socket=""):
        command, setup = SHELLS[name]
        self.said = ""
        self.pid, self.terminal = pty.fork()
        if self.pid == 0:
            os.environ.update(ENVIRONMENT, PATH=f"{BUILD / 'bin'}:{os.environ['PATH']}", PS1="$ ",
                              TERM="dumb", HIVEMIND_SOCKET=str(socket), HOME="/nonexistent")
            os.execvp(command[0], command)
        self.type(setup % (ROOT / "docs/completion") + "; echo rea''dy\n", "ready")

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        os.close(self.terminal)  # the shell gets SIGHUP
        os.waitpid(self.pid, 0)

    def type(self, keys, wanted):
        """Types, and waits until all of `wanted` has been printed since."""
        self.said = ""
        os.write(self.terminal, keys.encode())

        def has_come():
            while select.select([self.terminal], [], [], 0.01)[0]:
                self.said += os.read(self.terminal, 65536).decode(errors="replace")
            return all(word in self.said for word in wanted.split("|"))
        try:
            until(f"{wanted} after {keys!r}", has_come)
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.said!r}") from None
        os.write(self.terminal, b"\x15")  # forgets the line


def test_completion():
    with Cluster() as cluster:
        port, dns = free_ports(2)
        node = cluster.add("one", port, "control, host, dns",
                           f"control: {{bootstrap: true}}\ndns: {{listen: ['127.0.0.1:{dns}'], "
                           "zones: [{name: completed.internal}]}\n")
        node.start()
        until("it is healthy", node.is_healthy)
        node.ask("announce", "shopfront", "8080")
        for name in SHELLS:
            assert shutil.which(name), f"{name} is not installed"
            with Shell(name, node.socket) as shell:
                shell.type("hivemind check-c\t", "hivemind check-config ")
                shell.type("hivemind \t\t", "announce|members|control")
                shell.type("hivemind log cr\t", "hivemind log create ")
                shell.type("hivemind members --ro\tdn\t", "--role=dns")
                shell.type("hivemind status --format=j\t", "--format=json")
                shell.type("hivemind withdraw shopf\t", "withdraw shopfront")
                shell.type("hivemind events --service=shopf\t", "--service=shopfront")
                shell.type("hivemind dns forget comp\t", "forget completed.internal")
                shell.type("hivemind check-config /etc/host\t", "/etc/host")
                shell.type(f"hivemind check-config {ROOT}/READ\t", "README.md")
                shell.type(f"hivemind run --config={ROOT}/READ\t", "README.md")


if __name__ == "__main__":
    main()
