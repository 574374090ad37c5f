"""The browser that the tests of the web UI share, and what a reader does with it."""

import atexit
import functools
import json
from typing import Any

from browser import Browser

READY = "['summary', 'services', 'members', 'sites', 'events'].every(list => sources[list].updatedAt) && !$('lists').hidden && !$('lists').querySelector('.outdated') && !$('verdict').innerText.startsWith('Loading')"
GREEN_MARKS = """[...document.querySelectorAll('.mark')].filter(one => one.checkVisibility()
    && getComputedStyle(one).color == 'rgb(43, 122, 97)').length"""
HAS_GREEN_ICON = "$('icon').href.includes('2b7a61')"


@functools.cache
def the_browser() -> Browser:
    """One for all tests: it takes longer to start than a test."""
    browser = Browser()
    atexit.register(browser.close)
    return browser


def search(browser: Browser, text: str) -> None:
    browser.run(f"$('find').value = {json.dumps(text)}; $('find').dispatchEvent(new Event('input'))")


def wait_for_text(browser: Browser, element_id: str, text: str, seconds: float = 40) -> None:
    browser.until(f"$('{element_id}').checkVisibility() && $('{element_id}').innerText.includes({json.dumps(text)})", seconds)


def click(browser: Browser, selector: str, text: str = "") -> None:
    """Waits for the first element whose text begins with `text`, and focuses and clicks that element."""
    browser.until(f"""(() => {{
        const element = [...document.querySelectorAll({json.dumps(selector)})].find(one => one.innerText.startsWith({json.dumps(text)}));
        element?.focus();
        element?.click();
        return Boolean(element);
    }})()""")


def read_table(browser: Browser, name: str) -> Any:
    """Returns the texts of the cells, row by row, with single spaces between the words."""
    return browser.run(f"[...$('{name}-list').rows].map(row => [...row.cells].map(cell => cell.innerText.replace(/\\s+/g, ' ')))")
