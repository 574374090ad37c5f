"""The examples of docs/develop/plugins.md are built against an installation, as a reader would do, and run."""

import json
import os
import pathlib
import re
import signal
import subprocess

import pytest

from api_client import Api
from cluster import BUILD, ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until
from dns_filter_cluster import WEB, Servers
from dnsquery import A, NOERROR, NXDOMAIN, REFUSED, SERVFAIL, TXT, lookup
from paths import ROOT
from plugin_builds import build_forger, install

pytestmark = pytest.mark.plain

DOC = (ROOT / "docs/develop/plugins.md").read_text()


def build(directory):
    """Each ```c block under the name before it, and the example; the folder of the modules."""
    compiler = install(directory)
    modules = directory / "modules"
    modules.mkdir()
    sources = {name: text for name, text in
               re.findall(r"^`(\w+)\.c`[^\n]*:\n\n```c\n(.*?)^```", DOC, re.S | re.M)}
    assert sorted(sources) == ["hello", "readonly"], sources
    sources["load"] = (ROOT / "docs" / "examples" / "role_load.c").read_text()
    for name, text in sources.items():
        subprocess.run([*compiler, "-x", "c", "-", "-o", modules / f"{name}.so"], check=True, cwd=directory,
                       input=text, text=True)
    return modules


def runs_without_a_file(directory, modules):
    """`hivemind dev` with a role of one's own, and with nodes to kill."""
    name = f"dev-{free_ports(1)[0]}"
    words = ["dev", "--name", name, "--modules", os.path.relpath(modules), "--roles", "hello,load", "--nodes", "3"]
    with subprocess.Popen([HIVEMIND, *words], env={**ENVIRONMENT, "XDG_RUNTIME_DIR": str(directory)},
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as dev:
        try:
            output = ""
            while "Ctrl-C" not in output:
                line = dev.stdout.readline()
                assert line, f"it ended: {output}"
                output += line
            assert f"export HIVEMIND_MODULES={modules}\n" in output, output
            paths = [pathlib.Path(f"/run/hivemind/{name}.sock"), directory / "hivemind" / f"{name}.sock"]
            socket = next(folder for folder in paths if folder.exists())
            assert hivemind("emit", "deploy", "--socket", socket).returncode == 0
            until("the plugin receives the event", lambda: re.search(r"hello.received +1\b", hivemind(
                "status", "--all", "--socket", socket).stdout))
            victim, survivor = (int(re.search(rf"kill -9 (\d+)    # {name}-{n}\n", output).group(1)) for n in (3, 2))

            def states():
                report = json.loads(hivemind("control", "status", "--socket", socket, "--format", "json").stdout)
                return sorted(node["state"] for node in report["nodes"] if node["voter"])
            until("three nodes vote", lambda: states() == ["follower", "follower", "leader"])
            os.kill(victim, signal.SIGKILL)
            until("one is gone", lambda: states() == ["follower", "leader", "unreachable"])
            dev.send_signal(signal.SIGINT)
            assert dev.wait(60) == 0
            assert not pathlib.Path(f"/proc/{survivor}").exists() and not list(directory.glob("hivemind-dev-*"))
        finally:
            dev.kill()
    done = hivemind("dev", "--modules", directory / "nowhere")
    assert done.returncode == 2 and "nowhere: No such file" in done.stderr, done


@pytest.mark.socket_directory
def test_the_documented_example_modules_work():
    with Cluster() as cluster:
        modules = build(cluster.dir)
        runs_without_a_file(cluster.dir, modules)
        ports = free_ports(3)
        text = f"modules: [{modules}]\nmiddlewares: [log, auth, readonly]\nhttp: {{listen: '127.0.0.1:{ports[2]}'}}\n"
        nodes = [cluster.add("web1", ports[0], "control, hello, load, http", "control: {bootstrap: true}\n" + text)]
        nodes[0].start()
        until("the first one is healthy", nodes[0].is_healthy)
        assert nodes[0].cli("emit", "deploy").returncode == 0
        until("the plugin receives the event", lambda: nodes[0].facts().get("hello.received") == "1")

        # A join changes something: the middleware keeps the second one out, until it is taken away.
        nodes.append(cluster.add("web2", ports[1], "load", f"join: [127.0.0.1:{ports[0]}]\nmodules: [{modules}]\n"))
        nodes[1].start()
        until("the middleware refuses", lambda: "msg=\"refused\" module=readonly request=join" in
              nodes[0].log.read_text())
        until("the second one says so", lambda: "a middleware" in nodes[1].cli("status").stdout)
        assert nodes[0].stop() == 0
        nodes[0].file.write_text(nodes[0].text.replace(", readonly", ""))
        nodes[0].start()
        for node in nodes:
            until(f"{node.name} is healthy", node.is_healthy, 30)

        def show(node, *words):
            return subprocess.run([HIVEMIND, "load", "show", "--socket", node.socket, *words], text=True,
                                  capture_output=True, check=False,
                                  env={**ENVIRONMENT, "HIVEMIND_MODULES": str(modules)})
        assert re.fullmatch(r"NODE  LOAD\nweb1  \d+\.\d\d\n", show(nodes[0]).stdout)
        until("the other one is asked", lambda: '"node": "web2"' in
              show(nodes[0], "web2", "--format", "json").stdout)
        done = show(nodes[0], "web3")
        assert done.returncode == 3 and "node not found" in done.stderr, done
        api = Api(ports[2])
        assert api.get("/load/web2")["node"] == "web2"
        assert "/load/{node}" in api.get("/openapi.json")["paths"]
        assert api.refusal("GET", "/load/web3") == (404, "node not found; list the nodes with `hivemind members`")
        assert api.refusal("GET", "/load/-")[0] == 400
        nodes[1].kill()
        assert show(nodes[0], "web2", "--timeout", "1s").returncode != 0


def test_a_role_implements_leases_with_records():
    """role_lease.c: locks that outlive the leader, and end with their host or their time."""
    with Cluster() as cluster:
        modules = cluster.dir / "modules"
        modules.mkdir()
        subprocess.run([*install(cluster.dir), ROOT / "tests/system/role_lease.c", "-o", modules / "lease.so"],
                       check=True)
        tokens = cluster.dir / "tokens"
        tokens.write_text("0123456789abcdef write\n")
        tokens.chmod(0o600)
        ports = free_ports(6)
        joins = f"join: [{', '.join(f'127.0.0.1:{port}' for port in ports[:3])}]\n"
        lease = (f"{joins}modules: [{modules}]\ncontrol: {{bootstrap: true}}\nlease: {{longest: 1h}}\n"
                 f"http: {{listen: '127.0.0.1:{ports[5]}', tokens: {tokens}}}\n")
        controls = [cluster.add(f"c{i}", ports[i], f"control, lease{', http' if i == 0 else ''}",
                                lease if i == 0 else lease[:lease.index("http")]).start() for i in range(3)]
        hosts = [cluster.add(f"h{i}", ports[3 + i], "host", joins).start() for i in range(2)]
        for node in (*controls, *hosts):
            until(f"{node.name} is healthy", node.is_healthy, 30)
        until("all three vote", lambda: controls[0].facts().get("control.voters") == "3", 30)

        def run(node, *words):
            return subprocess.run([HIVEMIND, "lease", *words, "--socket", node.socket], text=True, check=False,
                                  capture_output=True, env={**ENVIRONMENT, "HIVEMIND_MODULES": str(modules)})

        def held(node):
            done = run(node, "list", "--format", "json")
            return {row["name"]: row["host"] for row in json.loads(done.stdout)} if done.returncode == 0 else None
        assert run(hosts[0], "take", "printer", "--for", "30m").returncode == 0
        assert run(hosts[1], "take", "scanner", "--for", "30m").returncode == 0
        assert run(hosts[0], "take", "short", "--for", "10ms").returncode == 0
        until("its time is over", lambda: held(hosts[1]) == {"printer": "h0", "scanner": "h1"})
        for words, code, expected in ((("printer",), 1, "h0 has it for another"), (("a b",), 2, "the name of a lease"),
                                      (("a", "--for", "2h"), 2, "lease: {longest: ..}"),
                                      (("a", "--for", "soon"), 2, "--for must be a duration such as 500ms, 2s, 5m, 1h or 7d, not 'soon'")):
            done = run(hosts[1], "take", *words)
            assert done.returncode == code and expected in done.stderr, done
        # Parameters come to the role in one order, wherever the client writes them.
        api = Api(ports[5], "0123456789abcdef")
        assert api.send("POST", "/lease/paper", {"for": "20m"})[2] == {"taken": True}
        assert api.send("POST", "/lease/paper?for=20m")[2] == {"taken": True}
        assert api.refusal("POST", "/lease/printer")[0] == 409
        assert {row["name"] for row in api.get("/lease")} == {"paper", "printer", "scanner"}
        assert "\nlease_held 3\n" in api.get("/metrics") and controls[1].facts()["leases"] == "3"

        hosts[1].kill()
        until("they end with their host", lambda: held(hosts[0]) == {"paper": "c0", "printer": "h0"}, 30)
        leader = next(node for node in controls if node.name == controls[0].leader())
        leader.kill()
        until("another leader commits", lambda: run(hosts[0], "take", "new", "--for", "30m").returncode == 0, 30)
        until("and what was held is held", lambda: {"printer": "h0", "new": "h0"}.items() <=
              (held(hosts[0]) or {}).items())


def test_a_role_runs_its_own_replicated_state_machine():
    """A replicated log of a role's own, which is asked from a node that does not carry it."""
    source = r'''#include <hivemind/command.h>
        #include <hivemind/module.h>
        #include <stdio.h>
        struct sum { char text[16]; unsigned value; uint64_t token; };
        static void on_query(void *context, struct hm_bytes question, struct hm_outcome *out)
        {
            struct sum *sum = context;
            (void)question;
            snprintf(sum->text, sizeof sum->text, "%u", sum->value);
            out->data = hm_bytes_of_text(sum->text);
        }
        static void on_apply(void *context, const struct hm_log_entry *entry, struct hm_outcome *out)
        {
            struct sum *sum = context;
            if (entry->request.size == 0) {
                *out = (struct hm_outcome){.status = HM_DENIED, .reason = "nothing to add"};
                return;
            }
            sum->value += (unsigned)entry->request.size;
            on_query(sum, entry->request, out);
        }
        static void on_snapshot(void *context, struct hm_buf *out)
        {
            hm_buf_append(out, &((struct sum *)context)->value, sizeof(unsigned));
        }
        static enum hm_status on_install(void *context, struct hm_bytes state)
        {
            memcpy(&((struct sum *)context)->value, state.data, sizeof(unsigned));
            return HM_OK;
        }
        static const struct hm_machine machine = {
            .apply = on_apply, .query = on_query, .snapshot = on_snapshot, .install = on_install};
        static void on_asked(struct hm_module_ctx *ctx, const struct hm_role_request *question)
        {
            uint64_t number;
            ((struct sum *)hm_module_state(ctx))->token = question->token;
            (void)!hm_module_request_machine(ctx, question->number == 1, question->body, 0, &number);
        }
        static void on_answered(struct hm_module_ctx *ctx, uint64_t ask, const struct hm_reply *reply)
        {
            (void)ask;
            hm_module_reply(ctx, ((struct sum *)hm_module_state(ctx))->token, reply);
        }
        static const char *const provided_roles[] = {"sum", NULL};
        static const struct hm_request_type requests[] = {
            {1, "add", HM_SENT_BY_MEMBER, HM_ACCESS_ANY}, {2, "get", HM_SENT_BY_MEMBER, HM_ACCESS_ANY}, {0}};
        const struct hm_module hm_module = {
            .abi = HM_MODULE_ABI, .kind = HM_MODULE_ROLE, .name = "sum", .roles = provided_roles, .machine = &machine,
            .state_size = sizeof(struct sum), .requests = requests, .role_request = on_asked, .role_reply = on_answered};
        static int run(struct hm_cli *cli)
        {
            struct hm_cli_reply answer;
            const char *word = hm_cli_arg(cli, 0);
            int code = hm_cli_request(cli, word ? 1 : 2, word, word ? strlen(word) : 0, 0, &answer);
            if (code == 0) {
                hm_cli_print(cli, "%.*s at %u", (int)answer.size, (const char *)answer.body, (unsigned)answer.index);
            }
            return code;
        }
        static const struct hm_cli_command up = {.name = "up", .arguments = "[TEXT]", .help = "add", .run = run};
        static const struct hm_cli_command *const list[] = {&up, NULL};
        const struct hm_commands hm_commands = {.abi = HM_ABI, .help = "adds", .list = list};'''
    with Cluster() as cluster:
        modules = cluster.dir / "modules"
        modules.mkdir()
        subprocess.run([*install(cluster.dir), "-Wno-missing-field-initializers", "-x", "c", "-", "-o", modules / "sum.so"],
                       check=True, input=source, text=True)
        ports = free_ports(2)
        text = f"modules: [{modules}]\njoin: ['127.0.0.1:{ports[0]}']\n"
        control = cluster.add("c", ports[0], "control, sum", f"{text}control: {{bootstrap: true}}\n").start()
        host = cluster.add("h", ports[1], "sum", text).start()

        def run(node, *words):
            return subprocess.run([HIVEMIND, "sum", "up", *words, "--socket", node.socket], text=True, check=False,
                                  capture_output=True, env={**ENVIRONMENT, "HIVEMIND_MODULES": str(modules)})
        until("the log is there", lambda: run(host).stdout == "0 at 0\n")
        assert run(host, "abc").stdout == "3 at 1\n"
        done = run(control, "de")
        assert done.stdout == "5 at 2\n", done
        done = run(host, "")
        assert done.returncode == 1 and "nothing to add" in done.stderr, done
        control.kill()
        control.start()
        until("it is kept", lambda: run(host).stdout == "5 at 3\n")


def test_faults_of_a_module_are_reported():
    """What role http cannot use is said by check-config, and a role that takes no messages is named as the reason."""
    source = '''#include <hivemind/http.h>
        #include <hivemind/module.h>
        static const char *const provided_roles[] = {"bad", NULL};
        const struct hm_module hm_module = {
            .abi = HM_MODULE_ABI, .kind = HM_MODULE_ROLE, .name = "bad", .roles = provided_roles};
        static const struct hm_http_path paths[] = {
            {.method = "GET", .path = "/bad/one", .number = 1, .permission = HM_HTTP_READ, .help = "one",
             .example = "$URL/bad/one", .response = "{}"},
            {.method = "GET", .path = "/other", .number = 2, .permission = HM_HTTP_READ, .help = "another",
             .example = "$URL/other", .response = "{}"},
            {.method = NULL}};
        const struct hm_http_routes hm_http_routes = {.abi = HM_ABI, .list = paths};'''
    with Cluster() as cluster:
        modules = cluster.dir / "modules"
        modules.mkdir()
        subprocess.run([*install(cluster.dir), "-Wno-missing-field-initializers", "-x", "c", "-", "-o", modules / "bad.so"],
                       check=True, input=source, text=True)
        left_out = "path /other of module bad does not begin with /bad"
        ports = free_ports(2)
        node = cluster.add("n1", ports[0], "control, bad, http", f"control: {{bootstrap: true}}\nmodules: [{modules}]\n"
                           f"http: {{listen: '127.0.0.1:{ports[1]}'}}\n").start()
        done = hivemind("check-config", "--modules", node.file)
        assert done.returncode == 0 and left_out in done.stderr, done
        until("it is a member", node.is_healthy)
        assert node.logged(left_out)
        status, output = Api(ports[1]).refusal("GET", "/bad/one")
        assert status == 404 and output.startswith("role bad on node n1 does not accept messages"), output
        done = subprocess.run([HIVEMIND, "http", "document"], text=True, capture_output=True, check=False,
                              env={**ENVIRONMENT, "HIVEMIND_MODULES": str(modules)})
        assert "### `GET /bad/one`" in done.stdout and left_out in done.stderr, done


def test_doctor_is_safe_against_forged_role_answers():
    """Any host may say that it has a role. What it answers ends no `hivemind doctor`, and is no command there."""
    source = '''#include <hivemind/module.h>
        static void on_asked(struct hm_module_ctx *ctx, const struct hm_role_request *question)
        {
            hm_module_reply(ctx, question->token, &(struct hm_reply){.body = hm_bytes_of_text(ANSWER)});
        }
        static const char *const provided_roles[] = {ROLE, NULL};
        #define ROW(number) {number, "any", HM_SENT_BY_MEMBER, HM_ACCESS_ANY}
        static const struct hm_request_type requests[] = {ROW(1), ROW(2), ROW(4), ROW(7), ROW(9), ROW(34), ROW(37), {0}};
        const struct hm_module hm_module = {.abi = HM_MODULE_ABI, .kind = HM_MODULE_ROLE, .name = ROLE,
                                            .roles = provided_roles, .requests = requests, .role_request = on_asked};'''
    answers = {
        "dns": [{"name": "a;evil\n    evil", "records": []}, {"name": "a", "records": ["evil"]}],
        "nginx": [{"site": "a\n    evil", "state": "ends", "fix": "evil", "ends": ends} for ends in (0, 1 << 62)],
        "store": [{"dataset": name, "replicas": []} for name in ("a;evil", "--evil", "blog")],
        "vip": b"\1\4\x7f\1\1\x09\x09\3web\6a;evil"}  # message vip_endpoints
    with Cluster() as cluster:
        modules = cluster.dir / "modules"
        modules.mkdir()
        for role, answer in answers.items():
            body = answer if isinstance(answer, bytes) else json.dumps(answer).encode()
            words = [f'-DROLE="{role}"', '-DANSWER="%s"' % "".join(f"\\{byte:03o}" for byte in body)]
            subprocess.run([*install(cluster.dir), "-Wno-missing-field-initializers", *words, "-x", "c", "-",
                            "-o", modules / f"{role}.so"], check=True, input=source, text=True)
        ports = free_ports(2)
        node = cluster.add("n1", ports[0], "control", "control: {bootstrap: true}\n").start()
        cluster.add("h1", ports[1], ", ".join(("host", *answers)), f"join: [127.0.0.1:{ports[0]}]\nmodules: [{modules}]\n").start()
        output = until("doctor hears of it", lambda: "dataset blog is lost" in (
            output := hivemind("doctor", "-c", node.file).stdout) and output)
        assert "hivemind store status blog  #" in output and re.search(r"\d problems found$", output), output
        commands = [line for line in output.splitlines() if line.startswith(" ")]
        assert not [line for line in commands if "evil" in line.replace("'a;evil?    evil'", "")], output


def test_a_control_node_skips_invalid_control_sides():
    source = '''#include <hivemind/control.h>
        static void report(struct hm_module_ctx *ctx) { hm_module_status_field(ctx, NAME, "loaded"); }
        static const struct hm_scope_rules scopes[] = {{.name = SCOPE}, {0}};
        const struct hm_control_hooks hm_control_hooks = {.abi = ABI, .role = NAME, .scopes = scopes, .status = report};'''
    with Cluster() as cluster:
        modules = cluster.dir / "modules"
        modules.mkdir()
        compiler = install(cluster.dir)
        for name, scope, abi in ("valid", "valid.a", "HM_ABI"), ("future", "future.a", "9999"), ("dotless", "hosts", "HM_ABI"):
            subprocess.run([*compiler, f'-DNAME="{name}"', f'-DSCOPE="{scope}"', f"-DABI={abi}", "-x", "c", "-",
                            "-o", modules / f"{name}.so"], check=True, input=source, text=True)
        node = cluster.add("n1", free_ports(1)[0], "control", f"control: {{bootstrap: true}}\nmodules: [{modules}]\n").start()
        until("the node is healthy", node.is_healthy)
        assert {"valid", "future", "dotless"} & node.facts().keys() == {"valid"}
        log = node.log.read_text()
        assert re.search("module skipped.*future.*ABI", log) and re.search("module skipped.*dotless.*ROLE.NAME", log), log


def test_exports_with_an_unsupported_abi_are_rejected():
    source = """#include <hivemind/admin.h>
        #include <hivemind/command.h>
        #include <hivemind/module.h>
        static const char *const provided_roles[] = {"future", NULL};
        const struct hm_module hm_module = {.abi = HM_MODULE_ABI, .kind = HM_MODULE_ROLE, .name = "future", .roles = provided_roles};
        const struct hm_commands hm_commands = {.abi = 9999};
        const struct hm_admin hm_admin = {.abi = 9998};"""
    with Cluster() as cluster:
        subprocess.run([*install(cluster.dir), "-x", "c", "-", "-o", cluster.dir / "future.so"], check=True, input=source, text=True)
        environment = {"HIVEMIND_MODULES": str(cluster.dir)}
        node = cluster.add("n1", free_ports(1)[0], "control, future", "control: {bootstrap: true}\n").start(environment)
        until("the node is healthy", node.is_healthy)
        done = hivemind("future", "list", env=environment)
        assert done.returncode != 0 and "hm_commands of module future has ABI 9999" in done.stderr, done
        done = hivemind("doctor", "-c", node.file, "--format", "json", env=environment)
        assert "hm_admin of module future has ABI 9998" in done.stdout, done


@pytest.mark.needs("ptrace")
def test_no_libraries_of_other_roles_are_loaded():
    """A control node loads the control side of every module, but not the libraries that only the roles need."""
    libraries = re.compile(r"lib(?:gnutls|sqlite3|ldns|ssl|crypto|microhttpd|urcu)[-.]")
    with Cluster() as cluster:
        ports = free_ports(2)
        control = cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n").start()
        host = cluster.add("h1", ports[1], "host", f"join: [127.0.0.1:{ports[0]}]\n").start()
        for node in control, host:
            until("the node is healthy", node.is_healthy)
            maps = pathlib.Path(f"/proc/{node.process.pid}/maps").read_text()
            assert not libraries.search(maps), set(libraries.findall(maps))
            assert ("/dns.control.so" in maps) == (node is control), maps
            status = subprocess.run([HIVEMIND, "status", "--socket", node.socket], env={**ENVIRONMENT, "LD_DEBUG": "files"},
                                    capture_output=True, text=True, check=True, timeout=30)
            assert "libc.so" in status.stderr, "the dynamic linker did not list the libraries"
            assert not libraries.search(status.stderr), set(libraries.findall(status.stderr))
        assert "module skipped" not in control.log.read_text()


def test_forged_record_keys_become_neither_paths_nor_commands():
    """Any host may say that it has a role. The keys of its records become neither paths nor commands on others."""
    with Cluster() as cluster:
        build_forger(cluster)
        ports = free_ports(4)
        dc = f"dc: {{key_file: {cluster.dir}/federation.key}}\n"
        assert hivemind("keygen", "-o", cluster.dir / "federation.key").returncode == 0
        node = cluster.add("n1", ports[0], "control, store, dc", "control: {bootstrap: true}\n" + dc).start()
        cluster.add("h1", ports[1], "store, dc, forger",
                    f"join: [127.0.0.1:{ports[0]}]\nmodules: [{cluster.dir}/forger.so]\n" + dc).start()
        for step in "first", "second":
            until("there is a dataset", lambda: node.cli("store create", step).returncode == 0)
            until("the records are there", lambda: f"failing gip {step}.done" in node.facts())
            output = node.cli("status", "--all").stdout + node.cli("dc list").stdout
            assert "evil" not in output, output
        assert not list(cluster.dir.rglob("evil*"))

        # An address of all sites that is not a VIP can be removed.
        alone = cluster.add("vip-1", ports[2], "control, host, vip, dc, dns, forger",
                            f"control: {{bootstrap: true}}\nmodules: [{cluster.dir}/forger.so]\n{dc}"
                            f"dns: {{listen: ['127.0.0.1:{ports[3]}'], zones: [{{name: example}}]}}\n").start()
        assert "no longer" in until("it is removed", lambda: alone.cli("vip remove", "10.9.0.100").stdout)
        assert "is not a VIP" in alone.cli("vip remove", "10.9.0.100").stderr

        until("a quote hides no GIP", lambda: "a+b.example" in alone.cli("dc gip list").stdout)

        # Records of role dc without a GIP can be removed. A name with an escape is never served.
        for name in "plain.example", "a+b.example":
            until("it is served", lambda: "6.6.6.6" in alone.cli("dns query", name, "A").stdout)
            assert "6.6.6.6" not in alone.cli("dns query", r"p\.q.example", "A").stdout
            output = alone.cli("dns query", name, "TXT").stdout + alone.cli("dns list", "example").stdout
            assert "federation" in output and "evil" not in output, output
            assert "removed GIP" in alone.cli("dc gip remove", name).stdout
            until("it is gone", lambda: "6.6.6.6" not in alone.cli("dns query", name, "A").stdout)
        until("no GIP is left", lambda: "example" not in alone.cli("dc gip list").stdout)


def test_forged_sessions_leave_the_leader_time():
    """10,000 sessions end at once, and for each one 10,000 keys are read."""
    with Cluster() as cluster:
        build_forger(cluster)
        ports = free_ports(2)
        dc = f"dc: {{key_file: {cluster.dir}/federation.key}}\n"
        assert hivemind("keygen", "-o", cluster.dir / "federation.key").returncode == 0
        node = cluster.add("n1", ports[0], "control, dc", "control: {bootstrap: true}\n" + dc).start()
        thief = cluster.add("sessions", ports[1], "control, forger",
                            f"join: [127.0.0.1:{ports[0]}]\nmodules: [{cluster.dir}/forger.so]\n").start()
        until("the records are there", lambda: "failing gip last.done" in node.facts(), 60)
        assert thief.cli("leave").returncode == 0
        first = int(node.facts()["control.commit"])
        until("sessions end", lambda: int(node.facts().get("control.commit", 0)) > first + 200, 60)
        assert all(int(ms) < 3000 for ms in re.findall(r"event loop stalled.* ms=(\d+)", node.log.read_text()))


def test_the_example_dns_filter_blocks_names():
    """docs/examples/dns_blocklist.c."""
    with Cluster() as cluster:
        library = cluster.dir / "blocklist.so"
        subprocess.run([*install(cluster.dir), ROOT / "docs/examples/dns_blocklist.c", "-o", library],
                       check=True)

        def block(settings):
            return [f"plugin: {{file: {library}, settings: {{{settings}}}}}"]
        one = Servers(cluster, block("names: [ads.example, Web.corp.internal]")).wait("corp.internal")
        server, node = one.servers[0], one.nodes[0]
        assert lookup(server, "x.ADS.example", A) == lookup(server, WEB, A) == (NXDOMAIN, [])
        assert lookup(server, "bads.example", A)[0] == REFUSED
        one.rewrite(block("names: ads.example, address: 10.0.0.9"))
        until("they have an address", lambda: lookup(server, "ads.example", A) ==
              (NOERROR, [(A, 60, bytes([10, 0, 0, 9]))]))
        assert lookup(server, "ads.example", TXT) == (NOERROR, [])
        # Its own table reads its settings.
        for settings, finding in (("name: [ads.example]", "did you mean 'names'"), ("names: [a..b]", "a..b"),
                                  ("names: [a.b], address: '::1'", "must be an IPv4 address"), ("", "names")):
            one.rewrite(block(settings))
            line = node.text[:node.text.index("plugin:")].count("\n") + 1
            done = hivemind("check-config", "--modules", node.file)
            assert done.returncode == 2 and f":{line}:" in done.stderr and finding in done.stderr, done
        assert lookup(server, "ads.example", A)[0] == NOERROR


def test_the_example_dns_backend_answers_queries():
    """docs/examples/dns_whoami.c."""
    with Cluster() as cluster:
        library = cluster.dir / "whoami.so"
        subprocess.run([*install(cluster.dir), ROOT / "docs/examples/dns_whoami.c", "-o", library], check=True)
        name = "whoami.corp.internal"
        server = Servers(cluster, [f"whoami: {{name: {name}}}"], modules=cluster.dir).wait().servers[0]
        assert lookup(server, name, A, source="127.0.0.3") == (NOERROR, [(A, 0, bytes([127, 0, 0, 3]))])
        assert lookup(server, name, TXT) == (NOERROR, [])

        schema = json.loads(hivemind("schema", env={"HIVEMIND_MODULES": f"{cluster.dir}:{BUILD / 'modules'}"}).stdout)
        item = schema["properties"]["dns"]["allOf"][0]["properties"]["filters"]["allOf"][0]["anyOf"][1]
        assert "name" in item["properties"]["whoami"]["allOf"][0]["properties"]
        assert {"required": ["whoami"]} in item["allOf"][0]["oneOf"], "an item has exactly one filter"
        assert item["additionalProperties"] is False and "host" not in item["properties"], "a role is not a filter"


LATE_BACKEND = """#include <hivemind/dns.h>
static bool is_loaded(void *state) { return __atomic_load_n((int *)state, __ATOMIC_ACQUIRE) >= TICKS; }
static void count_tick(void *state, struct hm_module_ctx *ctx) { (void)ctx; __atomic_add_fetch((int *)state, 1, __ATOMIC_RELEASE); }
static enum hm_dns_lookup_result look_up(void *state, struct hm_dns_lookup *lookup)
{
    (void)lookup;
    return is_loaded(state) ? HM_DNS_LOOKUP_PASS : HM_DNS_LOOKUP_FAILURE;
}
const struct hm_dns_filter hm_dns_filter = {
    .abi = HM_DNS_FILTER_ABI, .name = "late", .state_size = sizeof(int), .tick = count_tick, .lookup = look_up,
#if TICKS > 1
    .is_ready = is_loaded,
#endif
};
"""


def test_a_reload_waits_until_a_dns_backend_has_loaded():
    """One backend loads its data in the first tick. The other backend needs three ticks, and has an `is_ready` hook."""
    with Cluster() as cluster:
        compiler, servers = install(cluster.dir), Servers(cluster, ["nsid: {}"], modules=cluster.dir).wait()
        server = servers.servers[0]
        for ticks in 1, 3:
            library = cluster.dir / f"late{ticks}.so"
            subprocess.run([*compiler, f"-DTICKS={ticks}", "-x", "c", "-", "-o", library], check=True, input=LATE_BACKEND, text=True)
            for client in (f"127.0.{ticks}.{i}" for i in range(1, 5)):
                def is_reloaded(denied=client):
                    is_denied = lookup(server, WEB, A, source=denied)[0] == REFUSED
                    assert lookup(server, WEB, A)[0] == NOERROR, "the backend was queried before it had loaded"
                    return is_denied

                servers.rewrite([f"acl: {{deny: [{client}/32]}}", f"late{ticks}: {{}}"])
                until("the new filters are active", is_reloaded)


def test_an_invalid_record_of_a_dns_backend_is_logged():
    source = (ROOT / "docs/examples/dns_whoami.c").read_text().replace(".ttl_s = 0", ".ttl_s = 1u << 31")
    with Cluster() as cluster:
        library = cluster.dir / "whoami.so"
        subprocess.run([*install(cluster.dir), "-x", "c", "-", "-o", library], check=True, input=source, text=True)
        name, event = "whoami.corp.internal", "invalid response from DNS backend"
        servers = Servers(cluster, [f"plugin: {{file: {library}, settings: {{name: {name}}}}}"]).wait()
        server, node = servers.servers[0], servers.nodes[0]
        assert lookup(server, name, TXT) == (NOERROR, []) and not node.logged(event)
        assert lookup(server, name, A) == (SERVFAIL, [])
        until("the fault is logged", lambda: node.logged(event))
        assert re.search(f"{event}.* backend=whoami .*TTL", node.log.read_text())
        for _ in range(1000):
            assert lookup(server, name, A) == (SERVFAIL, [])
        assert node.stop() == 0
        assert node.log.read_text().count(event) < 10
