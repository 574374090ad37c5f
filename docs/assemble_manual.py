#!/usr/bin/env python3
"""Usage: assemble_manual.py OUTPUT DEPFILE MODULES [HIVEMIND]
       assemble_manual.py --update OUTPUT

Assembles the manual for `hivemind help` and MkDocs in the directory OUTPUT. The pages and images below docs/ are
copied with their folder structure, and CHANGELOG.md becomes changelog.md.
MODULES is a comma-separated list of folders below modules/. The README.md of the
folder KIND/NAME becomes the page modules/NAME.md; a link to any other module becomes plain text.

In the pages listed in REFERENCES, the text after the line MARKER is generated from the program HIVEMIND or from its
source code, so that it describes the modules of this build. Without HIVEMIND, only the metrics and the refusals are generated. The pages
below docs/ also contain this text, for readers of the repository. `--update` copies the text there from OUTPUT.

DEPFILE tells ninja to run the script again when a page is changed, added or removed.
"""

import os
import pathlib
import re
import shutil
import subprocess
import sys

DOCS = pathlib.Path(__file__).resolve().parent
ROOT = DOCS.parent
SUFFIXES = (".md", ".png", ".svg", ".css")
MARKER = "<!-- The rest of this page is generated. To update it, run `./build.sh references`. -->\n"
METRICS = "reference/metrics.md"
AVAILABILITY = "explanation/availability.md"
REFUSALS = ROOT / "core/service/refusals.def"
# The text of each word in that file, by column.
REFUSAL_COLUMNS = {
    "Change": {"INSTANCE_CHANGE": "`drain SERVICE`, `withdraw`, a replacing `announce`", "REPLACEMENT": "A replacing `announce`",
               "SPLIT": "`split`", "SITE_CHANGE": "`site` commands", "HOST_STOP": "The autoscaler stops a host"},
    "Loss": {"DOWN": "`down`", "LAST_RESORT": "`last_resort`", "STOPPED": "`stopped`", "EMPTIED": "`emptied`"},
    "Cause": {"ANY": "Any", "SPLIT": "`split_excludes` or `site_unlisted`", "OTHER": "Neither `split_excludes` nor `site_unlisted`"},
    "Target": {"ALL": "A service, site or route", "NAMED": "A site or route", "DECLARED": "A declared site or route"},
    "Without a quorum": {"PASSES": "Passes", "REFUSED": "Refused", "UNCOMMITTED": "Cannot be committed"},
}
DNS_PLUGIN_READMES = sorted(ROOT.glob("modules/dns/*/README.md"))
PRODUCT_FOLDERS = ("core", "dns_processor", "modules", "ngx_hivemind")
LINK = re.compile(r"\[([^][]*)\]\((?!\w+:)([^)#\s]+)(#[^)\s]*)?\)")  # to a file: text, path, anchor
METRIC_TABLE = re.compile(r"^\| Metric \| Labels \|\n(?:\|.*\n)+", re.MULTILINE)
# A metric in C: {"hivemind_name", "help" "more help", HM_METRIC_TYPE. The node's table of gauges omits the type.
METRIC_DEFINITION = re.compile(r'\{\s*"(hivemind_\w+)",\s*((?:"(?:[^"\\]|\\.)*"\s*)+),\s*(?:HM_METRIC_(\w+))?')


def run(program, *arguments):
    environment = dict(os.environ, LC_ALL="C")
    environment.pop("ARGP_HELP_FMT", None)
    return subprocess.run([program, *arguments], env=environment, check=True, stdout=subprocess.PIPE, text=True).stdout


def promote_headings(text):
    """The program prints sections at level 3. They are the top sections of a reference page."""
    return re.sub(r"^#(##+ )", r"\1", text, flags=re.MULTILINE)


def describe_commands(program, group=()):
    """Returns a section with the --help output for each command of `group`, and for the commands below those."""
    sections = ""
    for usage, about in re.findall(r"^  ([a-z]\S*(?: \S+)*)  +(\S.*)", run(program, *group, "--help"), re.MULTILINE):
        name = re.match(r"[a-z][a-z-]*( [a-z][a-z-]*)*", usage)[0]
        command = (*group, *name.split())
        heading = "###" if group else "##"
        sections += f"{heading} hivemind {' '.join(command)}\n\n```text\n{run(program, *command, '--help').rstrip()}\n```\n\n"
        if usage.endswith(" COMMAND"):
            sections += describe_commands(program, command)
        for alias in re.findall(r"\(alias: (\S+)\)", about):
            sections += f"{heading} hivemind {' '.join((*group, alias))}\n\nAn alias of `hivemind {' '.join(command)}`.\n\n"
    return sections


def describe_configuration(program):
    return "## Top-level keys\n" + promote_headings(run(program, "schema", "--manual").split("\n", 1)[1])


def describe_http_api(program):
    return promote_headings(run(program, "http", "document"))


GENERATORS = {
    "reference/cli.md": describe_commands,
    "reference/configuration.md": describe_configuration,
    "reference/http-api.md": describe_http_api,
}
REFERENCES = [*GENERATORS, METRICS, AVAILABILITY]


def replace_generated_text(page, text):
    return f"{page.partition(MARKER)[0]}{MARKER}\n{text.strip()}\n"


def read_metrics():
    """Returns {name: (type, description)} from the source code, because a node reports only the metrics of its roles."""
    metrics = {}
    for folder in PRODUCT_FOLDERS:
        for source in (ROOT / folder).rglob("*.c"):
            if "tests" in source.relative_to(ROOT).parts:
                continue
            for name, literals, kind in METRIC_DEFINITION.findall(source.read_text(encoding="utf-8")):
                description = "".join(re.findall(r'"((?:[^"\\]|\\.)*)"', literals)).replace('\\"', '"')
                metrics[name] = (kind.lower() or "gauge", description)
    return metrics


def complete_metrics(page, metrics):
    """Sets the type and the description in each row of a metric. A new row has the form "| `metric` | labels |"."""

    def complete_row(row):
        name, labels = row.groups()
        if name not in metrics:
            sys.exit(f"the manual lists {name}, but no source file defines that metric")
        kind, description = metrics[name]
        return f"| `{name}` | {kind} | {labels.strip()} | {description} |"

    page = re.sub(r"^\| `(hivemind_\w+)` \|(?: (?:counter|gauge|histogram) \|)?([^|\n]*)\|.*$", complete_row, page, flags=re.MULTILINE)
    return page.replace("| Metric | Labels |\n|---|---|", "| Metric | Type | Labels | Description |\n|---|---|---|---|")


def read_dns_plugin_metrics():
    """Returns the rows of the metrics tables of the DNS plugins, without the two lines of each table's header."""
    tables = [table for readme in DNS_PLUGIN_READMES for table in METRIC_TABLE.findall(readme.read_text(encoding="utf-8"))]
    return "".join(table.split("\n", 2)[2] for table in tables)


def write_metrics(output, modules):
    """Completes the metrics tables, and appends the tables of the modules to the metrics reference."""
    metrics = read_metrics()
    reference = output / METRICS
    text = f"## Metrics of the DNS plugins\n\n| Metric | Labels |\n|---|---|\n{read_dns_plugin_metrics()}"
    for name in modules:
        path = output / f"modules/{name}.md"
        page = path.read_text(encoding="utf-8")
        if tables := METRIC_TABLE.findall(page):
            text += f"\n## Metrics of the {name} module\n\nSee also the [{name} module](../modules/{name}.md#metrics).\n\n"
            text += "\n".join(tables)
            path.write_text(complete_metrics(page, metrics), encoding="utf-8")
    text = replace_generated_text(reference.read_text(encoding="utf-8"), text)
    reference.write_text(complete_metrics(text, metrics), encoding="utf-8")


def write_refusals(output):
    """Appends the table of refusals to the page about availability."""
    rows = [list(REFUSAL_COLUMNS), ["---"] * len(REFUSAL_COLUMNS)]
    for words in re.findall(r"^HM_REFUSAL\((.*)\)$", REFUSALS.read_text(encoding="utf-8"), re.MULTILINE):
        rows.append([texts[word] for texts, word in zip(REFUSAL_COLUMNS.values(), words.split(", "))])
    table = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    page = output / AVAILABILITY
    page.write_text(replace_generated_text(page.read_text(encoding="utf-8"), table), encoding="utf-8")


def rewrite_links(page, copies):
    """Returns the text of a page with links that lead to the copies of their targets."""

    def rewrite(link):
        target = pathlib.Path(os.path.normpath(page.parent / link[2]))
        if target in copies:
            return f"[{link[1]}]({os.path.relpath(copies[target], copies[page].parent)}{link[3] or ''})"
        return link[1] if target.name == "README.md" and ROOT / "modules" in target.parents else link[0]

    return LINK.sub(rewrite, page.read_text(encoding="utf-8"))


def copy_pages(output, modules):
    """Returns the files and folders that the copy depends on."""
    pages = sorted(path for path in DOCS.rglob("*") if path.suffix in SUFFIXES)
    copies = {page: output / page.relative_to(DOCS) for page in pages}
    copies[ROOT / "CHANGELOG.md"] = output / "changelog.md"
    copies |= {folder / "README.md": output / f"modules/{name}.md" for name, folder in modules.items()}
    for page, copy in copies.items():
        copy.parent.mkdir(parents=True, exist_ok=True)
        if page.suffix == ".md":
            copy.write_text(rewrite_links(page, copies), encoding="utf-8")
        else:
            shutil.copyfile(page, copy)
    return [*copies, *sorted({page.parent for page in pages})]


def write_topic_index(output, modules):
    """Writes the rows of topics.txt and a row for each module, separated by tabs, for core/plugin_host/command_line/help_topics.c."""
    lines = (DOCS / "topics.txt").read_text(encoding="utf-8").splitlines()
    rows = [line.split(" | ") for line in lines if line and not line.startswith("#")]
    absent = [row for row in rows if row[1].startswith("modules/") and pathlib.Path(row[1]).stem not in modules]
    rows = [row for row in rows if row not in absent]
    rows += [[f"module-{name}", f"modules/{name}.md", f"the {name} module"] for name in modules]
    (output / "topics.tsv").write_text("".join("\t".join(row) + "\n" for row in rows), encoding="utf-8")


def find_readme(module):
    """Returns the source of the page modules/MODULE.md. A module takes precedence over a DNS plugin with the same name."""
    return min(ROOT.glob(f"modules/*/{module}/README.md"), key=lambda readme: readme in DNS_PLUGIN_READMES)


def read_reference(output, name):
    """Returns a reference page of the assembled manual, with links that are valid below docs/."""
    return re.sub(r"\(\.\./modules/(\w+)\.md", lambda link: f"(../../{find_readme(link[1]).relative_to(ROOT)}",
                  (output / name).read_text(encoding="utf-8"))


def main():
    if sys.argv[1] == "--update":
        for name in REFERENCES:
            (DOCS / name).write_text(read_reference(pathlib.Path(sys.argv[2]), name), encoding="utf-8")
        return
    output, depfile = map(pathlib.Path, sys.argv[1:3])
    folders = [ROOT / "modules" / name for name in sorted(sys.argv[3].split(","), key=os.path.basename)]
    modules = {folder.name: folder for folder in folders if (folder / "README.md").exists()}
    shutil.rmtree(output, ignore_errors=True)
    inputs = [*copy_pages(output, modules), *folders, *DNS_PLUGIN_READMES, DOCS / "topics.txt", REFUSALS]
    write_topic_index(output, modules)
    write_metrics(output, modules)
    write_refusals(output)
    if len(sys.argv) > 4:
        for name, generate in GENERATORS.items():
            page = output / name
            page.write_text(replace_generated_text(page.read_text(encoding="utf-8"), generate(sys.argv[4])), encoding="utf-8")
    depfile.write_text(f"{output}: " + " ".join(str(path).replace(" ", "\\ ") for path in inputs) + "\n")


if __name__ == "__main__":
    main()
