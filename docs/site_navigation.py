"""A MkDocs hook that adds the pages of the modules to the navigation, after the reference."""

import pathlib


def on_config(config):
    pages = sorted(pathlib.Path(config["docs_dir"], "modules").glob("*.md"))
    position = next(i for i, section in enumerate(config["nav"]) if "Reference" in section) + 1
    config["nav"].insert(position, {"Modules": [{page.stem: f"modules/{page.name}"} for page in pages]})
