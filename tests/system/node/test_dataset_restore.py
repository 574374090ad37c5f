"""`hivemind store backup`, `hivemind store restore`, and the script that calls them, with real nodes."""

import contextlib
import gzip
import json
import os
import pty
import select
import shlex
import shutil
import signal
import socket
import subprocess

import pytest

import previous_release
from cluster import DEADLINE_S, ENVIRONMENT, HIVEMIND, Cluster, free_ports, hivemind, until
from paths import ROOT
from secure import run_ok

SCRIPT = ROOT / "modules/commands/setup/backup.sh"
BATCH_ROWS = 500

pytestmark = pytest.mark.needs("mounts")


def start_on_machine(cluster, node, command, **streams):
    """Starts a shell command with a private /var, and with the node's socket in /run/hivemind."""
    if not (cluster.dir / "bin").exists():
        (cluster.dir / "bin").mkdir()
        (cluster.dir / "var").mkdir()
        (cluster.dir / "bin/systemctl").write_text(f'#!/bin/sh\necho "$*" >>{cluster.dir}/systemctl.log\n')
        (cluster.dir / "bin/systemctl").chmod(0o755)
    script = (f"mount --bind {cluster.dir}/var /var; mount -t tmpfs none /run; mkdir /run/hivemind; "
              f"ln -s {node.socket} /run/hivemind; {command}")
    environment = {**ENVIRONMENT, "PATH": f"{cluster.dir}/bin:{HIVEMIND.parent}:{ENVIRONMENT['PATH']}", "HIVEMIND_SOCKET": str(node.socket)}
    return subprocess.Popen(["unshare", "--mount", "sh", "-ec", script], env=environment, text=True,
                            **{"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **streams})


def run_as_on_machine(cluster, node, command):
    with start_on_machine(cluster, node, command) as process:
        stdout, stderr = process.communicate()
    return subprocess.CompletedProcess(command, process.returncode, stdout, stderr)


def run_successfully(node, command):
    done = run_as_on_machine(node.cluster, node, command)
    assert done.returncode == 0, done
    return done.stdout


def start_single_node(cluster):
    node = cluster.add("c1", free_ports(1)[0], "control, store", "control: {bootstrap: true}\n").start()
    until("c1 is healthy", node.is_healthy)
    return node


@pytest.fixture(scope="module")
def node():
    """Each test uses datasets of its own."""
    with Cluster() as cluster:
        yield start_single_node(cluster)


def restore_state(node, backup):
    assert hivemind("control", "restore", backup, "--replace", "--yes", "-c", node.file).returncode == 0
    until("the node is restored", node.start().is_healthy)


def create_dataset(node, dataset, *options):
    until(f"{dataset} is created", lambda: node.cli("store create", dataset, *options).returncode == 0)
    until(f"{dataset} responds", lambda: node.cli("store list", dataset).returncode == 0)


def drop_dataset(node, dataset):
    run_ok(node, "store drop", dataset, "--yes")
    until(f"{dataset} is dropped", lambda: node.cli("store status", dataset).returncode == 3)


def format_lines(lines):
    return "".join(json.dumps(line) + "\n" for line in lines)


def list_puts(states):
    return [{"put": key, "row": {"state": state}} for key, state in states.items()]


def write_dump(directory, dataset, lines):
    """The format is that of every release since 2.0.0."""
    (directory / "store").mkdir(parents=True, exist_ok=True)
    (directory / f"store/{dataset}.gz").write_bytes(gzip.compress(format_lines(lines).encode()))


def change_rows(node, dataset, lines):
    subprocess.run([HIVEMIND, "store", "import", dataset, "--socket", node.socket], input=format_lines(lines), text=True,
                   env=ENVIRONMENT, stdout=subprocess.DEVNULL, check=True)


def read_states(node, dataset):
    """Returns None if the dataset does not exist, or has no replica."""
    status = node.json("store status", dataset)
    if not status or status[0]["replicas"][0]["state"] == "gone":
        return None
    return {line["put"]: line["row"]["state"] for line in map(json.loads, run_ok(node, "store export", dataset).splitlines())}


def find_command(output, dataset):
    command, = (line for line in output.splitlines() if line.startswith("    ") and dataset in shlex.split(line, comments=True))
    return command


def interrupt_restore(node, arguments, is_due, number=signal.SIGKILL):
    """Runs `store restore` through a relay, and signals the command when is_due(TURN) is first true. Each request and each response
    is a turn. After SIGKILL, the message of that turn is not delivered. Returns the exit code."""
    path = node.cluster.dir / "relay.sock"
    path.unlink(missing_ok=True)
    with socket.socket(socket.AF_UNIX) as listener, socket.socket(socket.AF_UNIX) as server:
        listener.bind(str(path))
        listener.listen()
        listener.settimeout(DEADLINE_S)
        server.connect(str(node.socket))
        with start_on_machine(node.cluster, node, f"exec hivemind store restore {arguments} --socket {path}") as process:
            with listener.accept()[0] as client:
                turn, sender, has_signaled = 0, server, False
                while True:
                    readable = select.select([client, server], [], [], 3 * DEADLINE_S)[0][0]
                    if readable is not sender:
                        turn, sender = turn + 1, readable
                    if not (data := readable.recv(1 << 20)):
                        break
                    if not has_signaled and is_due(turn):
                        has_signaled = True
                        process.send_signal(number)
                        if number == signal.SIGKILL:
                            process.wait()
                            break
                    (server if readable is client else client).sendall(data)
            process.communicate()
    return process.returncode


def read_state(node, dataset):
    return node.cli("store get", dataset, "order", "state").stdout.strip()


def test_a_restore_beside_another_store_node_recreates_only_named_datasets():
    with Cluster() as cluster:
        dumps = cluster.dir / "operator's copy/store"
        dumps.mkdir(parents=True)
        ports = free_ports(2)
        restoring = cluster.add("c1", ports[0], "control, store", "control: {bootstrap: true}\n").start()
        until("c1 is healthy", restoring.is_healthy)
        for dataset in "local", "lost", "stopped", "unsaved":
            until(f"{dataset} is created", lambda: restoring.cli("store create", dataset, "--replicas", "1").returncode == 0)
            until(f"{dataset} has a row", lambda: restoring.cli("store set", dataset, "order", "state=open").returncode == 0)
        run_successfully(restoring, f'hivemind store backup "{dumps.parent}"')
        (dumps / "unsaved.gz").unlink()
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
        restore_state(restoring, backup)
        output = run_successfully(restoring, f'{SCRIPT} restore "{dumps.parent}"')
        assert "dataset local has lost its replica on this machine, but may have moved" in output, output
        assert "dataset stopped returns if its replicas on c1, c2 still exist." in output, output
        assert "dataset unsaved has no running replica" in output, output
        assert (cluster.dir / "var/backups/hivemind/store/stopped.gz").exists(), "the next backup would lack the rows"

        done = run_as_on_machine(cluster, restoring, f'hivemind store restore "{dumps.parent}" local')
        assert done.returncode == 1 and "--yes" in done.stderr and read_states(restoring, "local") is None, done
        run_successfully(restoring, find_command(output, "local"))
        # The command that release 3.0 has printed.
        run_successfully(restoring, f'hivemind store drop lost --yes && {SCRIPT} rows "{dumps.parent}"')
        assert read_state(restoring, "local") == read_state(restoring, "lost") == "open"
        counts = {status["dataset"]: status["replica_count"] for status in restoring.json("store status")}
        assert (counts["local"], counts["lost"]) == (1, 2), counts

        other.start()
        until("the stopped replica returns with its newer row", lambda: read_state(restoring, "stopped") == "paid", 30)
        assert "dataset stopped keeps its current rows" in run_successfully(restoring, f'{SCRIPT} rows "{dumps.parent}"')
        run_ok(restoring, "store drop unsaved --yes")
        until("the backup succeeds", lambda: run_as_on_machine(cluster, restoring, "hivemind store backup /var/backups/hivemind").returncode == 0)
        assert not list(cluster.dir.glob("var/backups/hivemind/deferred-*"))


def test_a_restore_continues_after_a_kill_at_any_step():
    saved = {f'{number:03} "\\é': "open" for number in range(BATCH_ROWS + 2)}
    first, second, *_, last = saved
    with Cluster() as cluster:
        node = start_single_node(cluster)
        copy, backup = cluster.dir / "copy", cluster.dir / "control.backup"
        datasets = [f"jobs{turn}" for turn in range(1, 31)]  # a restore takes 22 turns, unless it has to wait
        for dataset in datasets:
            until(f"{dataset} is created", lambda: node.cli("store create", dataset, "--replicas", "1").returncode == 0)
            write_dump(copy, dataset, list_puts(saved))
        run_ok(node, "control backup", backup)
        node.kill()
        shutil.rmtree(node.data / "store")
        restore_state(node, backup)

        expected, row_counts = {}, set()
        for fatal_turn, dataset in enumerate(datasets, 1):
            write_dump(cluster.dir / dataset, dataset, list_puts(saved))
            interrupt_restore(node, cluster.dir / dataset, lambda turn: turn == fatal_turn)
            expected[dataset] = dict(saved)
            rows = read_states(node, dataset)
            row_counts.add(None if rows is None else len(rows))
            if rows is not None:  # the application works on
                change_rows(node, dataset, list_puts({second: "done", last: "done"}) + [{"delete": first}] * (first in rows))
                expected[dataset] |= {second: "done", last: "done"}
                if first in rows:
                    del expected[dataset][first]
        assert {None, 0, len(saved)} <= row_counts, "the kills have missed a step"

        output = run_successfully(node, f"{SCRIPT} restore {copy}")
        for dataset in datasets:
            assert read_states(node, dataset) == expected[dataset], (dataset, output)
        assert {status["replica_count"] for status in node.json("store status")} == {1}
        assert not list(cluster.dir.glob("var/backups/hivemind/rows-of-*"))

        # The rows now have another dataset ID than the backup's record, and are newer than the dump.
        dataset = datasets[0]
        change_rows(node, dataset, list_puts({first: "paid"}))
        node.stop()
        restore_state(node, backup)
        result, = (one for one in json.loads(run_successfully(node, f"hivemind store restore {cluster.dir / dataset} --format json"))
                   if one["result"] != "no_dump")
        assert (result["result"], result["reason"]) == ("deferred", "leftover_file") and read_states(node, dataset) is None, result
        if shutil.which("sqlite3"):
            for command in result["commands"]:
                run_successfully(node, command.replace("/root/", f"{cluster.dir}/"))
            assert read_states(node, dataset) == saved | {first: "paid"}


def test_an_available_dataset_changes_only_if_it_is_named(node, tmp_path):
    saved = {"a": "open", "b": "open", "c": "open"}
    write_dump(tmp_path, "queue", [*list_puts(saved), {"put": "expired", "row": {"until": 1}}])
    create_dataset(node, "queue")
    output = run_successfully(node, f"{SCRIPT} restore {tmp_path}")
    assert read_states(node, "queue") == {} and "dataset queue is available, and stays empty" in output, output
    assert "3 rows imported, 1 skipped" in run_successfully(node, find_command(output, "queue"))

    change_rows(node, "queue", [{"delete": "a"}, *list_puts({"b": "done"})])
    output = run_successfully(node, f"hivemind store restore {tmp_path}")
    done = run_as_on_machine(node.cluster, node, f"hivemind store restore {tmp_path} queue")
    assert done.returncode == 1 and read_states(node, "queue") == {"b": "done", "c": "open"}, done
    run_successfully(node, find_command(output, "queue"))
    assert read_states(node, "queue") == saved | {"b": "done"}


def test_an_import_continues_only_with_its_own_dump_and_dataset(node, tmp_path):
    saved = {f"{number:04}": "open" for number in range(2 * BATCH_ROWS)}
    progress = node.cluster.dir / "var/backups/hivemind/rows-of-orders"
    write_dump(tmp_path, "orders", list_puts(saved))

    def has_begun(_):
        return progress.exists() and progress.read_text().splitlines()[-1].startswith(f"0 {BATCH_ROWS} ")

    # The batch is finished before the signal takes effect.
    assert interrupt_restore(node, f"{tmp_path} orders", has_begun, signal.SIGTERM) == -signal.SIGTERM
    assert len(read_states(node, "orders")) == BATCH_ROWS
    assert progress.read_text().splitlines()[-1].startswith(f"{BATCH_ROWS} {BATCH_ROWS} ")
    done = run_as_on_machine(node.cluster, node, f"hivemind store backup {tmp_path}/next")
    assert done.returncode == 1 and "these datasets: orders." in done.stderr and not (tmp_path / "next/store/orders.gz").exists(), done

    write_dump(tmp_path / "later", "orders", list_puts({"later": "open"}))
    output = run_successfully(node, f"hivemind store restore {tmp_path}/later")
    assert "later" not in read_states(node, "orders") and "An earlier restore of dataset orders is incomplete" in output, output

    drop_dataset(node, "orders")
    create_dataset(node, "orders")
    output = run_successfully(node, f"hivemind store restore {tmp_path}")
    assert read_states(node, "orders") == {} and "An earlier restore of dataset orders is incomplete" in output, output
    run_successfully(node, find_command(output, "orders"))
    assert read_states(node, "orders") == saved and not progress.exists()

    # A restore was about to recreate the dataset, whose replica has then returned.
    progress.write_text(f"{'0' * 64} 00000000000000ff 1\n0 0 \n")
    assert "incomplete" not in run_successfully(node, f"hivemind store restore {tmp_path}") and not progress.exists()


@pytest.mark.parametrize("dataset", ["remembering", "forgetful"])
def test_a_row_of_an_unrecorded_batch_stays_deleted_if_the_store_knows_the_deletion(node, tmp_path, dataset):
    saved = {"a": "open", "ab": "open", "b": "open"}
    progress = node.cluster.dir / f"var/backups/hivemind/rows-of-{dataset}"
    write_dump(tmp_path, dataset, list_puts(saved))
    interrupt_restore(node, f"{tmp_path} {dataset}", lambda _: progress.exists() and "\n0 3 " in progress.read_text() and read_states(node, dataset))
    change_rows(node, dataset, [{"delete": "ab"}])
    if dataset == "forgetful":
        progress.write_text(progress.read_text() + "0 3 unknown-version\n3 3 truncated")
    else:
        del saved["ab"]
        node.stop()
        until("c1 is healthy again", node.start().is_healthy)
    done = run_as_on_machine(node.cluster, node, f"hivemind store restore {tmp_path}")
    assert done.returncode == 0 and read_states(node, dataset) == saved, done
    assert ("rows of lines 2 to 3 of the dump" in done.stderr) == (dataset == "forgetful"), done


def test_large_rows_and_unsorted_lines_overwrite_no_current_row(node, tmp_path):
    part = "x" * (400 << 10)

    def list_parts(key):
        return [{"put": key, "row": {"a": part}}, {"merge": key, "row": {"b": part}}, {"merge": key, "row": {"state": "open"}}]

    write_dump(tmp_path, "large", [*list_parts("current"), *list_parts("deleted")[:2], {"delete": "deleted"}, *list_parts("lost"),
                                   *list_puts({"z": "open", "a": "open", "k" * 1024: "open", "é": "open"})])
    create_dataset(node, "large")
    current = {"a": "done", "current": "done", "é": "done"}
    fillers = {f"m{number}": part for number in range(3)}  # the keys of a batch take several responses
    change_rows(node, "large", list_puts(current | fillers))
    run_successfully(node, f"hivemind store restore {tmp_path} large --yes")
    lines = [json.loads(line) for line in run_ok(node, "store export large").splitlines()]
    rows = {}
    for line in lines:
        rows.setdefault(line.get("put") or line["merge"], {}).update(line["row"])
    states = current | fillers | {"z": "open", "k" * 1024: "open"}
    assert rows == {key: {"state": state} for key, state in states.items()} | {"lost": {"a": part, "b": part, "state": "open"}}

    saved, = (one for one in json.loads(run_successfully(node, f"hivemind store backup {tmp_path}/next --format json"))
              if one["dataset"] == "large")
    assert saved["rows"] == len(rows) and [json.loads(line) for line in gzip.open(saved["file"])] == lines
    run_successfully(node, f"hivemind store restore {saved['file']} large-copy")
    assert run_ok(node, "store export large-copy") == run_ok(node, "store export large")


def test_bad_input_is_refused_with_its_cause(node, tmp_path):
    def expect_failure(arguments, code, cause):
        done = run_as_on_machine(node.cluster, node, f"{SCRIPT} rows {arguments}")
        assert done.returncode == code and cause in done.stderr, done

    calls = node.cluster.dir / "systemctl.log"
    calls.write_text("")
    expect_failure(tmp_path, 3, "is not a backup")
    write_dump(tmp_path, "faulty", [{"put": "a", "row": {"": 1}}, "no row", *list_puts({"b": "open"})])
    dump = (tmp_path / "store/faulty.gz").read_bytes()
    for content, cause in (dump[:-3], "truncated"), (dump[:-8] + bytes(8), "corrupt"), (b"", "not in gzip format"):
        (tmp_path / "store/damaged.gz").write_bytes(content)
        expect_failure(f"{tmp_path} damaged", 1, cause)
    assert read_states(node, "damaged") is None
    expect_failure(f"{tmp_path}/missing", 3, "No such file")
    expect_failure(f"{tmp_path} other", 3, "no dump of that name")
    expect_failure(f"{tmp_path} ../faulty", 2, "invalid dataset name")
    expect_failure(f"{tmp_path}/store/faulty.gz", 2, "add the name of its dataset")
    expect_failure(f"{tmp_path} faulty", 1, "except for the 2 refused lines")
    assert read_states(node, "faulty") == {"b": "open"}

    assert calls.read_text() == "", "a backup would replace the dumps"
    run_successfully(node, f"rm {tmp_path}/store/*; {SCRIPT} restore {tmp_path}")
    assert "enable --quiet --now hivemind-backup.timer" in calls.read_text()


def test_a_terminal_shows_the_progress(node, tmp_path):
    write_dump(tmp_path, "shown", list_puts({"a": "open"}))
    terminal, device = pty.openpty()
    command = f"hivemind store restore {tmp_path} shown; hivemind store backup {tmp_path}/next"
    with start_on_machine(node.cluster, node, command, stderr=device) as process, open(terminal, "rb", 0) as screen:
        os.close(device)
        shown = b""
        with contextlib.suppress(OSError):  # the end of a terminal's output
            while chunk := screen.read(4096):
                shown += chunk
        assert "\033" not in process.communicate()[0] and process.returncode == 0
    assert b"saving dataset shown: 1 rows\r" in shown and b"restoring dataset shown: 100 %" in shown, shown
    assert shown.endswith(b"\033[K\r"), shown


@pytest.mark.full
def test_a_store_node_of_the_previous_release_is_backed_up_and_restored():
    with Cluster(program=previous_release.build() / "bin/hivemind") as cluster:
        node = start_single_node(cluster)
        saved = {"a": "open", "b": "open"}
        create_dataset(node, "orders")
        change_rows(node, "orders", list_puts(saved))
        run_successfully(node, f"hivemind store backup {cluster.dir}/copy")
        drop_dataset(node, "orders")
        run_successfully(node, f"hivemind store restore {cluster.dir}/copy orders")
        assert read_states(node, "orders") == saved


@pytest.mark.full
def test_a_restore_undoes_a_later_drop_only_on_request_and_deletes_no_live_file():
    with Cluster() as cluster:
        dumps = cluster.dir / "copy/store"
        dumps.mkdir(parents=True)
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
        output = run_successfully(restoring, f"{SCRIPT} restore {dumps.parent}")
        assert read_states(restoring, "mistake") is read_states(restoring, "recreated") is read_states(restoring, "retired") is None
        assert "dataset mistake was dropped after the backup" in output and "store drop recreated" in output, output
        for dataset in "mistake", "retired":
            run_successfully(restoring, find_command(output, dataset))
            assert read_state(restoring, dataset) == "open"
        assert read_state(restoring, "live") == "paid"

        fixes = list_fixes()
        assert sorted(fixes) == ["later", "recreated"], fixes
        if shutil.which("sqlite3"):
            (leftover,), (live,) = ((restoring.data / "store").glob(f"{dataset}-*.db") for dataset in ("later", "live"))
            outdated = fixes["later"].replace(str(leftover), str(live)).replace("d=later", "d=live")
            done = run_as_on_machine(cluster, restoring, outdated)
            assert done.returncode and "not a leftover file" in done.stdout and live.exists(), done
            done = run_as_on_machine(cluster, restoring, fixes["later"])
            assert done.returncode == 0 and read_state(restoring, "later") == "paid" and not leftover.exists(), done
