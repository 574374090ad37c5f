"""Compares a real cluster with a model of the manual. CONTRIBUTING.md explains how to search with new seeds."""

import functools
import re

import pytest

from cluster import hivemind
from model_runner import SAVED_SCENARIOS, run_scenario
from model_steps import ANNOUNCE_OPTIONS, IRRELEVANT_OPTIONS, read_scenario

pytestmark = [pytest.mark.plain, pytest.mark.slow, pytest.mark.needs("root", "nginx", "nginx_module"),
              pytest.mark.namespaces("net", optional=True)]

SEED = 2


@functools.cache
def generated_scenarios():
    pytest.importorskip("hypothesis")  # the quick tier collects this file without that package
    from model_scenarios import generate_scenarios
    return generate_scenarios(SEED)


@pytest.mark.parametrize("number", [0, pytest.param(1, marks=pytest.mark.full)])
def test_generated_scenario(number):
    run_scenario(generated_scenarios()[number])


def test_every_option_of_announce_is_covered():
    options = set(re.findall(r"^  (?:-.,|   ) (--[a-z0-9-]+)", hivemind("announce", "--help").stdout, re.M))
    assert options == ANNOUNCE_OPTIONS.keys() | IRRELEVANT_OPTIONS, "add the option to the model, or list it as irrelevant"
    scenarios = [generated_scenarios()[0], *map(read_scenario, SAVED_SCENARIOS)]
    used = {option for lines in scenarios for line in lines if " announce " in line for option in re.findall(r"--[a-z0-9-]+", line)}
    assert used == set(ANNOUNCE_OPTIONS), "no scenario uses the option"
