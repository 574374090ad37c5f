"""A MkDocs hook that removes the pages in internals/ from the search index. `hivemind help` does not search them either,
because the names of protocol messages would outnumber the matches that an operator needs."""

import json
import pathlib
from collections.abc import Mapping


def on_post_build(config: Mapping[str, str]) -> None:
    path = pathlib.Path(config["site_dir"], "search/search_index.json")
    index = json.loads(path.read_text(encoding="utf-8"))
    index["docs"] = [entry for entry in index["docs"] if not entry["location"].startswith("internals/")]
    path.write_text(json.dumps(index), encoding="utf-8")
