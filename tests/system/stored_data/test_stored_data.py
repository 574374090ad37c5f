"""The data directories, backups and saved routing tables of release 2.0.0 and of every later release open, whole.
tests/README.md describes the fixtures."""

import json

import pytest

import previous_release
from cluster import HIVEMIND, until
from fixture_answers import find_differences
from fixture_cluster import CONTROL, HOST, NGINX, SETTLE_S, FixtureCluster, run_backends
from fixture_contents import PLAIN_SITES, SITES_OF_3_0, SITES_WITH_OPTIONS
from fixture_files import ARCHIVE, FOLDER, SCENARIOS, await_answers, list_scenarios, load_answers, open_scenario, run_probes, unpack_state
from paths import NGINX_MODULE

RELEASES_2 = ("2.0.0", "2.1.0")
LEVELS = {"2.0.0": 11, "2.1.0": 12, "3.0.0": 13}
HELD_LEVEL = 10  # of the scenario held_backup
CURRENT_LEVEL = previous_release.FEATURE_LEVEL + 1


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
        first_level = open_scenario(cluster, FOLDER / release / ARCHIVE, SCENARIOS[scenario])
        if SCENARIOS[scenario].start != "offline":
            # The restored leader raises a held level to the level of the backup's members, possibly before the first query.
            assert first_level == LEVELS[release] or (scenario, first_level) == ("held_backup", HELD_LEVEL)
            # A restore holds the level of the previous release.
            level = max(first_level, CURRENT_LEVEL - 1) if SCENARIOS[scenario].start == "restore" else CURRENT_LEVEL
            until(f"the cluster has level {level}", lambda: cluster.read_feature_level() == level, SETTLE_S)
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


@pytest.mark.full
@pytest.mark.plain
@pytest.mark.needs("nginx_module")
@pytest.mark.namespaces("net")
def test_data_of_2_1_refuses_the_features_of_3_0_until_its_level_has_risen():
    with FixtureCluster(HIVEMIND, NGINX_MODULE) as cluster:
        unpack_state(FOLDER / "2.1.0" / ARCHIVE, "journal", cluster.directory)
        cluster.set_clock(int((cluster.directory / "time").read_text()))
        cluster.start_node(CONTROL)
        cluster.start_nginx()
        cluster.await_success(NGINX, "https", "list")
        sites = cluster.write_file("sites.yaml", "sites: [{name: new.home.arpa, service: new, allow: any, deny: [192.0.2.1]}]")
        certificate = cluster.write_file("shop.pem", cluster.run_command(NGINX, "https", "export", "shop.home.arpa"))
        refusals = {
            ("site", "apply", sites, "--force"): f"{HOST} runs an older release",
            ("pause", "web"): "requires feature level 13",
            ("https", "on", "--zone", "lab.home.arpa", "--private-ca", "--yes"): "requires feature level 13",
            ("https", "add", certificate, "--redirect"): "requires feature level 13",
        }
        # The stopped host is still a member, with the level of its old release.
        for command, reason in refusals.items():
            until(f"{command} is refused", lambda: reason in cluster.try_command(CONTROL, *command).stderr, SETTLE_S)
        assert cluster.read_feature_level() == LEVELS["2.1.0"]

        cluster.start_node(HOST)
        for command in refusals:
            cluster.await_success(CONTROL, *command)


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
