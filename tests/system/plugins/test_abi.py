"""Modules that were built for older versions of the interface still load and run, and the layout of the structs
that they know has not changed. The headers of each version are in tests/abi/NUMBER."""

import pathlib
import re
import subprocess
import tempfile

import pytest

from cluster import BUILD, ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until
from paths import ROOT

pytestmark = pytest.mark.plain

ABI = ROOT / "tests" / "abi"
NOW = [f"-I{ROOT}/core/include", f"-I{BUILD}/core/include"]
# What the node alone makes, or has a size of its own, may grow at its end.
GROWS = {"hm_module", "hm_module_event", "hm_module_instance", "hm_module_host", "hm_role_request",
         "hm_module_io", "hm_conf_node", "hm_cli_reply", "hm_dns_exchange", "hm_dns_filter",
         "hm_dns_filter_environment"}
GROWS |= {"hm_admin"}  # its last field is read only from modules of the current ABI


def list_kept_headers(directory):
    """ABI 16 has the header removed.h, which only turned names into compile errors."""
    return sorted(path for path in directory.glob("*.h") if path.name != "removed.h")


def numbers():
    return sorted((path for path in ABI.iterdir() if path.is_dir()), key=lambda path: int(path.name))


def members(text):
    """struct -> its fields, as a header has them."""
    text = re.sub(r"/\*.*?\*/", " ", text, flags=re.S)
    for name, body in re.findall(r"\bstruct (\w+) \{(.*?)\n\};", text, re.S):
        fields = []
        for field in body.split(";"):
            words = re.findall(r"\(\*(\w+)\)\(|(\w+)(?:\[[^\]]*\])?\s*(?=,|$)", field.strip())
            fields += [a or b for a, b in (words[:1] if "(*" in field else words) if a or b]
        yield name, fields


def layout(headers, flags):
    """Where each field of these headers is, by what the compiler makes of `flags`."""
    lines = [f"#include <hivemind/{header.name}>" for header in list_kept_headers(headers)]
    lines += ["#include <stdio.h>", "int main(void) {"]
    for header in list_kept_headers(headers):
        for name, fields in members(header.read_text()):
            for field in fields:
                lines.append(f'printf("{name}.{field} %zu %zu\\n", offsetof(struct {name}, {field}), '
                             f"sizeof(((struct {name} *)0)->{field}));")
            if name not in GROWS:
                lines.append(f'printf("{name} %zu\\n", sizeof(struct {name}));')
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["cc", "-D_GNU_SOURCE", *flags, "-x", "c", "-", "-o", f"{directory}/layout"], check=True, text=True,
                       input="\n".join([*lines, "}"]))
        return subprocess.run([f"{directory}/layout"], stdout=subprocess.PIPE, text=True,
                              check=True).stdout.splitlines()


def frozen(number):
    return [f"-I{number}", f"-I{BUILD}/core/include"]  # status.h only grows


def test_struct_layouts_are_unchanged():
    for number in numbers():
        before = layout(number / "hivemind", frozen(number))
        assert len(before) > 150, before
        assert before == layout(number / "hivemind", NOW), number
    # A field in between would be seen.
    with tempfile.TemporaryDirectory() as directory:
        (pathlib.Path(directory) / "hivemind").mkdir()
        for header in (ROOT / "core" / "include" / "hivemind").glob("*.h"):
            text = header.read_text().replace("struct hm_reply {", "struct hm_reply {\n    int other;")
            (pathlib.Path(directory) / "hivemind" / header.name).write_text(text)
        assert before != layout(number / "hivemind", frozen(directory))


def test_public_functions_stay_exported():
    exported = subprocess.run(["nm", "-D", "--defined-only", HIVEMIND], stdout=subprocess.PIPE, text=True,
                              check=True).stdout
    exported = {line.split()[-1] for line in exported.splitlines()}
    for number in numbers():
        every = set()
        for header in list_kept_headers(number / "hivemind"):
            text = re.sub(r'/\*.*?\*/|^#.*?$|^extern "C" \{|^(?:HM_MUST_USE )?static inline.*?^\}|^typedef.*?;', " ",
                          header.read_text().replace("\\\n", ""), flags=re.S | re.M)
            text = re.sub(r"\{[^{}]*(\{[^{}]*\}[^{}]*)*\}", " ", text)
            called = set(re.findall(r"\b(hm_\w+)\((?!\*)", text))
            assert called <= exported, (header, called - exported)
            every |= called
        assert {"hm_module_request", "hm_cli_request", "hm_conf_text", "hm_buf_printf"} <= every, every


def test_old_names_compile():
    """Source code that uses the functions and macros of an older version compiles without warnings."""
    for number in numbers():
        headers = list_kept_headers(number / "hivemind")
        text = re.sub(r"/\*.*?\*/", " ", "".join(header.read_text() for header in headers), flags=re.S)
        macros = set(re.findall(r"^#define (HM_\w+)", text, re.M)) - set(re.findall(r"^#undef (\w+)", text, re.M))
        functions = set(re.findall(r"^(?!typedef)\w[\w *]*[ *]((?:hm|hivemind)_\w+)\(", text, re.M))
        assert "HM_ROLE_DNS" in macros and {"hm_bytes_has_prefix", "hivemind_report_disconnect"} <= functions
        lines = [f"#include <hivemind/{header.name}>" for header in headers]
        lines += [f"#ifndef {name}\n#error {name} is missing\n#endif" for name in macros]
        lines += ["void use_functions(void) {", *(f"(void){name};" for name in functions), "}"]
        subprocess.run(["cc", "-D_GNU_SOURCE", "-Wall", "-Wextra", "-Werror", *NOW, "-fsyntax-only", "-x", "c", "-"],
                       input="\n".join(lines), text=True, check=True)


def test_a_module_of_abi_15_is_refused():
    source = '#include <hivemind/module.h>\nconst struct hm_module hm_module = {.abi = 15 << 16 | sizeof hm_module, .name = "old"};'
    with Cluster() as cluster:
        subprocess.run(["cc", "-shared", "-fPIC", *NOW, "-x", "c", "-", "-o", cluster.dir / "old.so"], input=source, text=True, check=True)
        node = cluster.add("a", free_ports(1)[0], "old")
        done = hivemind("check-config", node.file, env={"HIVEMIND_MODULES": str(cluster.dir)})
        assert done.returncode != 0 and "module old has ABI 15, but this version of Hivemind supports 16 to" in done.stderr, done


def test_an_old_module_runs():
    for number in numbers():
        with Cluster() as cluster:
            modules = cluster.dir / "modules"
            modules.mkdir()
            subprocess.run(["cc", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", *frozen(number),
                            ABI / "role_old.c", "-o", modules / "old.so"], check=True)
            node = cluster.add("a", free_ports(1)[0], "control, old",
                               f"control: {{bootstrap: true}}\nmodules: [{modules}]\nold: {{word: aha}}\n")
            node.start()
            until("it is healthy", node.is_healthy)
            assert node.cli("emit", "deploy").returncode == 0
            until("its module has heard of all", lambda node=node: node.facts().get("old") ==
                  "node=a members=1 events=1 posted=1 answer=OK aha")
            environment = {**ENVIRONMENT, "HIVEMIND_MODULES": str(modules)}
            for options, expected in (([], "again\n"), (["--format", "json"], '{\n  "said": "again"\n}\n')):
                done = subprocess.run([HIVEMIND, "old", "echo", "again", "--socket", node.socket, *options],
                                      stdout=subprocess.PIPE, text=True, check=True, env=environment)
                assert done.stdout == expected, done.stdout
