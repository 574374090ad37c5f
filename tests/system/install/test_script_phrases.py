"""Shell scripts, and the store, which uses only the plugin API, cannot include the definitions of phrases, so they repeat the phrases."""
import re

import pytest

from paths import ROOT

pytestmark = pytest.mark.quick

DEFINITIONS = [
    "core/wire/legacy_phrases.h",
    "modules/lib/client/restart_advice.c",
    "modules/roles/store/store_role.c",
]
PATTERNS = {
    "debian/hivemind.prerm": ['*"{NO_OTHER}"*', '*"{QUORUM_AT_RISK}"*', '*"{LAST_VOTER}"*'],
    "modules/commands/setup/role.sh": ['*"{NEEDS_RESTART}"*', "({DATASET}.*"],
    "modules/roles/store/store_role.c": ['"%s is on {NO_OTHER}machine'],
}


def test_scripts_match_the_pinned_phrases():
    sources = "".join((ROOT / path).read_text() for path in DEFINITIONS)
    phrases = dict(re.findall(r'#define (?:HM_)?PHRASE_(\w+)[\s\\]+"([^"]*)"', sources))
    for script, patterns in PATTERNS.items():
        for pattern in patterns:
            assert pattern.format(**phrases) in (ROOT / script).read_text(), (script, pattern)
