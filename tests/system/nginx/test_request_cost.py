"""Keeps a change from making requests more expensive unnoticed. Instruction counts do not depend on the machine's load."""

import pytest

from request_instructions import count_workloads, format_counts

pytestmark = [pytest.mark.plain, pytest.mark.plain_nginx, pytest.mark.no_coverage, pytest.mark.needs("nginx_module", "valgrind")]

MARGIN = 1.03


def test_a_request_needs_no_more_instructions_than_recorded():
    """To find the cause of a failure, run `./build.sh bench nginx_cost --profiles DIRECTORY`. If a feature is worth its cost,
    and the goal is still met, record the new ratio."""
    counts = count_workloads()
    print(format_counts(counts))
    assert [count.workload.name for count in counts if count.ratio > MARGIN * min(count.workload.recorded, count.workload.goal)] == []
