"""The installed documentation: manual pages in `man`, and completion in real shells."""

import os
import pathlib
import pty
import re
import runpy
import select
import shutil
import subprocess
import tempfile
import textwrap

import pytest

from cluster import BUILD, ENVIRONMENT, Cluster, free_ports, hivemind, until
from paths import ROOT, find_modules

SHELLS = {
    "bash": (["bash", "--norc", "--noprofile", "-i"], "source %s/hivemind.bash"),
    "zsh": (["zsh", "-f", "-i"], "fpath=(%s $fpath); autoload -U compinit; compinit -D -u; "
            "zstyle ':completion:*' verbose yes"),
}


def read_page(path):
    """What `man` says of a page (lintian asks it the same), and the page as text."""
    environment = dict(os.environ, LC_ALL="C.UTF-8", MANROFFSEQ="", MANWIDTH="80")
    output = subprocess.run(["man", "--warnings", "-E", "UTF-8", "-l", "-Tutf8", "-Z", path],
                            env=environment, capture_output=True, text=True, check=True).stderr
    text = subprocess.run(["man", "-E", "ascii", "-l", path], env=environment, capture_output=True,
                          text=True, check=True).stdout
    return output, re.sub(".\b", "", text)


@pytest.mark.large
def test_man_pages_are_generated_for_the_commands():
    with tempfile.TemporaryDirectory() as directory:
        for section in "15":
            subprocess.run([ROOT / "docs/manual_pages.py", BUILD / "bin/hivemind", directory, section], env=ENVIRONMENT, check=True)
        pages = {page.name: page for page in pathlib.Path(directory).iterdir()}
        lite = pages["hivemind-lite.1"] = pathlib.Path(directory, "hivemind-lite.1")
        lite.write_bytes(subprocess.run([ROOT / "docs/lite_page.sh", BUILD / "bin/hivemind-lite"],
                                        env=ENVIRONMENT, capture_output=True, check=True).stdout)
        groups = {"hivemind-" + name for name in ("control", "dns", "log", "names", "token", "lite")}
        assert set(pages) >= {"hivemind.1", "hivemind.yaml.5"} | {name + ".1" for name in groups}
        texts = {}
        for name, page in pages.items():
            output, texts[name] = read_page(page)
            assert not output, (name, output)
        listed = re.findall(r"^  (\S+)", hivemind("--help").stdout, re.M)
        for command in *listed, "register":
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


def test_documented_limits_match_the_source():
    """docs/reference/limits.md has the numbers of the source."""
    defined = {}
    for folder in ("core", "dns_processor", "modules", "ngx_hivemind"):
        for path in [*(ROOT / folder).rglob("*.[ch]"), *(ROOT / folder).rglob("*.def")]:
            text = re.sub(r"/\*.*?\*/|\\\n", "", path.read_text(), flags=re.S)
            defined.update(re.findall(r"^#define +(\w+_MAX|\w+_WINDOW) +(.+)", text, re.M))
            defined.update(re.findall(r"^(?:static )?constexpr \w+ (\w+_MAX) = (.+);", text, re.M))
    readmes = [folder / "README.md" for folder in find_modules().values()]
    pages = "".join(path.read_text() for path in [ROOT / "docs/reference/limits.md", *readmes])
    units = {"": 1, " KiB": 1 << 10, " MiB": 1 << 20}
    rows = re.findall(r"^\| .* \| ([\d,]+)( [KM]iB|) \| .* \| `(\w+)` \|$", pages, re.M)
    assert len(rows) > 40, rows
    wrong = [(name, number, value_of(name, defined)) for number, unit, name in rows
             if int(number.replace(",", "")) * units[unit] != value_of(name, defined)]
    assert not wrong, wrong


def test_known_issues_are_few_and_name_their_set_up():
    """A fault of the defaults is fixed, and an intended restriction belongs to limits.md or to the threat model."""
    page = (ROOT / "docs/reference/known-issues.md").read_text()
    entries = [line for line in page.partition("\n## ")[2].splitlines()[1:] if line and not line.startswith(("## ", "|---"))]
    rows = [line for line in entries if line != "| Set-up | Issue | Workaround |"]
    assert 0 < len(rows) <= 25, len(rows)
    assert not [row for row in rows if not re.fullmatch(r"(\| [^|]+ ){3}\|", row)]


def test_documented_zone_settings_are_accepted():
    """A node takes what the pages about transfers and signatures say to write into its file."""
    with tempfile.TemporaryDirectory() as directory:
        file, key = (pathlib.Path(directory, name) for name in ("node.yaml", "cluster.key"))
        assert hivemind("keygen", "--cluster", directory).returncode == 0
        for page in "zone-transfers.md", "secondary-zones.md", "dynamic-updates.md", "dnssec.md":
            blocks = re.findall(r"^( *)```yaml\n(.*?)^ *```", (ROOT / "docs/how-to" / page).read_text(), re.M | re.S)
            assert blocks, page
            for _, block in blocks:
                zones = textwrap.dedent(block).removeprefix("zones:\n")
                file.write_text(f"key_file: {key}\nroles: [dns]\ndns:\n  zones:\n{textwrap.indent(zones, '    ')}")
                done = hivemind("check-config", file)
                assert done.returncode == 0, (page, zones, done.stderr)


def read_help(*words):
    done = hivemind("help", *words)
    assert done.returncode == 0, (words, done.stderr)
    return done.stdout


def list_topics():
    return re.findall(r"^  (\S+)", read_help("topics"), re.M)


def test_the_first_help_is_short_and_grouped_by_task():
    text = read_help()
    assert len(text.split()) <= 450, len(text.split())
    assert "`hivemind help topics`" in text and "three-node-cluster" not in text, text
    sections = [re.findall(r"^  (\S+)", section, re.M) for section in text.split("\n\n")[1:-1]]
    assert sections[0][0] == "init" and {"announce", "site"} <= set(sections[1]) and "doctor" in sections[2], sections
    assert set(sections[-1]) <= {"dc", "http", "names", "store", "vip"}, "add a new command to a section in modules/program/main.c"


def test_aliases_are_documented_without_a_line_in_the_help():
    text, reference = read_help(), read_help("cli")
    for alias, command in ("nodes", "members"), ("register", "announce"), ("deregister", "withdraw"):
        assert re.search(rf"^  {command} .*\(alias: {alias}\)$", text, re.M) and f"\n  {alias} " not in text, text
        assert f"\nhivemind {alias}\n" in reference, alias


@pytest.mark.large
def test_every_topic_prints_within_80_columns():
    """Every topic prints its page or section, and the prose fits a terminal of 80 columns."""
    topics = list_topics()
    assert "upgrade" in topics and "ports" in topics, topics
    for topic in topics:
        text = read_help(topic)
        assert len(text) > 200 and not text.startswith("Usage:"), (topic, text)
        prose = [line for line in text.splitlines() if not line.startswith("    ")]
        assert max(map(len, prose)) <= 80, (topic, max(prose, key=len))
        assert "```" not in text and ".md)" not in text, f"{topic} contains unrendered Markdown"
    assert "9611" in read_help("ports") and "DHCP" not in read_help("ports")
    assert "hivemind vip --help" in read_help("vip")
    assert read_help("log", "append").startswith("Usage: hivemind log append")


def test_the_entry_pages_stay_short():
    for page, words_max in ("README.md", 899), ("docs/how-to/migrate-from-caddy-or-traefik.md", 1200):
        assert len((ROOT / page).read_text().split()) <= words_max, page


def test_every_page_is_a_topic():
    for page in (ROOT / "docs").glob("*/*.md"):
        title = page.read_text().split("\n")[0].strip("# ").replace("`", "")
        assert title in " ".join(read_help(page.relative_to(ROOT / "docs")).split()), page


def test_every_module_readme_is_a_topic():
    """The README of each module that was built is a topic."""
    for module in (BUILD / "modules").glob("*.so"):
        if any(ROOT.glob(f"modules/**/{module.stem}/README.md")):
            assert "Examples" in read_help(f"module-{module.stem}"), module
    assert read_help("module-auth", "configuration").startswith("Configuration\n")


def test_referenced_topics_and_pages_exist():
    topics = list_topics()
    for folder in "conf.examples", "core", "debian", "dns_processor", "modules", "ngx_hivemind", "systemd":
        for path in filter(pathlib.Path.is_file, (ROOT / folder).rglob("*")):
            text = path.read_text(errors="replace")
            for topic in re.findall(r"`hivemind help ([a-z-]+)`", text):
                assert topic in [*topics, "topics"], (path, topic)
            for page in re.findall(r"\bdocs/[\w/-]+\.md", text):
                assert (ROOT / page).exists(), (path, page)


def test_help_finds_sections_by_heading():
    assert read_help("sticky").startswith("Sticky sessions")
    assert read_help("dynamic", "ip").startswith("Dynamic IP addresses")
    matches = read_help("limitations")
    assert re.search(r"^  networking +Limitations$", matches, re.M), matches
    assert read_help("networking", "limitations").startswith("Limitations\n")
    missing = hivemind("help", "no-topic")
    assert missing.returncode == 2 and "no-topic" in missing.stderr, missing


def test_help_searches_the_message_policy_only_on_request():
    assert "message-policy" not in read_help("policy")
    assert read_help("message-policy", "senders").startswith("Senders\n")


def test_generated_references_are_help_topics():
    commands = read_help("cli")
    assert "Usage: hivemind dns key add" in commands and "--take-over" in commands
    assert "dns.zones[].dnssec" in read_help("configuration")
    assert "GET /services/{name}" in read_help("http-api")
    assert "hivemind_disk_sync_seconds | histogram" in read_help("metrics")


@pytest.mark.quick
@pytest.mark.needs("nginx_module")
def test_the_committed_references_are_current():
    assembler = runpy.run_path(ROOT / "docs/assemble_manual.py")
    if any(not (BUILD / "docs/help/modules" / f"{name}.md").exists() for name in find_modules()):
        pytest.skip("the build omits modules")
    stale = [name for name in assembler["REFERENCES"]
             if assembler["read_reference"](BUILD / "docs/help", name) != (ROOT / "docs" / name).read_text()]
    assert not stale, "run ./build.sh references"


class Shell:
    """An interactive shell on a terminal of its own."""

    def __init__(self, name, socket=""):
        command, setup = SHELLS[name]
        self.output = ""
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
        self.output = ""
        os.write(self.terminal, keys.encode())

        def has_come():
            while select.select([self.terminal], [], [], 0.01)[0]:
                self.output += os.read(self.terminal, 65536).decode(errors="replace")
            return all(word in self.output for word in wanted.split("|"))
        try:
            until(f"{wanted} after {keys!r}", has_come)
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.output!r}") from None
        os.write(self.terminal, b"\x15")  # forgets the line


def test_shell_completion_offers_commands_and_names():
    with Cluster() as cluster:
        port, dns = free_ports(2)
        node = cluster.add("one", port, "control, host, dns",
                           f"control: {{bootstrap: true}}\ndns: {{listen: ['127.0.0.1:{dns}'], "
                           "zones: [{name: completed.internal}]}\n")
        node.start()
        until("it is healthy", node.is_healthy)
        node.cli("announce", "shopfront", "8080")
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
