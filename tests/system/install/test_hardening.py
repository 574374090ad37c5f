"""The exploit mitigations and the debug symbols of the shipped files."""

import re
import subprocess

import pytest

from paths import BUILD, INCLUDE_FLAGS
from producers import read_producers

pytestmark = pytest.mark.plain

# A small module may have no function that needs a stack protector or a fortified call, so these files represent the rest.
LARGE_FILES = {"hivemind", "hivemind-lite", "hivemind-static", "dns.so", "store.so", "ngx_hivemind.so"}
# A machine without GCC 16 has no such library, or an older version. dpkg-shlibdeps checks the symbols of libgcc_s.
COMPILER_LIBRARIES = {"libatomic", "libgomp", "libquadmath", "libssp", "libstdc++"}


def output(*command):
    return subprocess.check_output(command, text=True, stderr=subprocess.DEVNULL)


def check_file(path, debug_file):
    headers = output("readelf", "--wide", "--file-header", "--segments", "--dynamic", path)
    assert re.search(r"Type: +DYN", headers), f"{path} is not position-independent"
    assert "GNU_RELRO" in headers and "BIND_NOW" in headers, f"{path} lacks full RELRO"
    assert re.search(r"GNU_STACK.* RW ", headers), f"{path} has an executable stack"
    assert "RPATH" not in headers and "RUNPATH" not in headers, f"{path} has a run path"
    assert set(re.findall(r"NEEDED.*\[(\S+?)\.so", headers)).isdisjoint(COMPILER_LIBRARIES), f"{path} needs a library of the compiler"
    for producer in read_producers(debug_file):
        assert "-fstack-protector-strong" in producer and "-fstack-clash-protection" in producer, f"{path}: {producer}"
    assert ".debug_line" in output("readelf", "--sections", debug_file), f"{path} has no line numbers"
    if path.name in LARGE_FILES:
        symbols = output("nm", debug_file)
        assert "__stack_chk_fail" in symbols and "snprintf_chk" in symbols, path


def test_packaged_binaries_are_hardened(tmp_path):
    if not (BUILD / "deb").is_dir():
        pytest.skip("no packages; `./build.sh deb` makes them")
    for package in (BUILD / "deb").rglob("*.deb"):
        output("dpkg-deb", "--extract", package, tmp_path)
    files = [path for path in tmp_path.rglob("*") if path.is_file() and path.suffix != ".debug" and path.read_bytes().startswith(b"\x7fELF")]
    assert {"hivemind", "hivemind-lite", "dns.so", "libhivemind.so.2"} <= {path.name for path in files}
    for path in files:
        build_id = re.search(r"Build ID: (\w+)", output("readelf", "--notes", path))[1]
        check_file(path, tmp_path / f"usr/lib/debug/.build-id/{build_id[:2]}/{build_id[2:]}.debug")


def test_the_package_has_the_monitoring_files_that_the_manual_names():
    if not (BUILD / "deb").is_dir():
        pytest.skip("no packages; `./build.sh deb` makes them")
    (package,) = (BUILD / "deb").glob("hivemind_*.deb")
    paths = {f"./usr/share/doc/hivemind/monitoring/{name}" for name in ("alerts.yml", "grafana.json")}
    assert paths <= set(output("dpkg-deb", "--contents", package).split())


@pytest.mark.needs("static_program")
@pytest.mark.no_coverage
def test_the_static_program_is_hardened():
    program = BUILD / "modules/program/static/hivemind-static"
    check_file(program, program)


def test_modules_resolve_at_load_time():
    """With full RELRO, a module does not load if it refers to a missing function, even if nothing calls the function."""
    exported = set(output("nm", "--dynamic", "--defined-only", BUILD / "bin/hivemind").split())
    for module in (BUILD / "modules").glob("*.so"):
        assert set(re.findall(r"undefined symbol: (hm_\w+)", output("ldd", "-r", module))) <= exported, module


def test_array_growth_works_with_fortify_level_3(tmp_path):
    """hm_grow uses more of a block than was requested for the block."""
    (tmp_path / "grow.c").write_text("""
        #include "core/base/assert.c"
        #include "core/base/memory.c"
        __attribute__((flatten)) int main(int argc, char **argv)
        {
            char *array = hm_grow(hm_alloc(1, 1), 1, 1);
            memcpy(array + 1, argv[0], argc);
            return write(1, array, 2) != 2;
        }""")
    subprocess.run(["gcc", "-O2", "-U_FORTIFY_SOURCE", "-D_FORTIFY_SOURCE=3", *INCLUDE_FLAGS, "grow.c"], cwd=tmp_path, check=True)
    subprocess.run([tmp_path / "a.out"], check=True)
