"""Shell scripts, and the store, which uses only the plugin API, cannot include core/wire/legacy_phrases.h. They repeat its phrases."""
import re

import pytest

from paths import ROOT

pytestmark = pytest.mark.quick

PATTERNS = {
    "debian/hivemind.prerm": ['*"{NO_OTHER}"*', '*"{QUORUM_AT_RISK}"*', '*"{LAST_VOTER}"*'],
    "modules/commands/setup/role.sh": ['*"{NEEDS_RESTART}"*', "({DATASET}.*"],
    "modules/roles/store/store_role.c": ['"{DATASET}%s is on {NO_OTHER}machine'],
}


def test_scripts_match_the_pinned_phrases():
    header = (ROOT / "core/wire/legacy_phrases.h").read_text()
    phrases = dict(re.findall(r'#define HM_PHRASE_(\w+)[\s\\]+"([^"]*)"', header))
    for script, patterns in PATTERNS.items():
        for pattern in patterns:
            assert pattern.format(**phrases) in (ROOT / script).read_text(), (script, pattern)
