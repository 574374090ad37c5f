"""`hivemind rotate-keys` without systemd. test_recipes.py tests the restarts by systemd, and the Ansible playbook."""

import fcntl
import os
import shutil
import signal
import subprocess

import pytest

from cluster import ENVIRONMENT, HIVEMIND, hivemind, until
from namespaces import unshare_command
from root_key_cluster import Machines, generate

NOBODY = 65534


def describe_file(path):
    about = path.stat()
    return about.st_uid, about.st_gid, about.st_mode


@pytest.mark.needs("root")
def test_rotation_rounds_update_the_key_file_safely():
    with Machines() as cluster:
        new, other = generate(cluster.dir / "new"), generate(cluster.dir / "other")
        key, link = cluster.keys / "cluster.key", cluster.dir / "link"
        old_line, new_line = key.read_text(), (new / "cluster.key").read_text()
        link.symlink_to(key)
        key.chmod(0o640)
        os.chown(key, NOBODY, NOBODY)
        before = describe_file(key)
        config = cluster.dir / "node.yaml"
        config.write_text(f"name: h1\nroles: [host]\nkey_file: {link}\nsocket: {cluster.dir}/none\n")

        def expect(round_name, content, error=None, *options, directory=new):
            result = hivemind("rotate-keys", round_name, directory, "--config", config, *options)
            assert (result.returncode, key.read_text()) == (1 if error else 0, content) and (error or "") in result.stderr, result
            assert link.is_symlink() and describe_file(key) == before

        expect("use", old_line, "has not completed round `add`")
        expect("finish", old_line, "has not completed round `add`", "--resume")
        expect("add", old_line, "may belong to two clusters", "--key", other / "cluster.key")
        shutil.copy(new / "root.key", other)
        expect("add", old_line, "does not belong", directory=other)
        (other / "root.key").unlink()
        lock = os.open(new, os.O_RDONLY)
        fcntl.flock(lock, fcntl.LOCK_EX)
        expect("add", old_line, "another round is running")
        os.close(lock)
        key.with_name(".cluster.key.new").write_text("left by an interrupted round")
        for _ in range(2):
            expect("add", old_line + new_line)
        expect("add", old_line + new_line, "another rotation is in progress", directory=other)
        for directory in new, other:
            for _ in range(2):
                expect("undo", old_line, directory=directory)
            expect("add", old_line + new_line)
        expect("finish", old_line + new_line, "has not completed round `use`")
        for _ in range(2):
            expect("use", new_line + old_line)
        expect("add", new_line + old_line, "has already reached round `use`")
        expect("undo", new_line + old_line, "only round `add` can be undone")
        expect("add", new_line + old_line, None, "--resume")
        config.write_text(config.read_text() + "unknown: 1\n")
        expect("finish", new_line + old_line, "could not restart")
        config.write_text(config.read_text().replace("unknown: 1\n", ""))
        for _ in range(2):
            expect("finish", new_line)
        expect("use", new_line, "has already reached round `finish`")
        assert not list(cluster.keys.glob(".*"))


def test_running_nodes_follow_the_rotation_rounds():
    """The control node has `control.root_key`, and the host misses the whole rotation."""
    with Machines() as cluster:
        root = cluster.keys / "root.key"
        control = cluster.machine("c1", "control", text=f"control: {{bootstrap: true, root_key: {root}}}\n")
        until("the cluster is bootstrapped", control.start().is_healthy)
        host = cluster.join("h1", "host", control)
        host.stop()
        new = generate(cluster.dir / "new")
        old_keys = {"cluster.key": control.key.read_text(), "root.key": root.read_text()}
        secrets = [text.removeprefix("root:")[:32] for text in (*old_keys.values(), *(file.read_text() for file in new.glob("*.key")))]

        def run_round(node, round_name, code, phrase, *options):
            result = hivemind("rotate-keys", round_name, new, "--config", node.file, *options, timeout=90)
            output = result.stdout + result.stderr
            assert result.returncode == code and phrase in output and not any(secret in output for secret in secrets), result

        def restart(node):
            node.stop()
            until(f"{node.name} responds", node.start().facts)

        shutil.move(new / "root.key", cluster.dir / "saved")
        run_round(control, "add", 1, "needs the new root key")
        assert control.key.read_text() == old_keys["cluster.key"]
        shutil.move(cluster.dir / "saved", new / "root.key")
        run_round(control, "add", 0, "restart node c1 now")
        previous, = new.glob("previous-*")
        assert {file.name: file.read_text() for file in previous.iterdir()} == old_keys and root.read_text() == old_keys["root.key"]
        assert previous.name == f"previous-{control.facts()['cluster_key']}" and (previous / "root.key").stat().st_mode & 0o077 == 0
        run_round(control, "use", 0, "node c1 was not restarted in round `add`")
        run_round(control, "finish", 1, "node c1 has not loaded the keys of round `use`")
        restart(control)
        run_round(control, "use", 0, "node c1 is healthy")
        run_round(control, "finish", 0, "restart node c1 now")
        restart(control)
        run_round(control, "finish", 0, "node c1 is healthy")
        facts = control.facts()
        assert root.read_text() == (new / "root.key").read_text() and facts["root_key"] == "present" and "cluster_key.second" not in facts

        run_round(host, "add", 0, "loads the keys when it next starts")
        until("the host responds", host.start().facts)
        run_round(host, "add", 1, "has loaded the keys, but is not healthy", "--timeout", "200ms")
        for round_name in "use", "finish":
            run_round(host, round_name, 0, "restart node h1 now")
            restart(host)
            run_round(host, round_name, 0, "node h1 is healthy")
        assert host.facts()["cluster_key"] == facts["cluster_key"]


def complete_round(node, round_name, directory, *options):
    """Runs a round, restarts the node, and returns the warnings."""
    result = hivemind("rotate-keys", round_name, directory, "--config", node.file, *options, timeout=90)
    assert result.returncode == 0, result
    node.stop()
    until(f"{node.name} is healthy", node.start().is_healthy, 60)
    return result.stderr


def expect_refusal(node, round_name, directory, phrase):
    before = node.key.read_text()
    result = hivemind("rotate-keys", round_name, directory, "--config", node.file, timeout=90)
    assert result.returncode == 1 and phrase in result.stderr and node.key.read_text() == before, result


def run_doctor(node):
    return " ".join(hivemind("doctor", "--config", node.file, timeout=90).stdout.split())


def test_rounds_refuse_to_lock_out_a_member():
    with Machines() as cluster:
        control = cluster.init()
        host = cluster.join("h1", "host", control)
        new, wrong = generate(cluster.dir / "new"), generate(cluster.dir / "wrong")
        complete_round(control, "add", new)
        complete_round(host, "add", wrong)
        expect_refusal(control, "use", new, ": h1. Complete round `add`")
        expect_refusal(host, "use", wrong, ": c1. Complete round `add`")
        assert "is not accepted by c1" in run_doctor(host)
        expect_refusal(host, "add", new, f"hivemind rotate-keys undo {new}")
        complete_round(host, "undo", new)
        complete_round(host, "add", new)
        assert "warning" not in complete_round(control, "use", new)
        expect_refusal(control, "finish", new, ": h1. Complete round `use`")
        expect_refusal(host, "undo", new, ": c1. Complete the rotation")

        control.process.send_signal(signal.SIGSTOP)
        result = hivemind("rotate-keys", "use", new, "--config", host.file, timeout=90)
        control.process.send_signal(signal.SIGCONT)
        assert result.returncode == 0 and "do not respond: c1" in result.stderr, result


@pytest.mark.needs("mounts")
def test_nodes_of_the_same_machine_do_not_block_a_round():
    """No node is restarted after round `add`, so no node accepts the new key. Round `use` changes the keys of both nodes."""
    with Machines() as cluster:
        control = cluster.init()
        host = cluster.join("h1", "host", control)
        new = generate(cluster.dir / "new")
        both_keys = (new / "cluster.key").read_text() + control.key.read_text()

        def run_round(round_name, *local_nodes):
            copies = "; ".join(f"cp {node.file} /etc/hivemind/{node.name}.yaml" for node in local_nodes)
            script = f'mount -t tmpfs none /etc; mkdir /etc/hivemind; {copies}; exec "$@"'
            command = [*unshare_command(["mount"]), "sh", "-ec", script, "sh", HIVEMIND, "rotate-keys", round_name, new]
            return subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, timeout=90, check=False)

        result = run_round("add", control, host)
        assert result.returncode == 0, result
        result = run_round("use", control)
        assert result.returncode == 1 and ": h1. Complete round `add`" in result.stderr, result
        result = run_round("use", control, host)
        assert result.returncode == 0, result
        assert control.key.read_text() == host.key.read_text() == both_keys


@pytest.mark.full
def test_doctor_names_the_key_after_a_forced_round():
    with Machines() as cluster:
        control = cluster.init()
        host = cluster.join("h1", "host", control)
        new = generate(cluster.dir / "new")
        complete_round(control, "add", new)
        assert ": h1." in complete_round(control, "use", new, "--force")
        for _ in "as a member", "after a restart":
            report = run_doctor(host)
            assert f"lacks the cluster key {control.facts()['cluster_key']}" in report and "do not arrive" not in report, report
            host.stop()
            until("the host responds", host.start().facts)
        complete_round(host, "add", new)


def test_the_root_key_is_safe_in_a_hostile_data_directory():
    """The node's user owns the data directory, and must not make root overwrite another file."""
    with Machines() as cluster:
        control, new, victim = cluster.init(), generate(cluster.dir / "new"), cluster.dir / "victim"
        control.stop()
        victim.write_text("unchanged")
        control.root.unlink()
        for name in "root.key", ".root.key.new":
            (control.data / name).symlink_to(victim)
        for round_name in "add", "use":
            result = hivemind("rotate-keys", round_name, new, "--config", control.file)
            assert result.returncode == 0, result
        assert victim.read_text() == "unchanged" and control.root.lstat().st_mode & 0o777 == 0o600
        assert control.root.read_text() == (new / "root.key").read_text()
