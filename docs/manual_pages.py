#!/usr/bin/env python3
"""manual_pages.py HIVEMIND DIRECTORY SECTION: writes the manual pages of a section (1, 5), from what the program says."""

import os
import pathlib
import re
import subprocess
import sys

PLACES = {
    "ENVIRONMENT": {
        "HIVEMIND_SOCKET": "Control socket of the node to connect to, if several nodes run on this machine.",
        "HIVEMIND_MODULES": "Colon-separated module directories, searched before the default directories."},
    "FILES": {
        "/etc/hivemind/hivemind.yaml": "Configuration of this machine's node.",
        "/etc/hivemind/cluster.key": "Cluster key, shared by all nodes.",
        "/var/lib/hivemind/NAME": "Data directory of the node NAME.",
        "/run/hivemind/NAME.sock": "Control socket of the node NAME, accessible to root and the group hivemind."}}
EXIT_STATUS = {
    "0": "Success.",
    "1": "The command failed or found a problem, which it prints.",
    "2": "Invalid command line or configuration.",
    "3": "The requested object was not found.",
    "4": "No node responded.",
    "5": "Degraded: the control plane has no quorum."}
ABOUT_SETTINGS = """\
A node is configured with a YAML file. `hivemind init` and `hivemind join` write `/etc/hivemind/hivemind.yaml`; \
`hivemind run -c FILE` uses a different file. The files `conf.d/*.yaml` in the same directory are also part of the configuration.
`hivemind check-config FILE` lists all errors. A reload (`hivemind reload`, or `systemctl reload hivemind`) reads the files again and applies \
the changes that do not require a restart. The reload fails if other changes remain. If a file is invalid, nothing is changed."""
EXAMPLE = """\
key_file: /etc/hivemind/cluster.key
roles: [control, dns, host]
control: {bootstrap: true, root_key: /etc/hivemind/root.key}
dns: {zones: [{name: home.arpa}]}
services:
  - name: films
    port: 8096
    vhosts: [films.home.arpa]
    check: {http: /health}"""


# ---- roff ----

def literal(text):
    """Text of which each letter counts, as in a command."""
    for letter, escape in ("\\", r"\e"), ("-", r"\-"), ("'", r"\(aq"), ('"', r"\(dq"), ("^", r"\(ha"), ("~", r"\(ti"):
        text = text.replace(letter, escape)
    return text


def prose(text):
    """Sentences, each on a line of its own, so that `man` sets the right space behind it; a line is a paragraph."""
    def plain(part):
        part = re.sub(r"(?<=\w)-", "\0", part)  # a hyphen as in "end-to-end", but not as in "--format json"
        return re.sub(r"(?<=[.:;]) ", "\n", literal(part)).replace("\0", "-")
    paragraphs = []
    for line in text.strip().split("\n"):
        parts = line.split("`")
        line = "".join(rf"\fB{literal(part)}\fR" if i % 2 else plain(part) for i, part in enumerate(parts))
        paragraphs.append(re.sub(r"^\.", r"\&.", line, flags=re.MULTILINE))
    return "\n.PP\n".join(paragraphs) + "\n"


def sentence(text):
    text = text if text.endswith(".") else text + "."
    return prose(text[0].upper() + text[1:] if re.match("[a-z]{2}", text) else text)


def heading(macro, text):
    return f'.{macro} "{literal(text)}"\n'


def entries(rows, write=prose):
    return "".join(f".TP\n\\fB{literal(name)}\\fR\n{write(text)}" for name, text in rows.items())


def begin(page, section, version, purpose):
    return (f'.TH "{literal(page.upper())}" {section} "" "{version}" "Hivemind"\n'  # no date: the same source gives the same page
            f".nh\n.ad l\n.SH NAME\n{literal(page)} \\- {purpose}\n")


# ---- commands ----

def run_hivemind(*words):
    environment = dict(os.environ, ARGP_HELP_FMT="rmargin=9999,opt-doc-col=60,long-opt-col=6")
    return subprocess.run([PROGRAM, *words], env=environment, check=True, capture_output=True, text=True).stdout


def list_commands(*group):
    """The use of each command, such as "append NAME [DATA|-]", and what it does."""
    return dict(re.findall(r"^  (\S.*?)  +(.+)$", run_hivemind(*group, "--help"), re.MULTILINE))


def write_options(lines, common):
    page = ""
    for line in lines:
        letter, name, optional, value, about = re.match(r"  (?:-(\S),| {3}) --([\w-]+)(?:\[=(\S+)\]|=(.+?))?  +(.+)", line).groups()
        if name not in ("help", "usage", "version") and common == (name in ("socket", "format", "timeout")):
            short = rf"\fB\-{letter}\fR, " if letter else ""
            page += rf".TP\n{short}\fB\-\-{literal(name)}\fR".replace(r"\n", "\n")
            page += (rf"=\fI{literal(value)}\fR" if value else rf"[=\fI{literal(optional)}\fR]" if optional else "") + "\n" + sentence(about)
    return page


def write_command(group, use):
    name = re.match(r"[a-z][a-z-]*( [a-z][a-z-]*)*", use).group().split()
    lines = [line for line in run_hivemind(*group, *name, "--help").splitlines()[1:] if line and not line.startswith("Mandatory or")]
    options = [line for line in lines if line.startswith("  ")]
    about, *more = [line for line in lines if line not in options]
    page = heading("SS", " ".join([*group, use])) + sentence(about) + write_options(options, False)
    return page + (".PP\n" + prose("\n".join(more)) if more else "")


def write_commands(group, purpose):
    name = "-".join(["hivemind", *group])
    lists = list_commands(*group)
    groups = [use.split()[0] for use in lists if use.endswith(" COMMAND")]
    about = run_hivemind(*group, "--help").split("\n")[1]
    page = begin(name, 1, VERSION, purpose) + heading("SH", "SYNOPSIS")
    page += rf"\fB{' '.join(['hivemind', *group])} \fICOMMAND\fR [\fIOPTION\fR...]" + "\n"
    page += heading("SH", "DESCRIPTION") + prose(about) + heading("SH", "COMMANDS")
    aliases = []
    for use, what in lists.items():
        if use.endswith(" COMMAND"):
            page += heading("SS", use) + sentence(what) + f".PP\nSee\n.BR hivemind\\-{use.split()[0]} (1).\n"
            write_commands([use.split()[0]], what)
        else:
            page += write_command(group, use)
        for alias in re.findall(r"\(alias: (\S+)\)", what):
            aliases.append(alias)
            page += heading("SS", alias) + prose(f"An alias of `{use.split()[0]}`.")
    page += heading("SH", "OPTIONS FOR COMMANDS THAT CONNECT TO A NODE") + write_options(
        re.findall(r"^  .*", run_hivemind("status", "--help"), re.MULTILINE), True)
    page += heading("SH", "EXIT STATUS") + entries(EXIT_STATUS)
    if not group:
        topics = dict(line.split("\t") for line in run_hivemind("complete", "hivemind help ").splitlines())
        page += heading("SH", "TOPICS") + prose("`hivemind help TOPIC` prints a section of the manual:")
        page += entries({topic: about for topic, about in topics.items() if topic not in [*lists, *aliases]}, sentence)
        for title, places in PLACES.items():
            page += heading("SH", title) + entries(places)
    page += heading("SH", "SEE ALSO") + "".join(f".BR hivemind\\-{one} (1),\n" for one in [*groups, *([] if group else ["lite"])])
    page += (".BR hivemind (1),\n" if group else "") + ".BR hivemind.yaml (5)\n"
    (DIRECTORY / f"{name}.1").write_text(page)


# ---- settings ----

def write_settings():
    """From the manual in Markdown, which has a section and a table for each map."""
    page = begin("hivemind.yaml", 5, VERSION, "configuration of a Hivemind node")
    page += heading("SH", "DESCRIPTION") + prose(ABOUT_SETTINGS) + heading("SH", "EXAMPLE")
    page += f".nf\n{literal(EXAMPLE)}\n.fi\n" + heading("SH", "KEYS")
    for line in run_hivemind("schema", "--manual").splitlines()[1:]:
        row = re.fullmatch(r"\| `(.*?)` \| (.*?) \| (.*?) \| (yes|restart) \| (.*) \|", line)
        if row:
            key, value, default, live, about = row.groups()
            default = default if "required" in default else f"Default: {default}"
            page += (rf".TP" "\n" rf"\fB{literal(key)}\fR ({literal(value)})" "\n" + sentence(about) + ".br\n" +
                     sentence(f"{default}. Changes take effect after a {'reload' if live == 'yes' else 'restart'}"))
        elif line.startswith("#"):
            page += heading("SS", line.strip("#` "))
        elif line and not line.startswith("|"):
            page += prose(line)
    (DIRECTORY / "hivemind.yaml.5").write_text(page + heading("SH", "SEE ALSO") + ".BR hivemind (1)\n")


PROGRAM, DIRECTORY, SECTION = sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3]
VERSION = run_hivemind("--version").strip()
DIRECTORY.mkdir(exist_ok=True)
if SECTION == "1":
    write_commands([], "self-hosted service discovery for nginx and DNS")
else:
    write_settings()
