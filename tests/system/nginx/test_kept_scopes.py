"""Tests that a restore cannot silently rewind a new kind of routing rule."""

import re

import pytest

from paths import ROOT

pytestmark = pytest.mark.quick

# The scopes that nginx takes from the restored cluster, and why.
EXEMPT = {
    "HM_SCOPE_CONSUMERS": "the membership of the nginx nodes is no rule",
    "HM_SCOPE_PERMITS": "the operator repeats each revocation",
    "HM_SCOPE_RESERVED": "follows from the announcements",
    "HM_SCOPE_SITE_USES": "follows from the kept sites",
    "HM_SCOPE_VHOSTS": "follows from the announcements and the kept sites",
}


def find_scopes(files):
    return {scope for file in files for scope in re.findall(r"\bHM_\w*SCOPE\w*", file.read_text())}


def test_each_scope_of_the_route_builder_is_kept_or_exempt():
    """The builder names every scope that it reads, also through other layers, in order to learn of its changes."""
    read = find_scopes((ROOT / "ngx_hivemind/routing").rglob("*.c"))
    kept = find_scopes([ROOT / "core/state/sites/kept_kinds.c"])
    assert read - kept == EXEMPT.keys(), "add the scope to hm_kept_kinds, or exempt it here"
