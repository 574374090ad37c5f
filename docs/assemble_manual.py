#!/usr/bin/env python3
"""Usage: assemble_manual.py OUTPUT DEPFILE [HIVEMIND]

Assembles the manual for `hivemind help` and MkDocs in the directory OUTPUT. The pages and images below docs/ are
copied with their folder structure. In the pages listed in GENERATORS, the line MARKER is replaced with text from the
program HIVEMIND or from its source code. Without HIVEMIND, all pages are copied unchanged.

DEPFILE tells ninja to run the script again when a page is changed, added or removed.
"""

import os
import pathlib
import re
import shutil
import subprocess
import sys

DOCS = pathlib.Path(__file__).resolve().parent
SUFFIXES = (".md", ".png", ".svg", ".css")
MARKER = "<!-- The build inserts the generated reference here. -->\n"
PRODUCT_FOLDERS = ("core", "dns_processor", "modules", "ngx_hivemind")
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
    for usage in re.findall(r"^  ([a-z]\S*(?: \S+)*)  +\S", run(program, *group, "--help"), re.MULTILINE):
        command = (*group, *re.match(r"[a-z][a-z-]*( [a-z][a-z-]*)*", usage)[0].split())
        heading = "###" if group else "##"
        sections += f"{heading} hivemind {' '.join(command)}\n\n```text\n{run(program, *command, '--help').rstrip()}\n```\n\n"
        if usage.endswith(" COMMAND"):
            sections += describe_commands(program, command)
    return sections


def generate_cli(page, program):
    return page.replace(MARKER, describe_commands(program))


def generate_configuration(page, program):
    keys = run(program, "schema", "--manual").split("\n", 1)[1]
    return page.replace(MARKER, "## Top-level keys\n" + promote_headings(keys))


def generate_http_api(page, program):
    return page.replace(MARKER, promote_headings(run(program, "http", "document")))


def generate_metrics(page, _program):
    """Adds the type and the description to each row "| `metric` | labels |" of the page.

    They are read from the source code, because a node reports only the metrics of the roles that it is running.
    """
    metrics = {}
    for folder in PRODUCT_FOLDERS:
        for source in (DOCS.parent / folder).rglob("*.c"):
            for name, literals, kind in METRIC_DEFINITION.findall(source.read_text(encoding="utf-8")):
                description = "".join(re.findall(r'"((?:[^"\\]|\\.)*)"', literals)).replace('\\"', '"')
                metrics[name] = (kind.lower() or "gauge", description)

    def complete_row(row):
        name, labels = row.groups()
        if name not in metrics:
            sys.exit(f"docs/reference/metrics.md lists {name}, but no source file defines that metric")
        kind, description = metrics[name]
        return f"| `{name}` | {kind} | {labels.strip()} | {description} |"

    page = re.sub(r"^\| `(hivemind_\w+)` \|([^|\n]*)\|$", complete_row, page.replace(MARKER + "\n", ""), flags=re.MULTILINE)
    return page.replace("| Metric | Labels |\n|---|---|", "| Metric | Type | Labels | Description |\n|---|---|---|---|")


GENERATORS = {
    "reference/cli.md": generate_cli,
    "reference/configuration.md": generate_configuration,
    "reference/http-api.md": generate_http_api,
    "reference/metrics.md": generate_metrics,
}


def copy_pages(output):
    """Returns the files and folders that the copy depends on."""
    pages = sorted(path for path in DOCS.rglob("*") if path.suffix in SUFFIXES)
    for page in pages:
        copy = output / page.relative_to(DOCS)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(page, copy)
    return pages + sorted({page.parent for page in pages})


def main():
    output, depfile = map(pathlib.Path, sys.argv[1:3])
    shutil.rmtree(output, ignore_errors=True)
    inputs = copy_pages(output)
    if len(sys.argv) > 3:
        for name, generate in GENERATORS.items():
            page = output / name
            page.write_text(generate(page.read_text(encoding="utf-8"), sys.argv[3]), encoding="utf-8")
    depfile.write_text(f"{output}: " + " ".join(str(path).replace(" ", "\\ ") for path in inputs) + "\n")


if __name__ == "__main__":
    main()
