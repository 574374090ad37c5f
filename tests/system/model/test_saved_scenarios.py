"""Replays the files in scenarios/. These tests have their own file so that they run in parallel with test_model.py."""

import os
import pathlib
import subprocess

import pytest

import previous_release
from model_runner import FULL_TIER_SCENARIOS, SAVED_SCENARIOS, run_scenario
from model_steps import read_scenario
from paths import ROOT

pytestmark = [pytest.mark.plain, pytest.mark.slow, pytest.mark.needs("root", "nginx", "nginx_module"),
              pytest.mark.namespaces("net", optional=True)]


@pytest.mark.parametrize("file", SAVED_SCENARIOS, ids=lambda file: file.stem)
def test_saved_scenario(file):
    run_scenario(read_scenario(file))


@pytest.mark.full
@pytest.mark.parametrize("file", FULL_TIER_SCENARIOS, ids=lambda file: file.stem)
def test_scenario_with_long_waits(file):
    run_scenario(read_scenario(file))


@pytest.mark.full
@pytest.mark.plain_nginx  # nginx loads the modules of the previous release
def test_previous_release_routes_undeclared_sites_alike():
    """The model, which this release passes, also describes how the previous release selects instances without declarations."""
    directory = pathlib.Path(__file__).parent
    done = subprocess.run([ROOT / "tests/python.sh", directory / "model_search.py", "--replay", directory / "scenarios/undeclared_sites.txt",
                           "--only", "responses", "shares", "exclusions", "dns", "like-1.3"],
                          env={**os.environ, "HIVEMIND_BUILD": str(previous_release.build())}, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
