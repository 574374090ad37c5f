"""The committed table of `./build.sh compare`. The comparison itself runs only in the full tier."""

import pytest

from compare_situations import SITUATIONS
from compare_table import COLUMNS, COMMITTED, format_table, list_differences, parse_table

pytestmark = pytest.mark.quick


def test_the_committed_table_has_every_situation_and_client():
    page = COMMITTED.read_text()
    table = parse_table(page)
    assert {row: list(cells) for row, cells in table.items()} == dict.fromkeys(SITUATIONS, COLUMNS), "run ./build.sh compare --update"
    assert format_table(table) == page, "run ./build.sh compare --update"


def test_changed_and_new_cells_are_differences():
    old = {"crash/1": {"GET": "down", "Alerts": "0"}, "drain/1": {"GET": "down"}}
    new = {"crash/1": {"GET": "down", "Alerts": "1 service_down"}, "hang/2": {"GET": "failures"}}
    assert list_differences(old, new) == ["crash/1, Alerts: 0 -> 1 service_down", "hang/2, GET: (missing) -> failures"]
