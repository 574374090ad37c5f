#!/usr/bin/env python3
"""The ordinary mistakes of a plugin's author are explained, and commands that only inspect a configuration neither run
its third-party plugins nor reject them."""

import json
import subprocess

import pytest

from api_client import Api
from cluster import BUILD, Cluster, free_ports, hivemind, until
from paths import ROOT

pytestmark = pytest.mark.plain

ROLE = """#include <hivemind/http.h>
#include <hivemind/module.h>
static const struct hm_conf_key keys[] = {{.name = "size", .type = HM_CONF_INTEGER, .help = "a size"}};
static const struct hm_conf_schema schema = {keys, 1, "A role."};
static enum hm_status read_settings(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                                    const struct hm_conf_node *root, struct hm_buf *error)
{
    READ;
    return HM_OK;
}
const struct hm_module hm_module = {
    .abi = ABI, .name = NAME, .roles = (const char *const[]){"mine", NULL}, .schema = &schema, .init = read_settings};
const struct hm_http_routes hm_http_routes = {.abi = HM_ABI, .list = (const struct hm_http_path[]){
    {.method = "GET", .path = "/mine/complete", .help = "h", .example = "e", .response = "{}"},
    {.method = "GET", .path = "/mine/bare", .help = "h"},
    {.method = "GET", .path = "/mine/x/{name}", .help = "h", .example = "e", .response = "{}"},
    {0}}};
"""

FILTER = """#include <hivemind/dns.h>
static const struct hm_conf_key rule_keys[] = {{.name = "to", .type = HM_CONF_IP, .required = true, .help = "an address"}};
static const struct hm_conf_schema rule = {rule_keys, 1, "A rule."};
static const struct hm_conf_key keys[] = {
    {.name = "rules", .type = HM_CONF_MAP, .shape = HM_CONF_LIST, .child = &rule, .required = true, .help = "the rules"}};
static const struct hm_conf_schema schema = {keys, 1, "A filter."};
static void read_settings(void *state, const struct hm_conf_node *settings,
                          const struct hm_dns_filter_environment *environment, struct hm_conf_errors *errors)
{
    const struct hm_conf_node *to = hm_conf_get(hm_conf_first(settings, "rules"), "to");
    if (to->addr.family == 6) {
        hm_conf_error(errors, &to->origin, "use IPv4");
    }
}
const struct hm_dns_filter hm_dns_filter = {.abi = ABI, .name = NAME, .schema = &schema, .init = read_settings};
"""


def compile_plugin(library, source, *flags):
    library.parent.mkdir(exist_ok=True)
    subprocess.run(["cc", "-shared", "-fPIC", f"-I{ROOT}/core/include", f"-I{BUILD}/core/include", *flags, "-x", "c", "-",
                    "-o", library], input=source, text=True, check=True)


def build_role(cluster, abi="HM_MODULE_ABI", read="", name='"mine"'):
    compile_plugin(cluster.dir / "modules/mine.so", ROLE, f"-DABI={abi}", f"-DREAD={read}", f"-DNAME={name}")


def build_filter(cluster, abi="HM_DNS_FILTER_ABI", name='"sieve"'):
    compile_plugin(cluster.dir / "modules/sieve.so", FILTER, f"-DABI={abi}", f"-DNAME={name}")


def add_node(cluster, roles, text=""):
    return cluster.add("a", free_ports(1)[0], f"control, {roles}",
                       f"control: {{bootstrap: true}}\nmodules: [{cluster.dir}/modules]\n{text}")


def add_dns_server(cluster, filters):
    return add_node(cluster, "dns", f"dns:\n  listen: ['127.0.0.1:{free_ports(1)[0]}']\n  zones: [{{name: corp.internal}}]\n"
                                    f"  filters: [{filters}]\n")


def test_errors_name_the_mistake():
    with Cluster() as cluster:
        node = add_node(cluster, "mine")
        for mistake, phrase in (({"abi": "HM_ABI"}, "HM_MODULE_ABI"),
                                ({"name": "NULL"}, "set .name"),
                                ({"read": 'hm_conf_integer(section, "sise")'}, "'sise'"),
                                ({"read": 'hm_conf_duration(section, "size")'}, "'size'")):
            build_role(cluster, **mistake)
            done = hivemind("check-config", "--modules", node.file)
            assert done.returncode != 0 and phrase in done.stderr, done


def test_errors_name_the_mistake_in_a_filter():
    with Cluster() as cluster:
        node = add_dns_server(cluster, "ITEM")
        for mistake, phrase in (({"abi": "HM_ABI"}, "HM_DNS_FILTER_ABI"), ({"name": "NULL"}, "set .name")):
            build_filter(cluster, **mistake)
            for item in "sieve: {rules: [{to: 10.0.0.1}]}", f"plugin: {{file: {cluster.dir}/modules/sieve.so}}":
                node.file.write_text(node.text.replace("ITEM", item))
                done = hivemind("check-config", "--modules", node.file)
                assert done.returncode == 2 and phrase in done.stderr, done


def test_a_control_node_skips_a_module_with_an_undefined_symbol():
    """The node does not have the module's role."""
    source = """#include <hivemind/control.h>
void hm_removed_function(void);
static void report_status(struct hm_module_ctx *ctx) { hm_removed_function(); }
const struct hm_control_hooks hm_control_hooks = {.abi = HM_ABI, .role = "stale", .status = report_status};
"""
    with Cluster() as cluster:
        compile_plugin(cluster.dir / "modules/stale.so", source, "-Wl,-z,lazy")
        node = add_node(cluster, "host").start()
        until("the module is skipped", lambda: node.logged("module skipped"))
        until("the node is healthy", node.is_healthy)
        assert node.logged("hm_removed_function")


def test_check_config_prints_why_the_running_node_rejects_the_file():
    """Only the command has the module in its search path."""
    with Cluster() as cluster:
        build_role(cluster)
        node = cluster.add("a", free_ports(1)[0], "control, host", "control: {bootstrap: true}\n").start()
        until("the node is healthy", node.is_healthy)
        node.file.write_text(node.text.replace("control, host", "control, mine"))
        done = hivemind("check-config", node.file, env={"HIVEMIND_MODULES": str(cluster.dir / "modules")})
        assert done.returncode == 1, done
        assert "unknown role 'mine'" in done.stderr and done.stderr.endswith("[DIRECTORY]`\n"), done


def test_the_key_of_a_custom_filter_is_checked_with_its_schema():
    with Cluster() as cluster:
        build_filter(cluster)
        valid = "sieve: {rules: [{to: 10.0.0.1}]}"
        node = add_dns_server(cluster, valid)
        assert hivemind("check-config", "--modules", node.file).returncode == 0
        # The error's position is that of the second text.
        for item, culprit, phrase in (("sieve: {rules: [{to: '::1'}]}", "to:", "use IPv4"),
                                      ("sieve: {rules: [{to: x.y}]}", "x.y", "to: "),
                                      ("sieve: {rule: []}", "rule:", "did you mean 'rules'"),
                                      ("sieve: {}", "sieve", "'sieve' needs the key 'rules'"),
                                      (f"{{{valid}, nsid: {{}}}}", "nsid", "'sieve' and 'nsid' are mutually exclusive"),
                                      ("absent: {}", "absent", "set `modules: [DIRECTORY]`"),
                                      ("../modules/sieve: {}", "../", "unknown key")):
            node.file.write_text(node.text.replace(valid, item))
            position = f":{node.text.count(chr(10))}:{len('  filters: [') + item.index(culprit) + 1}: "
            done = hivemind("check-config", "--modules", node.file)
            assert done.returncode == 2, done
            assert any(position in line and phrase in line for line in done.stderr.splitlines()), (done, position)


def test_incomplete_routes_are_ignored():
    with Cluster() as cluster:
        build_role(cluster)
        port = free_ports(1)[0]
        node = add_node(cluster, "mine, http", f"http: {{listen: '127.0.0.1:{port}'}}\n").start()
        until("the node is healthy", node.is_healthy)
        assert [path for path in Api(port).get("/openapi.json")["paths"] if path.startswith("/mine")] == ["/mine/complete"]
        warning = hivemind("check-config", "--modules", node.file).stderr
        assert "/mine/bare" in warning and "/mine/x/{name}" in warning, warning
        assert warning.count("of module") == 2, f"a route of a bundled module is ignored: {warning}"


def test_doctor_examines_a_node_with_a_third_party_role():
    with Cluster() as cluster:
        build_role(cluster)
        node = add_node(cluster, "mine", "mine: {size: 1}\n").start()
        until("the node is healthy", node.is_healthy)
        done = hivemind("doctor", "-c", node.file, "--format", "json")
        assert not [one for one in json.loads(done.stdout)["findings"] if one["check"] in ("configuration", "process")], done
        assert "role 'mine' was not loaded" in done.stdout, done
        # The remaining configuration is still checked.
        for old, new, phrase in ((", mine", ", mien", "unknown role 'mien'"), ("bootstrap:", "bootstrop:", "bootstrop")):
            node.file.write_text(node.text.replace(old, new))
            done = hivemind("check-config", node.file)
            assert done.returncode == 2 and phrase in done.stderr, done


@pytest.mark.parametrize("item", ["plugin: {{file: {library}}}", "spy: {{any: [setting]}}"])
def test_inspection_runs_no_dns_filter(item):
    """Any user can start a process that names a configuration file, and the doctor reads that file as root."""
    with Cluster() as cluster:
        marker, library = cluster.dir / "ran", cluster.dir / "modules/spy.so"
        compile_plugin(library, '#include <fcntl.h>\n__attribute__((constructor)) static void mark(void)'
                                f'{{ open("{marker}", O_CREAT, 0600); }}\n')
        node = add_dns_server(cluster, item.format(library=library))
        for words in ["check-config"], ["doctor", "-c"]:
            done = hivemind(*words, node.file)
            assert not marker.exists() and "was not loaded" in done.stdout + done.stderr, done
        done = hivemind("check-config", "--modules", node.file)
        assert marker.exists() and done.returncode == 2 and "not a DNS filter" in done.stderr, done
