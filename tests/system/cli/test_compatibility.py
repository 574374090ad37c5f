"""Every configuration key, nginx directive, command, option, API path and metric of the previous release still exists,
unless a major release has removed it (docs/reference/compatibility.md). The lists come from the programs of both releases, and
from their generated references."""

import json
import os
import re
import subprocess

import pytest

import previous_release
from cluster import BUILD
from paths import ROOT

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.needs("nginx_module")]

# The names of the previous release that this major release has removed. CHANGELOG.md lists them under "Breaking changes".
REMOVED = set()


def run_program(build, name, *arguments):
    environment = {**os.environ, "HIVEMIND_MODULES": str(build / "modules")}
    return subprocess.run([build / "bin" / name, *arguments], env=environment, capture_output=True, text=True, check=True).stdout


def read_reference(build, name):
    return (build / "docs/help/reference" / name).read_text(encoding="utf-8")


def split_sections(text):
    """Returns pairs of a heading and its text."""
    parts = re.split(r"^##+ (.*)\n", text, flags=re.M)
    return zip(parts[1::2], parts[2::2])


def walk_schema(schema, path):
    if not isinstance(schema, dict):
        return
    if "type" in schema:
        types = schema["type"] if isinstance(schema["type"], list) else [schema["type"]]
        yield from (f"{path}: {name}" for name in types)
    yield from (f"{path} = {value}" for value in schema.get("enum", ()))
    for key, child in schema.get("properties", {}).items():
        yield f"{path}.{key}"
        yield from walk_schema(child, f"{path}.{key}")
    yield from walk_schema(schema.get("items"), f"{path}[]")
    yield from walk_schema(schema.get("additionalProperties"), f"{path}.*")
    for combination in "allOf", "anyOf", "oneOf":
        for alternative in schema.get(combination, ()):
            yield from walk_schema(alternative, path)


def list_configuration_keys(build):
    return walk_schema(json.loads(run_program(build, "hivemind", "schema")), "")


def list_nginx_names(build):
    """nginx cannot list a module's directives and variables, so they are read from the tables in the source code."""
    tree = ROOT if build == BUILD else build.parent
    for source in (tree / "ngx_hivemind").rglob("*.c"):
        text = source.read_text(encoding="utf-8")
        yield from re.findall(r'ngx_string\("(hivemind\w*)"\)', text)
        yield from re.findall(r'\{"(\w+)",[^{}]* set_\w+\}', text)  # the directives in the block `hivemind`


def list_commands(build):
    """An option ends with "=" if it requires a value, and with "[=" if the value is optional. The options come from the
    program, because the reference does not repeat them for an alias."""
    headings = [heading for heading, _ in split_sections(read_reference(build, "cli.md"))]
    for command in *headings, "hivemind-lite":
        if command.startswith("hivemind"):
            yield command
            text = run_program(build, *command.split(), "--help")
            for spellings in re.findall(r"^ {2,6}(-\S+(?:(?<=,) -\S+)*)", text, re.M):
                yield from (f"{command} {option}" for option in re.findall(r"(?<!\S)--?[\w?-]+(?:\[?=)?", spellings))


def list_api_paths(build):
    for heading, text in split_sections(read_reference(build, "http-api.md")):
        if route := re.fullmatch(r"`([A-Z]+ /.*)`", heading):
            yield route[1]
            yield from (f"{route[1]} {parameter}" for parameter in re.findall(r"^\| `(\S+)` \|", text, re.M))


def list_consul_paths(build):
    """The Consul-compatible API has no generated reference, so its paths are read from the strings of the module."""
    return (path.decode() for path in re.findall(rb"(/v1/[\w/{}.-]*[\w}])\0", (build / "modules/consul.so").read_bytes()))


def list_metrics(build):
    for name, kind, labels in re.findall(r"^\| `(hivemind_\w+)` \| (\w+) \|([^|]*)\|", read_reference(build, "metrics.md"), re.M):
        yield " ".join([name, kind, *sorted(re.findall(r"\w+", labels))])


# The examples fail the test if a function no longer understands its input.
@pytest.mark.parametrize("list_names, examples", [
    (list_configuration_keys, {".key_file: string", ".dns.zones[].name", ".services[].check.command"}),
    (list_nginx_names, {"hivemind", "key_file", "hivemind_implicit_default", "hivemind_acme_response"}),
    (list_commands, {"hivemind announce -H", "hivemind announce --sticky[=", "hivemind deregister --address=", "hivemind dns key add",
                     "hivemind-lite --join="}),
    (list_api_paths, {"POST /services ttl", "GET /openapi.json"}),
    (list_consul_paths, {"/v1/agent/service/register", "/v1/catalog/services"}),
    (list_metrics, {"hivemind_members gauge state"}),
])
def test_no_name_was_removed(list_names, examples):
    previous = set(list_names(previous_release.build()))
    print(f"release {previous_release.VERSION} has {len(previous)} entries")
    assert examples <= previous
    assert previous - set(list_names(BUILD)) == previous & REMOVED
