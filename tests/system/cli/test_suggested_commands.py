"""Tests the commands that the product's messages suggest, in the source code, because many need a rare failure."""

import re

import pytest

from paths import ROOT

pytestmark = pytest.mark.quick

with pytest.MonkeyPatch.context() as patch:
    patch.syspath_prepend(ROOT / "tests")
    import tidy

# A command that destroys something, where a shell would begin a command.
DESTRUCTIVE_COMMAND = re.compile(r"""(?:^|\s\s|[;&#:`]\s?)(?:rm\s|kill\s%d$|scp\s|apt\spurge|apt-get\sclean|dnf\sclean|journalctl.*--vacuum
                                     |hivemind\s[^`#;&]*--(?:yes|delete|prune)\b)""", re.X)
LOSS = re.compile(r"\b(?:deletes|discards|overwrites|stops)\b")


def list_unstated_losses(source):
    """Yields line numbers. The code may compose one message from the literals of a few lines."""
    literals = list(tidy.literals(source))
    for i, (at, literal) in enumerate(literals):
        if command := DESTRUCTIVE_COMMAND.search(literal):
            following = (text for start, text in literals[i + 1:i + 5] if source.count("\n", at, start) <= 6)
            if not LOSS.search(" ".join((literal[command.start():], *following))):
                yield tidy.line_of(source, at)


def test_a_suggested_command_says_what_it_destroys():
    assert list(list_unstated_losses('fix("hivemind https root "\n    "--delete");')) == [1]
    files = (file.relative_to(ROOT) for folder in ("core", "dns_processor", "modules", "ngx_hivemind") for file in (ROOT / folder).rglob("*.[ch]"))
    unstated = [f"{file}:{line}" for file in files if not tidy.is_test(str(file)) for line in list_unstated_losses((ROOT / file).read_text())]
    assert not unstated, "say what these commands delete, discard, overwrite or stop"
