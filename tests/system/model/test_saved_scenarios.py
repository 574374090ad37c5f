"""Replays the files in scenarios/. These tests have their own file so that they run in parallel with test_model.py."""

import pytest

from model_runner import SAVED_SCENARIOS, run_scenario
from model_steps import read_scenario

pytestmark = [pytest.mark.plain, pytest.mark.slow, pytest.mark.needs("root", "nginx", "nginx_module")]


@pytest.mark.parametrize("file", SAVED_SCENARIOS, ids=lambda file: file.stem)
def test_saved_scenario(file):
    run_scenario(read_scenario(file))
