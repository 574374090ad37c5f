"""Opens the fixtures. The folder of a release has an archive with the stored data, and the answers of that release.

The archive has a folder for each state of the cluster, such as `journal`, with the keys and the data directories. A
*scenario* is one way to open a state."""

import dataclasses
import json
import pathlib
import shutil
import subprocess
import tarfile
import time
from typing import Any

from cluster import ENVIRONMENT
from fixture_answers import PROBE_PREFIX, find_differences, read_answer
from fixture_cluster import CONTROL, DRAINED_HOST, HOST, NGINX, REVOKED_HOST, SETTLE_S, STATIC_FILES, ZONES_FILE, FixtureCluster

FOLDER = pathlib.Path(__file__).resolve().parent
ARCHIVE, ANSWERS = "data.tar.xz", "answers.json"
BACKUP_FILE, DATASET_EXPORT = "control.backup", "blog.jsonl"


@dataclasses.dataclass(frozen=True)
class Scenario:
    state: str  # the folder in the archive
    start: str  # `offline`: only web-1 and nginx; `online`: all nodes; `restore`: all nodes, and c1 from the backup


SCENARIOS = {
    "journal": Scenario("journal", "online"),
    "snapshot": Scenario("snapshot", "online"),
    "backup": Scenario("journal", "restore"),
    "saved_table": Scenario("journal", "offline"),
    "held_backup": Scenario("held", "restore"),
    "kept_rules": Scenario("restored", "online"),
    "saved_kept_rules": Scenario("restored", "offline"),
}


def list_scenarios() -> list[tuple[str, str]]:
    """Returns each release with each of its scenarios."""
    return [(file.parent.name, name) for file in sorted(FOLDER.glob(f"*/{ANSWERS}")) for name in json.loads(file.read_text())]


def load_answers(release: str, name: str) -> dict[str, Any]:
    """A scenario can be `like` an earlier scenario, and then lists only the answers that differ. null omits a query."""
    entry = json.loads((FOLDER / release / ANSWERS).read_text())[name]
    answers = {**(load_answers(release, entry["like"]) if "like" in entry else {}), **entry["answers"]}
    return {query: answer for query, answer in answers.items() if answer is not None}


def unpack_state(archive: pathlib.Path, state: str, directory: pathlib.Path) -> None:
    with tarfile.open(archive) as tar:
        for member in tar:
            if member.name.startswith(f"{state}/"):
                member.name = member.name.removeprefix(f"{state}/")
                tar.extract(member, directory)


def restore_control_node(cluster: FixtureCluster) -> None:
    shutil.rmtree(cluster.directory / CONTROL)
    shutil.copy(cluster.directory / "keys/root.key", cluster.directory)
    cluster.run_command(None, "control", "restore", cluster.directory / BACKUP_FILE, "--yes", "--config", cluster.configure_node(CONTROL))


def import_dataset(cluster: FixtureCluster) -> None:
    """The only replica was lost with the data directory of c1."""
    cluster.await_success(CONTROL, "store", "drop", "blog", "--yes")
    cluster.await_success(CONTROL, "store", "create", "blog", "--replicas", "1")
    cluster.await_success(CONTROL, "store", "list", "blog")
    with (cluster.directory / DATASET_EXPORT).open() as rows:
        subprocess.run([cluster.program, "store", "import", "blog", "--socket", cluster.directory / f"{CONTROL}.sock"], stdin=rows,
                       stdout=subprocess.DEVNULL, env={**ENVIRONMENT, **cluster.environment}, timeout=SETTLE_S, check=True)


def open_scenario(cluster: FixtureCluster, archive: pathlib.Path, scenario: Scenario) -> int | None:
    """Starts the nodes with the clock at the time when the state was written, so that nothing has expired. No node gets a token.
    Returns the committed feature level from before the other nodes have started, or None without a control node."""
    unpack_state(archive, scenario.state, cluster.directory)
    cluster.set_clock(int((cluster.directory / "time").read_text()))
    for file in (cluster.directory / HOST).glob(ZONES_FILE):
        shutil.copy(file, cluster.directory)  # for probe_zone_edit()
    if (cluster.directory / STATIC_FILES).exists():
        cluster.mount_static_files()
    if scenario.start == "restore":
        restore_control_node(cluster)
    first_level = None
    if scenario.start != "offline":
        cluster.start_node(CONTROL)
        cluster.await_success(CONTROL, "members", "--all")
        first_level = cluster.read_feature_level()
    cluster.start_node(HOST)
    cluster.start_nginx()
    if scenario.start == "offline":
        return None
    cluster.start_node(REVOKED_HOST)
    if (cluster.directory / DRAINED_HOST).exists():
        cluster.start_node(DRAINED_HOST)
    # The committed services would hide a loss in a host's own files, until the host commits its next change.
    for node in (name for name in (CONTROL, HOST, DRAINED_HOST) if name in cluster.processes):
        cluster.await_success(node, "announce", "probe", "8012", "--check", "none")
        cluster.await_success(node, "withdraw", "probe")
    cluster.await_success(NGINX, "status")
    if scenario.start == "restore":
        import_dataset(cluster)
    return first_level


def await_answers(cluster: FixtureCluster, recorded: dict[str, Any], seconds: float = SETTLE_S) -> list[str]:
    """Waits until one round of all queries but the probes gives the recorded answers. Returns the differences that remain after
    `seconds`."""
    recorded = {query: answer for query, answer in recorded.items() if not query.startswith(PROBE_PREFIX)}
    deadline = time.monotonic() + seconds
    queries = list(recorded)
    while True:
        found = {query: list(find_differences(recorded[query], read_answer(cluster, query), f"`{query}`")) for query in queries}
        pending = [query for query in queries if found[query]]
        if (pending and time.monotonic() > deadline) or (not pending and len(queries) == len(recorded)):
            return [difference for query in pending for difference in found[query]]
        queries = pending or list(recorded)
        time.sleep(0.3 if pending else 0)


def run_probes(cluster: FixtureCluster, recorded: dict[str, Any]) -> list[str]:
    """Returns the differences from the recorded answers."""
    return [difference for query, answer in recorded.items() if query.startswith(PROBE_PREFIX)
            for difference in find_differences(answer, read_answer(cluster, query), f"`{query}`")]
