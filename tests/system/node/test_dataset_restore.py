"""`backup restore`, the last step of `hivemind restore`, with real nodes."""

import gzip
import json
import shutil
import subprocess

import pytest

from cluster import ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until
from paths import ROOT
from secure import run_ok

SCRIPT = ROOT / "modules/commands/setup/backup.sh"


def run_as_on_machine(cluster, node, command):
    """Runs a shell command with a private /var, and with the node's socket in /run/hivemind."""
    script = (f"mount --bind {cluster.dir}/var /var; mount -t tmpfs none /run; mkdir /run/hivemind; "
              f"ln -s {node.socket} /run/hivemind; {command}")
    environment = {**ENVIRONMENT, "PATH": f"{cluster.dir}/bin:{HIVEMIND.parent}:{ENVIRONMENT['PATH']}"}
    return subprocess.run(["unshare", "--mount", "sh", "-ec", script], env=environment, text=True, capture_output=True, check=False)


def read_state(node, dataset):
    return node.cli("store get", dataset, "order", "state").stdout.strip()


@pytest.mark.needs("mounts")
def test_a_restore_recreates_only_the_datasets_of_the_restoring_machine():
    with Cluster() as cluster:
        dumps = cluster.dir / "operator's copy/store"
        for directory in dumps, cluster.dir / "var", cluster.dir / "bin":
            directory.mkdir(parents=True)
        (cluster.dir / "bin/systemctl").symlink_to("/bin/true")
        ports = free_ports(2)
        restoring = cluster.add("c1", ports[0], "control, store", "control: {bootstrap: true}\n").start()
        until("c1 is healthy", restoring.is_healthy)
        for dataset in "faulty", "local", "lost", "stopped", "unsaved":
            until(f"{dataset} is created", lambda: restoring.cli("store create", dataset, "--replicas", "1").returncode == 0)
            until(f"{dataset} has a row", lambda: restoring.cli("store set", dataset, "order", "state=open").returncode == 0)
            rows = ('{"put": "bad", "row": {"": 1}}\n' if dataset == "faulty" else "") + run_ok(restoring, "store export", dataset)
            if dataset != "unsaved":
                (dumps / f"{dataset}.gz").write_bytes(gzip.compress(rows.encode()))
        other = cluster.add("c2", ports[1], "control, store", f"join: [127.0.0.1:{ports[0]}]\n").start()
        for dataset in "lost", "stopped":
            until("c2 gets a replica", lambda: restoring.cli("store add", dataset, "c2").returncode == 0)
        for dataset in "lost", "stopped":
            until("c2 has the row", lambda: other.facts().get(f"store.{dataset}") == "ready")
        backup = dumps.parent / "control.backup"
        run_ok(restoring, "control backup", backup)
        until("the row has changed", lambda: "2 of 2" in other.cli("store set", "stopped", "order", "state=paid").stdout)

        other.kill()
        restoring.kill()
        shutil.rmtree(restoring.data / "store")
        assert hivemind("control", "rejoin", "--yes", "--force", "-c", other.file).returncode == 0
        assert hivemind("control", "restore", backup, "--replace", "--yes", "-c", restoring.file).returncode == 0
        until("c1 is restored", restoring.start().is_healthy)
        done = run_as_on_machine(cluster, restoring, f'{SCRIPT} restore "{dumps.parent}"')
        assert done.returncode == 1 and "line 1 was refused" in done.stderr and "these datasets: faulty." in done.stderr, done
        assert read_state(restoring, "faulty") == read_state(restoring, "local") == "open"
        assert "dataset stopped returns if its replicas on c2 still exist." in done.stdout, done
        assert "dataset unsaved has no running replica" in done.stdout, done
        assert (cluster.dir / "var/backups/hivemind/store/stopped.gz").exists(), "the next backup would lack the rows"

        (cluster.dir / "var/backups/hivemind/rows-of-faulty").unlink()
        command, = (line for line in done.stdout.splitlines() if "store drop lost" in line)
        done = run_as_on_machine(cluster, restoring, command)
        assert done.returncode == 0 and read_state(restoring, "lost") == "open", done

        other.start()
        until("the stopped replica returns with its newer row", lambda: read_state(restoring, "stopped") == "paid", 30)


# Runs a command, and kills the restore if the arguments begin with $KILL_AFTER. Such an import gets only 300 lines.
INTERRUPTING_PROGRAM = f"""#!/bin/sh
case "$*" in "$KILL_AFTER"*) ;; *) exec {HIVEMIND} "$@" ;; esac
head -n 300 | {HIVEMIND} "$@"
kill -9 0
"""


@pytest.mark.needs("mounts")
def test_an_interrupted_restore_continues_but_never_into_a_live_dataset():
    with Cluster() as cluster:
        dumps, progress = cluster.dir / "copy/store", cluster.dir / "var/backups/hivemind/rows-of-jobs"
        for directory in dumps, cluster.dir / "var", cluster.dir / "bin", cluster.dir / "interrupting":
            directory.mkdir(parents=True)
        (cluster.dir / "bin/systemctl").symlink_to("/bin/true")
        (cluster.dir / "interrupting/hivemind").write_text(INTERRUPTING_PROGRAM)
        (cluster.dir / "interrupting/hivemind").chmod(0o755)
        node = cluster.add("c1", free_ports(1)[0], "control, store", "control: {bootstrap: true}\n").start()
        until("c1 is healthy", node.is_healthy)
        saved = {f'{number:03} "\\é': "open" for number in range(500)}
        first, second, *_, last = saved
        repeat = f"{SCRIPT} restore {dumps.parent}"

        def save_dump(rows):
            lines = (json.dumps({"put": key, "row": {"state": state}}) + "\n" for key, state in rows.items())
            assert run_as_on_machine(cluster, node, "hivemind store import source <<'END'\n" + "".join(lines) + "END").returncode == 0
            (dumps / "jobs.gz").write_bytes(gzip.compress(run_ok(node, "store export source").encode()))

        def create(dataset):
            until(f"{dataset} is created", lambda: node.cli("store create", dataset).returncode == 0)
            until(f"{dataset} responds", lambda: node.cli("store list", dataset).returncode == 0)

        def drop():
            run_ok(node, "store drop jobs --yes")
            until("jobs is dropped", lambda: "jobs" not in run_ok(node, "store status"))

        def read_rows():
            return {line["put"]: line["row"]["state"] for line in map(json.loads, run_ok(node, "store export jobs").splitlines())}

        def run_restore(command):
            done = run_as_on_machine(cluster, node, command)
            assert done.returncode == 0, done
            return done.stdout

        def interrupt(words):
            variables = f"PATH={cluster.dir}/interrupting:$PATH KILL_AFTER='{words}'"
            done = run_as_on_machine(cluster, node, f"{variables} setsid --wait {SCRIPT} rows {dumps.parent} jobs </dev/null")
            assert done.returncode and progress.exists(), done

        create("source")
        save_dump(saved)

        # The jobs were completed after the backup.
        create("jobs")
        output = run_restore(repeat)
        assert read_rows() == {} and "dataset jobs is available, and stays empty" in output, output
        run_restore(output.splitlines()[-1])
        assert read_rows() == saved
        run_ok(node, "store delete jobs", first)
        output = run_restore(f"{SCRIPT} rows {dumps.parent} jobs")
        assert first not in read_rows() and output.endswith("  # deletes the current rows\n"), output

        drop()
        interrupt("store create")
        run_restore(repeat)
        assert read_rows() == saved and not progress.exists()

        # The application works on between the interruption and the repetition.
        drop()
        interrupt("store import")
        assert len(read_rows()) == 300
        run_ok(node, "store delete jobs", first)
        for key in second, last:
            run_ok(node, "store set jobs", key, "state=done")
        run_restore(repeat)
        assert read_rows() == {key: state for key, state in saved.items() if key != first} | {second: "done", last: "done"}

        # The restore of another backup does not continue the interrupted restore.
        drop()
        interrupt("store create")
        save_dump({"later": "open"})
        output = run_restore(repeat)
        assert read_rows() == {} and "An earlier restore of dataset jobs is incomplete" in output, output

        # The restore was about to drop the dataset, whose replica has then returned.
        progress.write_text("dropped\n")
        run_restore(repeat)
        assert read_rows() == {} and not progress.exists()


@pytest.mark.full
@pytest.mark.needs("mounts")
def test_a_restore_undoes_only_later_drops_and_deletes_no_live_file():
    with Cluster() as cluster:
        dumps = cluster.dir / "copy/store"
        for directory in dumps, cluster.dir / "var", cluster.dir / "bin":
            directory.mkdir(parents=True)
        (cluster.dir / "bin/systemctl").symlink_to("/bin/true")
        ports = free_ports(2)
        restoring = cluster.add("c1", ports[0], "control, store", "control: {bootstrap: true}\n").start()
        until("c1 is healthy", restoring.is_healthy)

        def create(dataset, state):
            until(f"{dataset} is created", lambda: restoring.cli("store create", dataset).returncode == 0)
            until(f"{dataset} has a row", lambda: restoring.cli("store set", dataset, "order", f"state={state}").returncode == 0)

        def list_fixes():
            lines = restoring.cli("status").stdout.splitlines()
            return {line.split()[2].rstrip(":"): line.partition("; ")[2].replace("/root/", f"{cluster.dir}/")
                    for line in lines if "a leftover file" in line}

        for dataset in "live", "mistake", "recreated", "retired":
            create(dataset, "open")
            (dumps / f"{dataset}.gz").write_bytes(gzip.compress(run_ok(restoring, "store export", dataset).encode()))
        run_ok(restoring, "store drop", "retired", "--yes")
        other = cluster.add("c2", ports[1], "control, store", f"join: [127.0.0.1:{ports[0]}]\n").start()
        for dataset in "mistake", "recreated":
            until("c2 gets a replica", lambda: restoring.cli("store add", dataset, "c2").returncode == 0)
        backup = dumps.parent / "control.backup"
        run_ok(restoring, "control backup", backup)
        for dataset in "mistake", "recreated":
            run_ok(restoring, "store drop", dataset, "--yes")
        for dataset in "later", "recreated":
            create(dataset, "paid")
        run_ok(restoring, "store set", "live", "order", "state=paid")
        other.kill()
        restoring.stop()
        assert hivemind("control", "restore", backup, "--replace", "--yes", "-c", restoring.file).returncode == 0
        restoring.start()

        def has_reclaimed():
            assert "live" not in list_fixes(), "the advice would delete a replica"
            return restoring.facts().get("store.live") == "ready"

        until("c1 reclaims its replica", has_reclaimed)
        until("doctor names the drop", lambda: "dataset mistake is lost: it was dropped after the backup"
              in hivemind("doctor", "-c", restoring.file).stdout, 60)
        done = run_as_on_machine(cluster, restoring, f"{SCRIPT} restore {dumps.parent}")
        assert done.returncode == 0 and read_state(restoring, "mistake") == read_state(restoring, "recreated") == "open", done
        assert "retired" not in run_ok(restoring, "store status"), done
        command, = (line for line in done.stdout.splitlines() if line.endswith(" retired"))
        assert run_as_on_machine(cluster, restoring, command).returncode == 0 and read_state(restoring, "retired") == "open"

        fixes = list_fixes()
        assert sorted(fixes) == ["later", "recreated"], fixes
        if shutil.which("sqlite3"):
            (leftover,), (live,) = ((restoring.data / "store").glob(f"{dataset}-*.db") for dataset in ("later", "live"))
            outdated = fixes["later"].replace(str(leftover), str(live)).replace("d=later", "d=live")
            done = run_as_on_machine(cluster, restoring, outdated)
            assert done.returncode and "not a leftover file" in done.stdout and live.exists(), done
            done = run_as_on_machine(cluster, restoring, fixes["later"])
            assert done.returncode == 0 and read_state(restoring, "later") == "paid" and not leftover.exists(), done
