"""Adds the fixture of a release: lets a build of that release write the data, open it again and give the answers.

    tests/python.sh tests/system/stored_data/write_fixtures.py BUILD

Run the script as root. It also needs the tests' clock library in $HIVEMIND_BUILD, and the commands openssl, tar and xz."""

import argparse
import contextlib
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
import uuid
from typing import Any

import namespaces
from cluster import hivemind, until
from fixture_answers import PROBE_PREFIX, read_answer
from fixture_cluster import (BARE_ZONES, BLOCKS, CONTROL, DRAINED_HOST, HOST, NGINX, REVOKED_HOST, SECRETS_BACKUP, SETTLE_S, STATIC_FILES,
                             FixtureCluster, run_backends)
from fixture_contents import (LEVEL_OF_3_0, OFFLINE_QUERIES, OFFLINE_QUERIES_OF_3_0, OFFLINE_QUERIES_OF_KEPT_RULES,
                              QUERIES_OF_KEPT_RULES, ZONES, list_queries, store_everything, store_later_rules, take_snapshots)
from fixture_files import (ANSWERS, ARCHIVE, BACKUP_FILE, DATASET_EXPORT, FOLDER, SCENARIOS, await_answers, open_scenario,
                           restore_control_node, run_probes)
from paths import ROOT

# Release 2.0.0 restores this backup with a hold at level 10. No later release can reach that level.
BACKUP_OF_1_3, RELEASE_WITH_LEVEL_10 = ROOT / "tests/system/node/release_1_3.backup", "2.0.0"
QUIET_S = 10  # longer than any timer that changes an answer after a start

# The keys that are not recorded: text that the compatibility promise excludes, and values that describe the running cluster.
UNSTABLE_KEYS = {"summary", "text", "reason", "title", "detail", "details", "fix"}
VOLATILE_KEYS = {"command c1 members --all": {"index", "boot", "release", "state"},
                 "command c1 dns zones": {"age", "serial", "names", "transfers"},
                 "api /v1/health/checks/queue": {"Name", "Output"},
                 "command c1 store status": {"delay_ms", "response_ms", "errors", "last_contact_ms"}}
# A restore gives c1 a new id, and the import gives the rows new timestamps.
VOLATILE_KEYS_OF_RESTORE = {"command c1 members --all": {"id", "joined"}, "command c1 store status": {"latest_write_ms"}}


def create_cluster(build: pathlib.Path) -> FixtureCluster:
    return FixtureCluster(build / "bin/hivemind", build / "nginx/ngx_hivemind.so")


def start_control_node(cluster: FixtureCluster, is_held: bool) -> None:
    keys = cluster.directory / "keys"
    keys.mkdir(mode=0o700)
    cluster.run_command(None, "keygen", "--cluster", keys)
    (cluster.directory / CONTROL).mkdir(mode=0o700)
    shutil.copy(keys / "root.key", cluster.directory / CONTROL)
    if is_held:
        cluster.run_command(None, "control", "restore", BACKUP_OF_1_3, "--other-key", "--force", "--yes", "--config",
                            cluster.configure_node(CONTROL))
    cluster.start_node(CONTROL, "" if is_held else "control: {bootstrap: true}", ZONES)
    cluster.await_success(CONTROL, "status")


def save_state(cluster: FixtureCluster, target: pathlib.Path, has_backup: bool) -> None:
    """Stops the cluster, and copies its data. c1 stops first, so that it records no shutdown of another node."""
    target.mkdir()
    if has_backup:
        cluster.run_command(CONTROL, "control", "backup", target / BACKUP_FILE)
        (target / DATASET_EXPORT).write_text(cluster.run_command(CONTROL, "store", "export", "blog"))
    cluster.stop(CONTROL, *(name for name in cluster.processes if name != CONTROL))
    for name in "keys", CONTROL, HOST, NGINX, REVOKED_HOST, DRAINED_HOST, BLOCKS, STATIC_FILES, SECRETS_BACKUP:
        if not (cluster.directory / name).exists():
            continue
        # The lock has a process id and a path of this machine, and the reserve is 16 MiB of empty space.
        shutil.copytree(cluster.directory / name, target / name, ignore=shutil.ignore_patterns("lock", "reserve.new"))
    (target / "time").write_text(f"{int(time.time()) + 1}\n")


def restart_nodes(cluster: FixtureCluster, zones: str) -> None:
    for node in CONTROL, HOST, DRAINED_HOST:
        if (cluster.directory / node).exists():
            cluster.start_node(node, zones=zones)
    cluster.start_nginx()
    for node in CONTROL, HOST, NGINX:
        cluster.await_success(node, "status")


def write_restored_state(cluster: FixtureCluster, target: pathlib.Path) -> None:
    """Restores a backup that lacks some of nginx's rules. The state has the markers of the restore, and the rules that nginx keeps."""
    restart_nodes(cluster, BARE_ZONES)
    cluster.run_command(CONTROL, "control", "backup", cluster.directory / BACKUP_FILE)
    store_later_rules(cluster)
    await_quiet_answers(cluster, OFFLINE_QUERIES_OF_KEPT_RULES, set())
    cluster.stop(CONTROL)
    restore_control_node(cluster)
    cluster.start_node(CONTROL)
    until("nginx reports its rules", lambda: "rules_undecided" in str(read_answer(cluster, "problems rules_undecided")), SETTLE_S)
    await_quiet_answers(cluster, QUERIES_OF_KEPT_RULES, set())
    save_state(cluster, target, has_backup=False)


def write_states(build: pathlib.Path, target: pathlib.Path, is_held: bool) -> dict[str, list[str]]:
    """Writes the state `held`, or the states `journal`, `snapshot` and `restored`. Returns the queries of each state."""
    state = "held" if is_held else "journal"
    with create_cluster(build) as cluster:
        start_control_node(cluster, is_held)
        store_everything(cluster, has_site_options=not is_held)
        await_quiet_answers(cluster, list_queries(cluster), {"revoked"})
        queries = list_queries(cluster)
        details = json.loads(cluster.try_command(CONTROL, "status", "--format", "json").stdout)["details"]
        assert details["control.feature"] == "10" if is_held else details["control.snapshot"] == "0", details
        has_data_of_3_0 = cluster.read_feature_level() >= LEVEL_OF_3_0
        save_state(cluster, target / state, has_backup=True)
        if is_held:
            return {state: queries}
        restart_nodes(cluster, BARE_ZONES if has_data_of_3_0 else ZONES)
        take_snapshots(cluster)
        await_quiet_answers(cluster, queries, {"revoked"})
        save_state(cluster, target / "snapshot", has_backup=False)
        # The filler has displaced the retained events.
        states = {state: queries, "snapshot": [query for query in queries if not query.startswith(("events ", "instance-changes "))]}
        if has_data_of_3_0:
            write_restored_state(cluster, target / "restored")
            states["restored"] = QUERIES_OF_KEPT_RULES
    return states


def drop_keys(answer: Any, keys: set[str]) -> Any:
    if isinstance(answer, dict):
        return {key: drop_keys(value, keys) for key, value in answer.items() if key not in keys}
    return [drop_keys(item, keys) for item in answer] if isinstance(answer, list) else answer


def check_answers(answers: dict[str, Any]) -> dict[str, Any]:
    failures = {query: answer for query, answer in answers.items()
                if answer in (None, False) or (isinstance(answer, dict) and "failure" in answer)}
    assert not failures, failures
    return answers


def await_quiet_answers(cluster: FixtureCluster, queries: list[str], omitted: set[str], is_restore: bool = False) -> dict[str, Any]:
    """Returns the answers, once they have not changed for `QUIET_S` seconds. Runs no probe."""
    def read_stable_part(query: str) -> Any:
        of_restore = VOLATILE_KEYS_OF_RESTORE.get(query, set()) if is_restore else set()
        return drop_keys(read_answer(cluster, query), UNSTABLE_KEYS | VOLATILE_KEYS.get(query, set()) | of_restore)

    queries = [query for query in queries if not query.startswith(PROBE_PREFIX)]
    started = changed = time.monotonic()
    answers: dict[str, Any] = {}
    while time.monotonic() - changed < QUIET_S:
        previous, answers = answers, {query: read_stable_part(query) for query in queries if query not in omitted}
        if changing := [query for query, answer in answers.items() if answer != previous.get(query)]:
            changed = time.monotonic()
            assert changed - started < SETTLE_S, f"these answers keep changing: {changing}"
        time.sleep(0.9)
    return check_answers(answers)


def record_scenario(build: pathlib.Path, archive: pathlib.Path, name: str, queries: list[str]) -> dict[str, Any]:
    """A second run must give the same answers."""
    scenario = SCENARIOS[name]
    print(f"recording the scenario {name}", flush=True)
    if scenario.start == "offline":
        queries = [query for query in queries if query in (*OFFLINE_QUERIES, *OFFLINE_QUERIES_OF_3_0, *OFFLINE_QUERIES_OF_KEPT_RULES)]
    with create_cluster(build) as cluster:
        open_scenario(cluster, archive, scenario)
        answers = await_quiet_answers(cluster, queries, set(), scenario.start == "restore")
        answers |= check_answers({query: read_answer(cluster, query) for query in queries if query.startswith(PROBE_PREFIX)})
    with create_cluster(build) as cluster:
        open_scenario(cluster, archive, scenario)
        differences = await_answers(cluster, answers) or run_probes(cluster, answers)
        assert not differences, differences
    return answers


def format_answers(recorded: dict[str, dict[str, Any]]) -> str:
    """Scenarios with the contents of `journal` list only their differences. Each item of a long list has its own line."""
    def format_answer(answer: Any) -> str:
        if isinstance(answer, list) and len(json.dumps(answer)) > 100:
            return "[\n" + ",\n".join(f"    {json.dumps(item)}" for item in answer) + "]"
        return json.dumps(answer)

    entries = []
    for name, answers in recorded.items():
        base = recorded["journal"] if name in ("snapshot", "backup") else {}
        own = {query: answers.get(query) for query in {**base, **answers} if answers.get(query) != base.get(query)}
        lines = ",\n".join(f"  {json.dumps(query)}: {format_answer(answer)}" for query, answer in own.items())
        like = '"like": "journal", ' if base else ""
        entries.append(f'"{name}": {{{like}"answers": {{\n{lines}}}}}')
    return "{\n" + ",\n".join(entries) + "\n}\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=pathlib.Path, help="the build directory of the release, with the nginx module")
    build = parser.parse_args().build.resolve()
    if not (build / "nginx/ngx_hivemind.so").exists():
        sys.exit(f"cannot write a fixture: {build} is not a build with the nginx module. Run ./build.sh in the release's source tree")
    release = re.findall(r"\d+\.\d+\.\d+", hivemind("version", program=build / "bin/hivemind").stdout)[0]
    folder = FOLDER / release
    if folder.exists():
        sys.exit(f"cannot write the fixture: {folder} exists. To replace a fixture, delete that folder first")
    namespaces.enter()
    with tempfile.TemporaryDirectory(prefix="hm-test-") as temporary, run_backends():
        states, archive = pathlib.Path(temporary), pathlib.Path(temporary, ARCHIVE)
        print(f"writing the data of release {release}", flush=True)
        with contextlib.ExitStack() as stack:
            # The tests open the data after a boot, so the recording must do the same.
            namespaces.override_file(stack, states, "/proc/sys/kernel/random/boot_id", f"{uuid.uuid4()}\n")
            queries = write_states(build, states, is_held=False)
            if release == RELEASE_WITH_LEVEL_10:
                queries |= write_states(build, states, is_held=True)
        subprocess.run(["tar", "--create", "--use-compress-program=xz -9", "--sort=name", "--owner=0", "--group=0", "--numeric-owner",
                        "--file", archive, "--directory", states, *queries], check=True)
        recorded = {name: record_scenario(build, archive, name, queries[scenario.state])
                    for name, scenario in SCENARIOS.items() if scenario.state in queries}
        folder.mkdir()
        shutil.copy(archive, folder)
        (folder / ANSWERS).write_text(format_answers(recorded))
    print(f"wrote {folder}; review {ANSWERS} before you commit the folder")


if __name__ == "__main__":
    main()
