"""The configuration and the secrets of a machine in `hivemind backup`, `restore` and `join --restore`."""

import contextlib
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import types

import pytest

import overlay_machine
import previous_release
from cluster import BUILD, HIVEMIND, Cluster, corrupt_byte, free_ports, until
from overlay_machine import BACKUPS, run

pytestmark = [pytest.mark.plain, pytest.mark.namespaces("net", "mount"), pytest.mark.needs("mounts", "nginx_module")]

ADDRESS, NEW_ADDRESS, PUBLIC_ADDRESS = "10.9.0.1", "10.9.0.11", "203.0.113.7"
CONFIGURATION, RESTORED, NGINX = map(pathlib.Path, ("/etc/hivemind", "/etc/hivemind.restored", "/etc/nginx"))
DATA = pathlib.Path("/var/lib/hivemind/srv-1")
NGINX_NODE, NGINX_SITES = NGINX / "modules-enabled/80-hivemind.conf", NGINX / "conf.d/hivemind.conf"
TOKEN = "token-that-must-stay-secret"
DNS_SECRET = os.urandom(32)
LONG_NAME = "private/" + "n" * 120


def run_ok(*words):
    result = run(*words)
    assert result.returncode == 0, result
    return result.stdout + result.stderr


@contextlib.contextmanager
def running_node(program=HIVEMIND):
    with subprocess.Popen([program, "run", "-c", CONFIGURATION / "hivemind.yaml"]) as daemon:
        try:
            until("the node is healthy", lambda: run("status").returncode == 0, 60)
            yield
        finally:
            daemon.kill()


def erase_node():
    overlay_machine.erase_node()
    for directory in RESTORED, NGINX / "hivemind.d":
        shutil.rmtree(directory, ignore_errors=True)
    for file in *NGINX.glob("conf.d/*"), *NGINX.glob("snippets/hivemind*"), *pathlib.Path("/run/hivemind").iterdir():
        file.unlink()


def write(path, text, mode=0o644):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(mode)


def change_address(verb, address):
    subprocess.run(["ip", "address", verb, f"{address}/32", "dev", "lo"], check=True)


def save_backup(directory):
    output = run_ok("backup")
    shutil.copytree(BACKUPS, directory / "backup")
    shutil.copy(CONFIGURATION / "cluster.key", directory)
    return output


def describe_files():
    """Returns the content, the mode and the owners of each configuration file and directory."""
    paths = *CONFIGURATION.rglob("*"), *NGINX.glob("hivemind.d/*"), *NGINX.glob("*/*hivemind.conf")
    return {str(path): (path.is_file() and path.read_bytes(), path.stat().st_mode, path.owner(), path.group()) for path in paths}


def list_ports(service):
    return sorted(row["addr"].rpartition(":")[2] for row in json.loads(run("services", service, "--format", "json").stdout or "[]"))


@pytest.fixture(scope="module", name="saved")
def saved_fixture(tmp_path_factory):
    """The backup of the only machine of a cluster."""
    directory = tmp_path_factory.mktemp("machine")
    subprocess.run(["mount", "-t", "tmpfs", "none", directory], check=True)  # the tests sync thousands of files
    overlay_machine.mount_overlays(directory)
    erase_node()
    for address in ADDRESS, NEW_ADDRESS:
        change_address("add", address)
    run_ok("init", "--name", "srv-1", "--no-resolver", "--address", ADDRESS, "--roles", "control,dns,host,nginx",
           "--http-port", "8088", "--public-address", PUBLIC_ADDRESS)
    write(pathlib.Path("/srv/git/web.yaml"), f"services: [{{name: web, port: 8080, check: {{command: test -e /run/{ADDRESS}}}}}]\n")
    (CONFIGURATION / "conf.d/web.yaml").symlink_to("/srv/git/web.yaml")
    write(CONFIGURATION / "tokens", TOKEN, 0o640)
    shutil.chown(CONFIGURATION / "tokens", "hivemind", "hivemind")
    write(CONFIGURATION / LONG_NAME, TOKEN)
    (CONFIGURATION / "private").chmod(0o700)
    write(NGINX / "hivemind.d/admin.conf", 'location /admin { deny all; add_header X "a #b"; root "/srv/admin"; }  # root /srv/old;\n')
    files = describe_files()

    write(CONFIGURATION / "backup.conf", "COPY_TO=\n")
    write(CONFIGURATION / "cluster.key.old", "")
    write(CONFIGURATION / "large", "x" * (16 * 2**20 + 1))
    os.mkfifo(CONFIGURATION / "pipe")
    (CONFIGURATION / "loop").symlink_to(".")
    (CONFIGURATION / "planted").symlink_to("/etc/passwd")
    os.lchown(CONFIGURATION / "planted", 1, 1)
    write(NGINX / "conf.d/limits.conf", "limit_req_zone $binary_remote_addr zone=clients:1m rate=9r/s;\n")
    (DATA / "dns-keys").write_bytes(DNS_SECRET)
    shutil.chown(DATA / "dns-keys", "hivemind")
    with running_node():
        run_ok("announce", "web", "8081")
        until("both instances are committed", lambda: list_ports("web") == ["8080", "8081"])
        write(NGINX / "conf.d/hivemind-files-8081.conf", "# A block of release 3.0.\nserver {\n    root /srv/web;\n}\n")
        output = save_backup(directory)
    return types.SimpleNamespace(directory=directory / "backup", key=directory / "cluster.key", files=files, output=output,
                                 restore=("restore", directory / "backup", "--key", directory / "cluster.key", "--no-resolver"))


@pytest.fixture(autouse=True)
def new_machine(saved):
    erase_node()


def test_the_backup_is_encrypted_and_warns_of_each_omitted_file(saved):
    for name in "large", "pipe", "loop", "planted":
        assert f"Warning: /etc/hivemind/{name} is not in the backup" in saved.output
    assert saved.output.count("Warning") == 4, saved.output
    for file in filter(pathlib.Path.is_file, saved.directory.rglob("*")):
        assert TOKEN.encode() not in file.read_bytes() and DNS_SECRET not in file.read_bytes(), file


def test_the_cluster_key_alone_restores_a_machine_with_another_host_name(saved):
    listing = run_ok(*saved.restore, "--dry-run")
    assert "/etc/hivemind/tokens\n" in listing and TOKEN not in listing and not CONFIGURATION.exists() and not RESTORED.exists()

    output = run_ok(*saved.restore)
    assert describe_files() == saved.files
    assert (DATA / "dns-keys").read_bytes() == DNS_SECRET and (DATA / "dns-keys").owner() == "hivemind"
    assert RESTORED.stat().st_mode & 0o777 == 0o700 and (RESTORED / "etc/nginx/conf.d/limits.conf").exists()
    for line in ("takes the name srv-1", "conf.d/web.yaml -> /srv/git/web.yaml", f"command: test -e /run/{ADDRESS}\n",
                 "admin.conf:1: root /srv/admin\n", "/etc/nginx/conf.d/limits.conf (missing)", "can hold restrictions", "COPY_TO=\n",
                 "hivemind announce web 8081 --files /srv/web\n"):
        assert line in output, output
    assert "/srv/old" not in output and "add_header" not in output and "no node is running" not in output, output
    with running_node():
        until("the announced instance of the declared service is back", lambda: list_ports("web") == ["8080", "8081"])


@pytest.mark.parametrize("stride", [7, pytest.param(1, marks=pytest.mark.full)])
def test_a_restore_can_be_repeated_after_every_write(saved, tmp_path, stride):
    counter = tmp_path / "counter"
    for number in itertools.count(1, stride):
        erase_node()
        counter.write_text(str(number))
        environment = {"PATH": f"{BUILD}/bin:{os.environ['PATH']}", "LD_PRELOAD": BUILD / "tests/system/clock.so", "HIVEMIND_CRASH": counter}
        if subprocess.run([HIVEMIND, *saved.restore], env=environment, capture_output=True, check=False).returncode != -signal.SIGKILL:
            break
        run_ok(*saved.restore)
        assert describe_files() == saved.files, number
        assert (DATA / "dns-keys").read_bytes() == DNS_SECRET and (DATA / "identity").exists() and (DATA / "host-announcements").exists()
    assert number > 2 * len(saved.files)


def test_a_damaged_or_foreign_archive_is_refused_before_any_change(saved, tmp_path):
    run_ok("init", "--name", "srv-1", "--no-resolver", "--address", ADDRESS, "--roles", "control")
    with running_node():
        save_backup(tmp_path)
    erase_node()
    foreign, intact = (tmp_path / "backup/machine").read_bytes(), (saved.directory / "machine").read_bytes()
    copy = shutil.copytree(saved.directory, tmp_path / "copy")
    restore = "restore", copy, "--key", saved.key, "--no-resolver", "--address", ADDRESS
    for content, cause in (intact[:-100], "truncated"), (b"", "truncated"), (corrupt_byte(intact, 999), "damaged"), (foreign, "from cluster"):
        (copy / "machine").write_bytes(content)
        result = run(*restore)
        assert result.returncode == 1 and cause in result.stderr and "--no-config" in result.stderr, result
        assert not CONFIGURATION.exists() and not RESTORED.exists() and not DATA.exists()
    run_ok(*restore, "--no-config")
    assert (DATA / "dns-keys").exists() and not (CONFIGURATION / "tokens").exists()


@pytest.mark.parametrize("option", ["--no-config", "--roles=control,host", "--zone=other.test", "--name=srv-2"])
def test_own_settings_prevent_the_installation(saved, option):
    output = run_ok(*saved.restore, "--address", ADDRESS, option)
    assert not (CONFIGURATION / "tokens").exists() and not (NGINX / "hivemind.d/admin.conf").exists()
    assert "/etc/nginx/hivemind.d/admin.conf (missing)" in output and "can hold restrictions" in output, output


def test_a_configured_machine_keeps_its_files(saved):
    run_ok(*saved.restore)
    (CONFIGURATION / "conf.d/web.yaml").unlink()
    write(CONFIGURATION / "tokens", "a newer token")
    run_ok("init", "--no-resolver", "--http-port", "8089", "--public-address", "none")
    files, newer_secret = describe_files(), os.urandom(32)
    (DATA / "dns-keys").write_bytes(newer_secret)
    output = run_ok(*saved.restore, "--replace")
    assert describe_files() == files and (DATA / "dns-keys").read_bytes() == newer_secret + DNS_SECRET
    assert "web.yaml (missing)" in output and "tokens (differs)" in output, output


def test_a_new_address_must_be_named_and_drops_the_public_address(saved):
    change_address("delete", ADDRESS)
    try:
        result = run(*saved.restore)
        assert result.returncode == 1 and "--address IP" in result.stderr and not CONFIGURATION.exists(), result
        output = run_ok(*saved.restore, "--address", NEW_ADDRESS)
    finally:
        change_address("add", ADDRESS)
    assert re.findall(r'^advertise: "?([\d.]+)', (CONFIGURATION / "hivemind.yaml").read_text(), re.M) == [NEW_ADDRESS]
    assert "public_address" not in NGINX_NODE.read_text() and "listen 8088;" in NGINX_SITES.read_text()
    old_lines = output.partition("still have the old address")[2]
    assert "conf.d/web.yaml:1: " in old_lines and "advertise" not in old_lines and f"--public-address {PUBLIC_ADDRESS}" in output, output


def test_a_file_that_nginx_rejects_is_kept_and_does_not_block_the_datasets(saved, tmp_path):
    run_ok(*saved.restore)
    shutil.copy(RESTORED / "etc/nginx/conf.d/limits.conf", NGINX / "conf.d")
    write(NGINX / "hivemind.d/limit.conf", "limit_req zone=clients;\n")
    write(CONFIGURATION / "conf.d/store.yaml", "roles: [store]\n")
    with running_node():
        until("the dataset exists", lambda: run("store", "create", "orders").returncode == 0)
        run_ok("store", "set", "orders", "first", "item=teapot")
        save_backup(tmp_path)
    erase_node()
    restore = "restore", tmp_path / "backup", "--key", saved.key, "--no-resolver"
    result = run(*restore)
    assert result.returncode == 1 and "/etc/nginx/hivemind.d/limit.conf\n" in result.stdout and str(RESTORED) in result.stdout, result
    with running_node():
        result = run(*restore)
        assert result.returncode == 1 and "teapot" in run("store", "list", "orders").stdout, result.stdout + result.stderr
        shutil.copy(RESTORED / "etc/nginx/conf.d/limits.conf", NGINX / "conf.d")
        run_ok(*restore)
    assert (NGINX / "hivemind.d/limit.conf").exists() and NGINX_SITES.exists()
    result = run(*restore)
    assert result.returncode != 0 and "the datasets are not restored yet. Start the node" in result.stderr, result


def test_a_service_without_its_block_fails_the_restore(saved, tmp_path):
    run_ok(*saved.restore)
    write(CONFIGURATION / "conf.d/blocks.yaml", """services:
      - {name: pages, port: 8090, files: /srv/missing}
      - {name: tool, port: 8091, tags: [hivemind.to=127.0.0.1:3000], check: {command: exit 0}}\n""")
    with running_node():
        run_ok("reload")
        write(NGINX / "conf.d/hivemind-files-8091.conf", "server { location / { proxy_pass http://127.0.0.1:3000; } }\n")
        save_backup(tmp_path)
    erase_node()
    restore = "restore", tmp_path / "backup", "--key", saved.key, "--no-resolver"
    block = NGINX / "conf.d/hivemind-files-8090.conf"
    write(block, "# The file of another program.\n")
    result = run(*restore)
    assert result.returncode == 1 and "service pages on port 8090" in result.stdout and "setup did not finish" in result.stderr, result
    block.unlink()
    output = run_ok(*restore)
    assert block.exists() and "hivemind announce tool 8091 --to 127.0.0.1:3000 --check 'exit 0'\n" in output, output

    # The block of a withdrawn service follows from its definition, so only the definition is worth copying.
    (CONFIGURATION / "conf.d/blocks.yaml").unlink()
    block.unlink()
    output = run_ok(*restore)
    assert "blocks.yaml (missing)" in output and block.name not in output, output


def test_one_of_several_control_nodes_must_be_named(tmp_path):
    with Cluster() as cluster:
        control = cluster.add("c1", free_ports(1)[0], "control", "control: {bootstrap: true}\n").start()
        until("the cluster has begun", control.is_healthy)
        run_ok("join", control.cli("token create", "--roles", "control,host").stdout.strip(), "--name", "srv-2", "--no-resolver")
        write(CONFIGURATION / "tokens", TOKEN)
        with running_node():
            until("the node has the state", lambda: run("control", "backup", tmp_path / "state").returncode == 0)
            save_backup(tmp_path)
    erase_node()
    restore = "restore", tmp_path / "backup", "--key", tmp_path / "cluster.key", "--no-resolver", "--address", ADDRESS
    result = run(*restore)
    assert result.returncode == 1 and "add --name srv-2" in result.stderr and not CONFIGURATION.exists(), result
    run_ok(*restore, "--dry-run")
    run_ok(*restore, "--name", "srv-2")
    assert (CONFIGURATION / "tokens").exists()
    erase_node()
    run_ok(*restore, "--no-config")


def test_an_autoscaler_needs_confirmation_and_a_nameless_node_keeps_its_name(saved, tmp_path):
    run_ok(*saved.restore)
    file = CONFIGURATION / "hivemind.yaml"
    with running_node():
        write(CONFIGURATION / "conf.d/scale.yaml", "roles: [autoscaler]\nautoscaler: {pools: [{service: web, min: 1, start: /bin/true, stop: /srv/stop}]}\n")
        write(file, file.read_text().replace("name: srv-1\n", ""))
        subprocess.run(["unshare", "--uts", "sh", "-c", 'hostname srv-1 && PATH=$0:$PATH hivemind backup', BUILD / "bin"], check=True)
    copy = shutil.copytree(BACKUPS, tmp_path / "backup")
    erase_node()
    restore = "restore", copy, "--key", saved.key, "--no-resolver"
    result = run(*restore)
    assert result.returncode == 1 and "role autoscaler" in result.stdout and not CONFIGURATION.exists(), result
    assert "stop: /srv/stop (does not exist)" in run(*restore, "--yes").stdout
    assert (CONFIGURATION / "conf.d/restored.yaml").read_text() == "name: srv-1\n"


def test_the_current_key_restores_a_state_from_before_a_rotation(saved, tmp_path):
    run_ok(*saved.restore)
    run_ok("keygen", "--cluster", tmp_path / "keys")
    for name, directory in ("cluster.key", CONFIGURATION), ("root.key", DATA):
        (directory / name).write_text((tmp_path / "keys" / name).read_text())
    shutil.copytree(saved.directory, BACKUPS, dirs_exist_ok=True)
    run_ok("control", "restore", BACKUPS / "control.backup", "--other-key", "--replace", "--yes")
    with running_node():
        save_backup(tmp_path)
    earlier = shutil.copy(saved.directory / "control.backup", tmp_path / "backup/control-3.backup")
    erase_node()
    run_ok("restore", earlier, "--key", tmp_path / "cluster.key", "--no-resolver")
    assert (CONFIGURATION / "tokens").exists() and (DATA / "dns-keys").read_bytes() == DNS_SECRET
    assert (DATA / "root.key").read_text() == (tmp_path / "keys/root.key").read_text()

    erase_node()
    assert "cannot open" in run_ok("restore", earlier, "--key", saved.key, "--no-resolver", "--address", ADDRESS)
    assert (DATA / "root.key").read_text() == (saved.directory / "root.key").read_text() and not (CONFIGURATION / "tokens").exists()


def test_the_backup_takes_the_configured_root_key_and_follows_no_link_to_secrets(saved):
    run_ok(*saved.restore)
    shutil.move(DATA / "root.key", "/srv/root.key")
    shutil.chown("/srv/root.key", "hivemind")
    write(CONFIGURATION / "conf.d/root.yaml", "control: {root_key: /srv/root.key}\n")
    write(pathlib.Path("/srv/private"), "x" * 32, 0o600)
    with running_node():
        (DATA / "dns-keys").unlink()
        (DATA / "dns-keys").symlink_to("/srv/private")
        result = run("backup")
    assert result.returncode == 1 and "cannot back up dns-keys" in result.stderr and not list(BACKUPS.glob("dns-keys*")), result
    assert (BACKUPS / "root.key").read_text() == (saved.directory / "root.key").read_text() and (BACKUPS / "machine").exists()


@pytest.mark.full
def test_this_and_the_previous_release_restore_each_others_backups(tmp_path):
    old_program = previous_release.build() / "bin/hivemind"

    def run_old(*words):
        environment = {"PATH": f"{old_program.parent}:{os.environ['PATH']}"}
        subprocess.run([old_program, *words], env=environment, stdin=subprocess.DEVNULL, check=True)

    options = "--name", "srv-1", "--no-resolver", "--address", ADDRESS, "--roles", "control,host"
    run_old("init", *options)
    with running_node(old_program):
        run_old("announce", "web", "8081")
        until("the instance is committed", lambda: list_ports("web") == ["8081"])
        run_old("backup")
    old_backup, key = shutil.copytree(BACKUPS, tmp_path / "old"), shutil.copy(CONFIGURATION / "cluster.key", tmp_path)
    erase_node()
    assert "upgrade hold" in run_ok("restore", old_backup, "--key", key, *options)
    with running_node():
        until("this release has the instance", lambda: list_ports("web") == ["8081"])
        save_backup(tmp_path)
    erase_node()
    run_old("restore", tmp_path / "backup", "--key", key, *options)
    with running_node(old_program):
        until("the previous release has the instance", lambda: list_ports("web") == ["8081"])


def test_a_machine_without_role_control_is_replaced_from_its_backup(tmp_path):
    with Cluster() as cluster:
        control = cluster.add("c1", free_ports(1)[0], "control", "control: {bootstrap: true}\n").start()
        until("the cluster has begun", control.is_healthy)

        def join(*options, token):
            return run_ok("join", control.cli("token create", *token).stdout.strip(), "--no-resolver", *options)

        join("--name", "web-1", "--roles", "dns,host", token=[])
        write(CONFIGURATION / "conf.d/web.yaml", "restart_grace: 1s\nservices: [{name: web, port: 8080}]\n")
        pathlib.Path("/var/lib/hivemind/web-1/dns-keys").write_bytes(DNS_SECRET)
        with running_node():
            run_ok("announce", "web", "8081")
            until("the announcement is stored", pathlib.Path("/var/lib/hivemind/web-1/host-announcements").exists)
            save_backup(tmp_path)
        assert sorted(file.name.partition("-")[0] for file in BACKUPS.iterdir()) == ["dns", "machine", "origin"]
        files = describe_files()
        erase_node()
        assert "join TOKEN --restore" in run("restore", tmp_path / "backup").stderr

        join("--restore", tmp_path / "backup", token=["--like", "web-1"])
        assert describe_files() == files and pathlib.Path("/var/lib/hivemind/web-1/dns-keys").read_bytes() == DNS_SECRET
        with running_node():
            until("both instances are back", lambda: list_ports("web") == ["8080", "8081"])
