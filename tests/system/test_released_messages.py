"""The build's check of the released messages (tests/wire/released_messages.py), in a copy of the files that it reads."""

import shutil
import subprocess
import sys

import pytest

from paths import BUILD, ROOT

pytestmark = pytest.mark.quick

SCRIPT, RECORD = "tests/wire/released_messages.py", "tests/wire/released_messages.txt"
CORE = "core/wire/messages.def"
TIMEOUT_FIELD = '    HM_FIELD(u32, timeout_ms, "longest silence of a backend; 0: not stated")'
NEW_MESSAGE = 'HM_MESSAGE(9999, novelty, LOCAL, "A new message",\n    HM_FIELD(u8, first, "a field"))\n'


@pytest.fixture(name="inputs", scope="module")
def list_inputs(tmp_path_factory):
    """The build lists the inputs, so every test also shows that the list is complete."""
    stamp = tmp_path_factory.mktemp("inputs") / "stamp"
    subprocess.run([sys.executable, ROOT / SCRIPT, "--stamp", stamp], check=True)
    return stamp.with_suffix(".d").read_text().replace("\\ ", "\0").split()[1:]


@pytest.fixture(name="tree")
def copy_inputs(tmp_path, inputs):
    for source in [str(ROOT / SCRIPT), *(word.replace("\0", " ") for word in inputs)]:
        target = tmp_path / source.removeprefix(f"{ROOT}/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, target)
    return tmp_path


def run_check(tree, *options):
    """Returns the error, which is empty if the check passes."""
    result = subprocess.run([sys.executable, tree / SCRIPT, *options], capture_output=True, text=True, check=False)
    assert result.returncode == (1 if result.stderr else 0) and "Traceback" not in result.stderr, result
    return result.stderr


def replace_text(file, old, new):
    text = file.read_text()
    assert old in text
    file.write_text(text.replace(old, new, 1))


@pytest.mark.parametrize("file, old, new, error", [
    (CORE, TIMEOUT_FIELD, f'{TIMEOUT_FIELD}\n    HM_FIELD(flag, extra, "new")', "+     extra: flag"),
    (CORE, TIMEOUT_FIELD, "", "-     timeout_ms: u32"),
    (CORE, TIMEOUT_FIELD, TIMEOUT_FIELD.replace("u32", "u8"), "site_options_2_0 has changed"),
    (CORE, "HM_NEST(site_login_2_0, login,", "HM_NEST(label, login,", "+     login: label"),
    (CORE, "HM_MESSAGE(461,", "HM_MESSAGE(9999,", "+ declared_name_2_0 9999 LOCAL"),
    (CORE, "HM_MESSAGE(461, declared_name_2_0, LOCAL", "HM_MESSAGE(461, declared_name_2_0, STREAM", "- declared_name_2_0 461 LOCAL"),
    (CORE, "HM_MESSAGE(461, declared_name_2_0,", "HM_MESSAGE(461, successor,", "declared_name_2_0 is missing"),
    (CORE, "HM_STRUCT(promise,", NEW_MESSAGE.replace("9999", "85") + "HM_STRUCT(promise,", "the retired number 85"),
    ("core/wire/limits.h", "HM_SITE_HEADERS_MAX ", "HM_SITE_HEADERS_MAX 8u //", "+     headers: list of response_header, at most 8"),
    ("core/wire/limits.h", "HM_SITE_HEADERS_MAX ", "HM_SITE_HEADERS_MAX 2 * ", "cannot determine the list limit HM_SITE_HEADERS_MAX"),
    ("core/include/hivemind/dns_zones.h", "HM_FIELD(u8, bits,", "HM_FIELD(u16, bits,", "zone_prefix has changed"),
    ("dns_processor/protocol/messages.def", "HM_FIELD(flag, failed,", "HM_FIELD(text, failed,", "dns_list_server has changed"),
    ("modules/extensions/consul/messages.def", "HM_FIELD(u64, locks,", "HM_FIELD(u8, locks,", "consul_key has changed"),
], ids=["added_field", "removed_field", "type", "nested_struct", "number", "class", "reused_number", "retired_number", "limit",
        "unreadable_limit", "public_header", "dns", "module"])
def test_a_change_of_a_released_message_fails(tree, file, old, new, error):
    replace_text(tree / file, old, new)
    assert error in run_check(tree)
    assert error in run_check(tree, "--freeze")
    assert (tree / RECORD).read_text() == (ROOT / RECORD).read_text()


def test_descriptions_can_change(tree):
    replace_text(tree / CORE, '"longest silence of a backend;', '/* a comment */ "(HM_FIELD(u8, x, \\"y\\"),')
    assert not run_check(tree)


def test_a_new_message_can_change_until_it_is_frozen(tree):
    (tree / CORE).write_text((tree / CORE).read_text() + NEW_MESSAGE)
    assert not run_check(tree)
    replace_text(tree / CORE, "u8, first", "u16, first")
    assert not run_check(tree, "--freeze")
    assert not run_check(tree)
    replace_text(tree / CORE, "u16, first", "u32, first")
    assert "novelty has changed" in run_check(tree)


def test_a_module_can_be_deleted_but_its_table_cannot(tree):
    (tree / "modules/extensions/consul/messages.def").unlink()
    assert "consul_key is missing" in run_check(tree)
    shutil.rmtree(tree / "modules/extensions/consul")
    assert not run_check(tree, "--freeze")
    assert "consul_key" in (tree / RECORD).read_text()


def test_the_product_build_runs_the_check():
    product, = (line for line in (BUILD / "build.ninja").read_text().splitlines() if line.startswith("build product:"))
    assert "released_messages.checked" in product.split()
