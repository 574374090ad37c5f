"""The data directories, backups and saved routing tables of release 2.0.0 and of every later release open, whole.
tests/README.md describes the fixtures."""

import json

import pytest

from cluster import HIVEMIND
from fixture_answers import find_differences
from fixture_cluster import CONTROL, FixtureCluster, run_backends
from fixture_contents import PLAIN_SITES, SITES_OF_3_0, SITES_WITH_OPTIONS
from fixture_files import ARCHIVE, FOLDER, SCENARIOS, await_answers, list_scenarios, load_answers, open_scenario, run_probes
from paths import NGINX_MODULE

RELEASES_2 = ("2.0.0", "2.1.0")


def list_cases():
    """CI opens the journal of each release, which needs the most of the old rules, and the saved table of each release, which
    is cheap. CI opens snapshots and backups only in their oldest format. The full tier opens everything."""
    def is_in_ci(release, scenario):
        return scenario in ("journal", "saved_table") or (release == RELEASES_2[0] and scenario in ("snapshot", "backup"))

    return [pytest.param(*case, marks=[] if is_in_ci(*case) else pytest.mark.full) for case in list_scenarios()]


@pytest.fixture(scope="module")
def backends():
    with run_backends():
        yield


@pytest.mark.large
@pytest.mark.sanitized_nginx
@pytest.mark.needs("nginx_module")
@pytest.mark.namespaces("net")
@pytest.mark.usefixtures("backends")
@pytest.mark.parametrize("release, scenario", list_cases())
def test_stored_data_gives_the_recorded_answers(release, scenario):
    with FixtureCluster(HIVEMIND, NGINX_MODULE) as cluster:
        open_scenario(cluster, FOLDER / release / ARCHIVE, SCENARIOS[scenario])
        answers = load_answers(release, scenario)
        differences = []
        if scenario == "backup" and "upgrade_hold" in cluster.run_command(CONTROL, "status"):
            # The restore of an earlier release's backup has added the log of the hold.
            differences = await_answers(cluster, {query: answer for query, answer in answers.items() if not query.endswith(" log list")})
            cluster.await_success(CONTROL, "upgrade", "finalize", "--yes")
        if differences := differences or await_answers(cluster, answers):
            pytest.fail("\n".join([f"the data of release {release} is lost or changed:", *differences]), pytrace=False)
        if scenario in ("journal", "snapshot", "backup"):
            for sites in [PLAIN_SITES, SITES_WITH_OPTIONS] + [SITES_OF_3_0] * (release not in RELEASES_2):
                output = cluster.run_command(CONTROL, "site", "apply", cluster.write_file("sites.yaml", sites), "--format=json")
                result = json.loads(output)
                assert result["changes"] == [] and result["unchanged"] == sites.count("name: "), output
        assert not run_probes(cluster, answers), f"the data of release {release} is lost or changed"


@pytest.mark.quick
def test_no_fixture_is_missing():
    required = {(release, name) for release in (*RELEASES_2, "3.0.0") for name in ("journal", "snapshot", "backup", "saved_table")}
    assert {*required, ("2.0.0", "held_backup"), ("3.0.0", "kept_rules"), ("3.0.0", "saved_kept_rules")} <= set(list_scenarios())


@pytest.mark.quick
@pytest.mark.parametrize("actual, is_accepted", [
    ({"sites": [{"name": "a", "strip": True, "new": 1}], "new": 2}, True),
    ({"sites": [{"name": "a"}]}, False),
    ({"sites": [{"name": "b", "strip": True}]}, False),
    ({"sites": [{"name": "a", "strip": 1}]}, False),
    ({"sites": [{"name": "a", "strip": True}] * 2}, False),
    ({"sites": []}, False),
    (None, False),
])
def test_the_comparison_accepts_only_additional_keys(actual, is_accepted):
    assert (not list(find_differences({"sites": [{"name": "a", "strip": True}]}, actual, ""))) == is_accepted
