"""Replays the files in scenarios/. These tests have their own file so that they run in parallel with test_model.py."""

import pytest

from model_runner import FULL_TIER_SCENARIOS, SAVED_SCENARIOS, run_scenario
from model_steps import read_scenario

pytestmark = [pytest.mark.plain, pytest.mark.slow, pytest.mark.needs("root", "nginx", "nginx_module"),
              pytest.mark.namespaces("net", optional=True)]


@pytest.mark.parametrize("file", SAVED_SCENARIOS, ids=lambda file: file.stem)
def test_saved_scenario(file):
    run_scenario(read_scenario(file))


@pytest.mark.full
@pytest.mark.parametrize("file", FULL_TIER_SCENARIOS, ids=lambda file: file.stem)
def test_scenario_with_long_waits(file):
    run_scenario(read_scenario(file))
