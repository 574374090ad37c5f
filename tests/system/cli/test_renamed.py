"""The public names of release 1.0: each old name gets an error with the new name, and the commands that 1.0 added work."""

import os
import pathlib
import subprocess
import tempfile

import pytest

from api_client import Api
from api_node import ADMIN, start_node, start_with_tokens
from cluster import BUILD, ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until
from nginx_program import NGINX, nginx_command
from site_file import force, site
from site_proxy import INTRA, VISITOR, Proxy, start_application

pytestmark = [pytest.mark.plain, pytest.mark.needs("nginx_module")]

MODULE = BUILD / "nginx" / "ngx_hivemind.so"
TAG_ERROR = "the tag 'allow=' was removed"


def need_nginx():
    if not NGINX or not MODULE.exists():
        pytest.skip("nginx or its module is missing")


def test_old_commands_and_options_name_their_replacements():
    for line, new in {"control found": "control bootstrap",
                      "dns roll a.test": "dns rollover",
                      "https account --new": "https account rotate",
                      "announce web 80 --vhost a.test --inside": "--internal",
                      "announce web 80 --vhost a.test --inside=10.0.0.0/8": "--internal",
                      "announce web 80 --vhost a.test --take": "--take-over",  # not accepted as an abbreviation
                      "register web 80 --vhost a.test --take": "--take-over",
                      "dns key export k --for nsd": "--server-type",
                      "dns rollover a.test --trusted": "--skip-ds-check",
                      "store create blog --copies 3": "--replicas",
                      "store set blog k a=1 --for 1m": "--ttl"}.items():
        done = hivemind(*line.split())
        assert done.returncode == 2 and f"was renamed to '{new}'" in done.stderr, (line, done)
    for line in "log create a --copies 3", "log found", "announce -- --take 80":
        done = hivemind(*line.split())
        assert done.returncode == 2 and "renamed" not in done.stderr, (line, done)


def test_removed_site_rules_point_to_the_site_file(tmp_path):
    tags = "allow=10.0.0.0/8", "allow=any", "only=inside", "route=/api=api", "hivemind.strip-prefix=/api", "redirect=b.test"
    for option in "--allow-from=10.0.0.0/8", "--public", "--route /api=api", "--redirect b.test", *(f"--tag {tag}" for tag in tags):
        for command in "announce", "register", "announce --label":  # the last command reads container labels
            done = hivemind(*f"{command} web 80 --vhost a.test {option}".split())
            assert done.returncode == 2 and "was removed" in done.stderr and "site file" in done.stderr, done
    file = tmp_path / "node.yaml"
    for setting in "routes: [/api=api]", *(f"tags: [{tag}]" for tag in tags):
        file.write_text(f"key_file: /k\nroles: [host]\nservices: [{{name: a, port: 1, vhosts: [a.test], {setting}}}]")
        done = hivemind("check-config", file)
        assert done.returncode != 0 and "was removed" in done.stderr and "site file" in done.stderr, done


def test_old_configuration_keys_name_their_replacements():
    host = "key_file: /k\nroles: [host]\n"
    pool = "key_file: /k\nroles: [autoscaler]\nautoscaler: {pools: [{service: a, start: /a, stop: /b, %s: 1}]}"
    with tempfile.TemporaryDirectory() as directory:
        file = pathlib.Path(directory, "node.yaml")
        for text, new in {"key: /k\nroles: [host]": "key_file",
                          host + "token: /t": "token_file",
                          host + "data: /d": "data_dir",
                          host + "services: [{name: a, port: 1, check: {tcp: true, every: 1s}}]": "interval",
                          host + "supervisor: {}": "autoscaler",
                          "key_file: /k\nroles: [supervisor]": "autoscaler",
                          "key_file: /k\nroles: [control, dc]\ndc: {key: /f}": "key_file",
                          "key_file: /k\nroles: [dns]\ndns: {zones: [{name: a.test, dnssec: {roll: 30d}}]}": "key_lifetime",
                          pool % "least": "min",
                          pool % "most": "max"}.items():
            file.write_text(text + "\n")
            done = hivemind("check-config", file)
            assert done.returncode == 2 and f"was renamed to '{new}'" in done.stderr, (text, done)
        file.write_text(host + "services: [{name: a, port: 1, data: /d}]\n")  # never a key of a service
        done = hivemind("check-config", file)
        assert done.returncode == 2 and "renamed" not in done.stderr, done


def test_old_names_in_the_http_api_name_their_replacements():
    with Cluster() as cluster:
        node, port = start_with_tokens(cluster, ", consul: true")[:2]
        api = Api(port, ADMIN)
        for method, path, body, error in (
                ("POST", "/services", {"name": "wiki", "port": 80, "vhosts": [INTRA], "tags": ["allow=10.0.0.0/8"]}, TAG_ERROR),
                ("PUT", "/v1/agent/service/register", {"Name": "wiki", "Port": 80, "Tags": ["allow=10.0.0.0/8"]}, TAG_ERROR),
                ("GET", "/events?most=1", None, "renamed to 'max'"),
                ("PUT", "/store/blog/a?copies=2", {}, "renamed to 'acks'"),
                ("PUT", "/store/blog/a?for=1m", {}, "renamed to 'ttl'")):
            status, text = api.refusal(method, path, body)
            assert status == 400 and error in text, (path, status, text)
        assert not node.json("services")


def test_old_nginx_variables_name_their_replacements():
    need_nginx()
    with tempfile.TemporaryDirectory() as directory:
        file = pathlib.Path(directory, "nginx.conf")
        for old, new in ("proof", "acme_response"), ("account", "acme_thumbprint"):
            file.write_text(f"load_module {MODULE}; events {{ }} http {{ server {{ return 200 $hivemind_{old}; }} }}")
            done = subprocess.run(nginx_command("stderr", "-t", "-c", file), capture_output=True, text=True, check=False)
            assert done.returncode == 1 and f"renamed to '$hivemind_{new}'" in done.stderr, done


@pytest.mark.needs("root")
def test_saved_announcement_with_a_removed_tag_serves_only_a_declared_allowlist():
    need_nginx()
    with Cluster() as cluster:
        node, _ = start_node(cluster)
        instance = "wiki", start_application("wiki"), "--vhost", INTRA
        assert node.cli("announce", *instance, "--tag", "xxxxx=192.0.2.1").returncode == 0
        node.kill()
        saved = node.data / "host-announcements"
        saved.write_bytes(saved.read_bytes().replace(b"xxxxx=", b"allow="))
        node.start()
        until("the node reports the tag", lambda: TAG_ERROR in node.facts().get("failing tag of wiki", ""))
        assert node.logged(TAG_ERROR)
        with Proxy(cluster, "proxy", node.port) as proxy:
            until("nginx does not serve the name", lambda: proxy.get(INTRA) == "404")
            force(node, site(INTRA, "wiki", allow=["private"]))
            until("nginx applies the declared allowlist", lambda: proxy.get(INTRA) == "200 wiki")
            assert proxy.get(INTRA, X_Forwarded_For=VISITOR) == "403"
            assert node.cli("announce", *instance).returncode == 0
        assert "failing tag of wiki" not in node.facts()


def test_version_command_matches_the_version_option():
    done = hivemind("version")
    assert done.returncode == 0 and done.stdout == hivemind("--version").stdout != "", done


def test_command_aliases_work():
    with Cluster() as cluster:
        node, _ = start_node(cluster)
        assert [member["name"] for member in node.json("nodes", "--all")["members"]] == ["a"]
        assert node.cli("register", "web", 8080, "--tag", "blue").returncode == 0
        assert [(one["service"], one["tags"]) for one in node.json("services")] == [("web", ["blue"])]
        assert hivemind("complete", f"hivemind deregister --socket {node.socket} w").stdout.startswith("web\t")
        assert node.cli("deregister", "web").returncode == 0
        assert not node.json("services")
    assert hivemind("complete", "hivemind register web 80 --int").stdout.startswith("--internal")


@pytest.mark.needs("mounts")
def test_backup_and_restore_commands_run_the_packaged_scripts():
    with Cluster() as cluster:
        here = cluster.dir
        for path in "bin", "var", "srv/packages", "run/hivemind", "etc/hivemind", "overlay", "copies":
            (here / path).mkdir(parents=True)
        (here / "bin/hivemind").symlink_to(HIVEMIND)
        (here / "etc/hivemind/backup.conf").write_text(f'# COPY_TO=/nowhere\nCOPY_TO="{here}/copies"\n')
        (here / "run/hivemind/a.sock").symlink_to(here / "a.sock")

        def run(*arguments):
            """Runs a command with private /etc, /run, /srv and /var."""
            script = (f"mount -t overlay -o lowerdir=/etc,upperdir={here}/etc,workdir={here}/overlay overlay /etc; "
                      f'for path in run srv var; do mount --bind {here}/$path /$path; done; exec hivemind "$@"')
            return subprocess.run(["unshare", "--mount", "sh", "-ec", script, "sh", *arguments], capture_output=True, text=True,
                                  check=False, env={**ENVIRONMENT, "PATH": f"{here}/bin:{os.environ['PATH']}"})

        done = run("backup")
        assert done.returncode == 1 and "backup failed" in done.stderr, done  # no node is running
        port, dns = free_ports(2)
        node = cluster.add("a", port, "control, dns", "control: {bootstrap: true}\n"
                           f"dns: {{listen: ['127.0.0.1:{dns}'], zones: [{{name: saved.test}}]}}\n").start()
        until("the zone is committed", lambda: any(zone["index"] for zone in node.json("dns zones") or []))
        done = run("backup")
        assert done.returncode == 0 and "Saved the backup" in done.stdout, done
        (copy,) = (here / "copies").iterdir()
        assert hivemind("control", "backup", "--check", copy / "control.backup").returncode == 0
        node.kill()

        # test_init.py runs a complete restore.
        done = run("restore", copy, "--key", cluster.key, "--name", "a", "--address", "127.0.0.1", "--dry-run")
        assert done.returncode == 0 and "saved.test" in done.stdout, done
        assert run("restore").returncode == 2
