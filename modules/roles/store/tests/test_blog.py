"""The example application of the store, docs/examples/blog, at three sites."""

import concurrent.futures
import contextlib
import re
import threading
import xml.etree.ElementTree

import pytest

import namespaces
from blog_sites import Visitor, start, start_nginx
from browser import Browser
from cluster import Cluster, until
from demo import Cluster as Demo

EVIL = "<script>alert(1)</script>\"'&\x08"
ESCAPED = "&lt;script&gt;alert(1)&lt;/script&gt;&quot;&#x27;&amp;"


def titles(visitor, site, path):
    """Of the posts in a timeline."""
    return re.findall(r'<li id=.*?><a href=".*?">(.*?)</a>', visitor.get(site, path)[1])


def check_wrong_input(site, ann):
    anonymous = Visitor()
    for form, fields, status, message in (
            ("post", {"title": "?!", "text": "x"}, 400, "contains a letter"), ("post", {"title": "x"}, 400, "needs a text"),
            ("post", {"title": "x", "text": "x", "slug": "../a"}, 400, "1 to 30 characters"),
            ("post", {"title": "x", "text": "x", "slug": "ann"}, 409, "ann is taken"),
            ("post", {"title": "x", "text": "x" * 700000}, 413, "614400"),
            ("login", {"name": "Ann<", "password": "x"}, 400, "1 to 30 characters"),
            ("login", {"name": "ann", "password": "x"}, 403, "Wrong password"),
            ("follow", {"name": "ann"}, 400, "Log in to follow"), ("nothing", {}, 400, "Unknown form")):
        output = anonymous.send(site, form, **fields)
        assert output[0] == status and message in output[1], (form, fields, output)
    assert ann.send(site, "post", title="hello script alert 1 SCRIPT", text="x")[0] == 409
    for path in "/nobody/", "/%00/", "/%ff/", "/ann/" + "x" * 2000, "/-/inbox/", "/post:x/":
        assert anonymous.get(site, path)[0] == 404, path
    assert anonymous.get(site, "/?live=%0A%F0%9F%98%80")[0] == 503 and anonymous.get(site, "/" + "x" * 9000)[0] == 503
    anonymous.cookies = {"session": "x", "version": "x", "a:b": "c=d"}
    assert anonymous.get(site)[0] == 200
    assert anonymous.send(site, "post", title="x", text="x")[0] == 403


@pytest.mark.namespaces("net")
def test_posts_of_both_sides_of_a_partition_appear_once():
    """One site is cut off, and both sides post; when it is back each post is once in every timeline."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net = namespaces.Net(3)
        stack.callback(net.close)
        net.add("10.9.0.100/24")
        a, b, c = sites = [netns.address for netns in net.namespaces]
        start(stack, cluster, sites, [netns.inside for netns in net.namespaces])
        ann, bob, reader = Visitor(), Visitor(), Visitor()
        assert ann.send(a, "login", name="ann", password="secret") == (303, "/ann/")
        assert bob.send(b, "login", name="bob", password="secret") == (303, "/bob/")
        assert "Unfollow" not in bob.get(c, "/ann/")[1]
        assert bob.send(c, "follow", name="ann") == (303, "/ann/") and "Unfollow" in bob.get(a, "/ann/")[1]
        version = re.search('data-version="(.*?)"', reader.get(c)[1])[1]
        status, stream, _ = reader.query("GET", c, f"/?live={version}")
        assert status == 200
        live = []
        threading.Thread(target=lambda: live.extend(iter(stream.readline, b"")), daemon=True).start()
        assert ann.send(a, "post", title=f"Hello {EVIL}", text=EVIL) == (303, "/ann/hello-script-alert-1-script/")
        for path in "/", "/ann/", "/-/inbox/", "/ann/hello-script-alert-1-script/":
            until(f"the post is in {path} at another site", lambda: ESCAPED in bob.get(c, path)[1])
            assert "<script>alert" not in bob.get(c, path)[1]
        check_wrong_input(b, ann)

        net.cut([(0, 2), (1, 2), (2, 0), (2, 1)])
        output = ann.send(a, "post", title="Left", text="x")
        assert output == (303, "/ann/left/"), output
        with concurrent.futures.ThreadPoolExecutor() as pool:  # each asks the registry in vain for some seconds
            chosen = pool.submit(reader.send, c, "post", title="Chosen", text="x", slug="chosen")
            drawn = pool.submit(Visitor().send, c, "post", title="Drawn", text="x")
            assert ann.send(c, "post", title="Right", text="x") == (303, "/ann/right/")
            assert chosen.result()[0] == 503 and "Sign-up is unavailable" in chosen.result()[1], chosen.result()
            assert drawn.result()[0] == 303 and len(drawn.result()[1]) == 34, drawn.result()
        assert reader.send(a, "post", title="Short", text="x", slug="short") == (303, "/short/")
        assert titles(bob, c, "/-/inbox/")[0] == "Right" and titles(bob, a, "/-/inbox/")[0] == "Left"
        net.heal()
        anns = [f"Hello {ESCAPED}", "Left", "Right"]
        for path, wanted in ("/", ["Drawn", *anns, "Short"]), ("/ann/", anns), ("/-/inbox/", anns):
            for site in sites:
                until(f"{site}{path} has each post once", lambda: sorted(titles(bob, site, path)) == wanted)
        until("the open page has got all", lambda: all(
            any(f">{title}</a>".encode() in line for line in live) for title in ["Drawn", *anns, "Short"]))
        feed = xml.etree.ElementTree.fromstring(reader.get(b, "/ann/feed.rss")[1])
        assert len(feed.findall("channel/item")) == 3


@pytest.mark.plain
def test_an_open_page_shows_posts_from_every_site():
    """An open page behind nginx shows what is posted anywhere, also when the site that it came from has gone."""
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        net = Demo.free_net()
        start(stack, cluster, [f"{net}{i}" for i in (1, 2, 3)])
        assert start_nginx(stack, cluster, net)
        browser = Browser()
        stack.callback(browser.close)
        browser.open(f"http://{net}4:8080/-/login/")
        browser.run("document.forms[0].name.value = 'ann', document.forms[0].password.value = 'secret'")
        browser.run("document.forms[0].submit()")
        browser.until("location.pathname == '/ann/' && document.body?.innerText.includes('Log out')")
        browser.open(f"http://{net}4:8080/")
        for site, title in enumerate(("One", "<b>Two", "Three"), 1):
            assert Visitor().send(f"{net}{site}", "post", title=title, text="x")[0] == 303
            browser.until(f"document.querySelector('#posts a')?.innerText == '{title}'")
            assert not browser.complaints, browser.complaints
        # A tab leaves its connection to others that were looked at later, and catches up when it is looked at.
        browser.run("for (let i = 0; i < 4; i++) new BroadcastChannel('tabs').postMessage(i)")
        browser.until("changes.readyState == EventSource.CLOSED")
        browser.run("dispatchEvent(new Event('focus'))")
        browser.until("changes.readyState == EventSource.OPEN")
        listed = browser.text("#posts")
        browser.run("window.previous = changes, changes.dispatchEvent(new Event('reset'))")
        browser.until("changes != previous && changes.readyState == EventSource.OPEN")
        assert browser.text("#posts") == listed
