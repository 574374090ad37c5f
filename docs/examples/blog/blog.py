#!/usr/bin/env python3
"""A blog that runs at several sites, each with a node that has the roles `store` and `http`. People read and write at
any of them, also while one is cut off from the others. The application keeps nothing itself. The control nodes have the
role `names`, too: without it nobody can log in under a new name. Once for all sites:

    hivemind store create blog

On each of them /etc/hivemind/tokens has the line `TOKEN write blog/* blog:*`, and this runs behind nginx (nginx.conf):

    HIVEMIND_TOKEN=TOKEN ./blog.py 10.0.0.1:8080 [NODE:8610]

Rows of the dataset, by their keys:

    user:ann                       how her password is checked
    session:HASH                   who has logged in; it ends by itself
    follower:ann:bob               bob follows ann
    post:ann/hello-world           a post; an anonymous one is post:SLUG
    public:, by:ann:, inbox:bob:   timelines, with an entry for each post; their keys end with the time

The first word of a path is a user or an anonymous post. The registry of names decides whose it is, with a quorum."""

import hashlib
import hmac
import http.client
import http.server
import json
import os
import re
import secrets
import sys
import time
from base64 import b64encode
from email.utils import formatdate
from html import escape
from urllib.parse import parse_qsl, quote, unquote, urlencode

NODE = sys.argv[2] if len(sys.argv) > 2 else "127.0.0.1:8610"
TOKEN = os.environ.get("HIVEMIND_TOKEN", "")
SESSION_S = 30 * 86400
NAME = re.compile(r"[a-z0-9][a-z0-9-]{0,29}")
NO_TEXT = re.compile("[^\t\n\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")  # what XML, and so a feed, cannot have

STYLE = """body { max-width: 40em; margin: 2em auto; padding: 0 1em; font: 1em/1.5 sans-serif }
input, textarea { display: block; box-sizing: border-box; width: 100%; margin: .5em 0; font: inherit }
time { color: #666 } article { white-space: pre-wrap; overflow-wrap: anywhere } nav > * { display: inline-block; margin-right: 1em }"""

# Puts new posts on top. The store may tell of a post twice. A browser has six connections to a site over HTTP/1.1, and
# each stream takes one: so the four tabs follow that were looked at last, and another one catches up when it is looked at.
# After a reset of the stream, the list and its link to the older posts are replaced together, so that no post lies between them.
SCRIPT = """const posts = document.getElementById("posts");
const tabs = new BroadcastChannel("tabs"), own = Math.random(), later = new Set();
let version = posts?.dataset.version, changes;
function follow() {
    if (document.hidden) return;
    later.clear();
    tabs.postMessage(own);
    if (changes && changes.readyState != EventSource.CLOSED) return;
    changes = new EventSource("?live=" + version);
    changes.onmessage = event => {
        const entry = document.createElement("template");
        entry.innerHTML = event.data;
        document.getElementById(entry.content.firstChild.id)?.remove();
        posts.prepend(entry.content);
        version = event.lastEventId || version;
    };
    changes.addEventListener("reset", reloadPosts);
    changes.onerror = () => changes.readyState == EventSource.CLOSED && setTimeout(follow, 3000);
}
async function reloadPosts() {
    changes.close();
    try {
        const page = new DOMParser().parseFromString(await (await fetch(location.href)).text(), "text/html");
        version = page.getElementById("posts").dataset.version;
        for (const id of ["posts", "older"]) document.getElementById(id).replaceChildren(...page.getElementById(id).childNodes);
        follow();
    } catch {
        setTimeout(follow, 3000);
    }
}
tabs.onmessage = event => later.add(event.data).size > 3 && changes?.close();
if (posts) {
    follow();
    onfocus = document.onvisibilitychange = follow;
}"""

POLICY = "default-src 'none'; connect-src 'self'; form-action 'self'; base-uri 'none'; style-src 'unsafe-inline'; " \
    f"script-src 'sha256-{b64encode(hashlib.sha256(SCRIPT.encode()).digest()).decode()}'"


class Refused(Exception):
    """A status, and a sentence for the visitor."""


# ---- the node ----

def ask(method, path, body=None, last_event=None, **query):
    """What the HTTP API answers: JSON; with `last_event` a stream of what was changed since."""
    headers = {"Authorization": f"Bearer {TOKEN}"}
    if last_event:
        headers |= {"Accept": "text/event-stream", "Last-Event-ID": last_event}
    try:
        connection = http.client.HTTPConnection(NODE, timeout=30)
        connection.request(method, f"{path}?{urlencode(query)}", body and json.dumps(body), headers)
        answer = connection.getresponse()
        told = answer if last_event and answer.status == 200 else json.load(answer)
    except (OSError, http.client.HTTPException, ValueError) as error:
        raise Refused(503, "The store is unavailable. Please try again.") from error
    if answer.status >= 400:
        raise Refused(answer.status, f"The request failed: {told['error']}")
    return told


def claim(name, owner):
    """Makes a name the owner's, who may ask for it again."""
    if not NAME.fullmatch(name):
        raise Refused(400, "A name must have 1 to 30 characters (a-z, 0-9 and hyphens) and must not begin with a hyphen.")
    try:
        ask("POST", f"/names/blog:{name}", {"owner": owner})
    except Refused as refused:
        if refused.args[0] == 409:
            raise Refused(409, f"The name {name} is taken.") from refused
        raise Refused(503, "Sign-up is unavailable until this server reconnects to the others. Existing accounts still work.") from refused


def draw_slug(owner):
    """A short one that the registry knows to be free; without a quorum one so long that nobody else draws it."""
    while True:
        try:
            slug = secrets.token_hex(3)
            claim(slug, owner)
            return slug
        except Refused as refused:
            if refused.args[0] != 409:
                return secrets.token_hex(16)


def session_key(secret):
    """Who can read the store cannot take over a session."""
    return f"session:{hashlib.sha256(secret.encode()).hexdigest()}"


# ---- pages ----

def entry(post):
    """A post in a timeline, in one line."""
    by = f'<a href="/{post["user"]}/">{post["user"]}</a>' if post["user"] else "somebody"
    return (f'<li id="{escape(post["path"])}"><a href="/{quote(post["path"])}/">{escape(post["title"])}</a> by {by} '
            f'<time>{time.strftime("%Y-%m-%d %H:%M", time.gmtime(post["time"]))}</time></li>')


def feed(title, site, posts):
    items = "".join(f"<item><title>{escape(post['title'])}</title><link>{site}/{quote(post['path'])}/</link>"
                    f"<guid>{site}/{quote(post['path'])}/</guid><pubDate>{formatdate(post['time'])}</pubDate></item>"
                    for post in posts)
    return (f'<?xml version="1.0" encoding="UTF-8"?><rss version="2.0"><channel><title>{escape(title)}</title>'
            f"<link>{site}/</link><description>{escape(title)}</description>{items}</channel></rss>")


def form(action, button, fields=""):
    return f'<form method="post" action="/-/{action}">{fields}<button>{button}</button></form>'


LOG_IN = form("login", "Log in", '<input name="name" placeholder="Name (a new name creates an account)" required>'
              '<input name="password" type="password" placeholder="Password" required>')
WRITE = '<input name="title" placeholder="Title" required><textarea name="text" rows="6" required></textarea>'
SLUG = '<input name="slug" placeholder="Custom URL (optional)">'


class Visit(http.server.BaseHTTPRequestHandler):
    """A request of a visitor."""

    def do_GET(self):
        self.answer(self.show)

    def do_POST(self):
        self.answer(self.act)

    def answer(self, handle):
        place, _, query = self.path.partition("?")
        self.place, self.query = unquote(place).strip("/"), dict(parse_qsl(query))
        cookies = self.headers.get("Cookie", "").split(";")
        self.cookies = dict(cookie.strip().split("=", 1) for cookie in cookies if "=" in cookie)
        self.new_cookies = []
        self.user = None
        try:
            session = self.cookies.get("session")
            self.user = session and (self.row(session_key(session)) or {}).get("user")
            handle()
        except Refused as refused:
            self.page("Sorry", f"<p>{escape(refused.args[1])}</p>", refused.args[0])

    def send(self, status, kind, text="", **headers):
        self.send_response(status)
        for name, value in {"Content-Type": kind, "Content-Security-Policy": POLICY, **headers}.items():
            self.send_header(name, value)
        for cookie in self.new_cookies:
            self.send_header("Set-Cookie", f"{cookie}; Path=/; HttpOnly; SameSite=Lax")
        self.end_headers()
        self.wfile.write(text.encode())

    def page(self, title, body, status=200):
        who = (f'<a href="/{self.user}/">{self.user}</a><a href="/-/inbox/">Inbox</a>{form("logout", "Log out")}'
               if self.user else '<a href="/-/login/">Log in</a>')
        self.send(status, "text/html; charset=utf-8",
                  f'<!DOCTYPE html><html lang="en"><title>{escape(title)}</title><meta name="viewport" '
                  f'content="width=device-width"><style>{STYLE}</style><nav><a href="/">All posts</a>{who}</nav>'
                  f"<h1>{escape(title)}</h1>{body}<script>{SCRIPT}</script></html>")

    def read(self, path, **query):
        """What this visitor wrote a moment ago, perhaps at another site, is waited for, unless that is cut off."""
        if "version" in self.cookies:
            try:
                return ask("GET", f"/store/blog{path}", version=self.cookies["version"], **query)
            except Refused as refused:
                if refused.args[0] not in (400, 504):
                    raise
                del self.cookies["version"]
        return ask("GET", f"/store/blog{path}", **query)

    def row(self, key):
        try:
            return self.read(f"/{quote(key, safe='')}")["row"]
        except Refused as refused:
            if refused.args[0] not in (400, 404):
                raise
            return None

    def write(self, *changes):
        """All or nothing, of up to 1,000 changes: the inboxes of more followers are written afterwards."""
        for i in range(0, len(changes), 1000):
            saved = ask("POST", "/store/blog", changes[i:i + 1000])
            self.new_cookies.append(f"version={saved['version']}; Max-Age=10")

    # ---- reading ----

    def show(self):
        place = self.place.removesuffix("feed.rss").strip("/")
        if not place:
            self.timeline("All posts", "public:", form("post", "Post", WRITE + ("" if self.user else SLUG)))
        elif place == "-/login":
            self.page("Log in", LOG_IN)
        elif place == "-/inbox" and self.user:
            self.timeline("Inbox", f"inbox:{self.user}:")
        elif post := self.row(f"post:{place}"):
            self.page(post["title"], f"<article>{escape(post['text'])}</article><ul>{entry(post)}</ul>")
        elif NAME.fullmatch(place) and self.row(f"user:{place}"):
            button = "Unfollow" if self.user and self.row(f"follower:{place}:{self.user}") is not None else "Follow"
            whom = f'<input type="hidden" name="name" value="{place}">'
            self.timeline(place, f"by:{place}:", form("follow", button, whom))
        else:
            raise Refused(404, "Page not found.")

    def timeline(self, title, prefix, above=""):
        if "live" in self.query:
            self.follow(prefix)
            return
        found = self.read("", prefix=prefix, last=20, before=self.query.get("before", ""))
        posts = {item["row"]["path"]: item["row"] for item in reversed(found["rows"])}.values()
        if self.place.endswith("feed.rss"):
            site = f"{self.headers.get('X-Forwarded-Proto', 'http')}://{self.headers.get('Host', '')}"
            self.send(200, "application/rss+xml; charset=utf-8", feed(title, escape(site), posts))
            return
        live = "" if "before" in self.query else f'id="posts" data-version="{found["version"]}"'
        older = f'<a href="?before={quote(found["rows"][0]["key"])}">Older</a> ' if len(found["rows"]) == 20 else ""
        self.page(title, f'{above}<ul {live}>{"".join(map(entry, posts))}</ul><span id="older">{older}</span><a href="feed.rss">Feed</a>')

    def follow(self, prefix):
        """Passes changes on as they come, each row as its entry."""
        last = self.headers.get("Last-Event-ID") or self.query["live"]
        changes = ask("GET", "/store/blog", last_event=last, prefix=prefix, last=20)
        self.send(200, "text/event-stream", **{"Cache-Control": "no-store", "X-Accel-Buffering": "no"})
        try:
            for line in changes:
                if line.startswith(b'data: {"key"'):
                    post = json.loads(line[6:])["row"]
                    line = f"data: {entry(post)}\n".encode() if post else b""
                self.wfile.write(line)
        except (OSError, http.client.HTTPException):
            pass  # one of both ends has gone; the browser connects again

    # ---- writing ----

    def act(self):
        acts = {"-/login": self.log_in, "-/logout": self.log_out, "-/post": self.post, "-/follow": self.follow_user}
        size = self.headers.get("Content-Length", "")
        if self.place not in acts or not size.isdecimal():
            raise Refused(400, "Unknown form.")
        fields = parse_qsl(self.rfile.read(int(size)).decode(errors="replace"))
        where = acts[self.place]({name: NO_TEXT.sub("", value).strip() for name, value in fields})
        self.send(303, "text/plain", Location=f"/{quote(where)}")

    def log_in(self, fields):
        """Who logs in under a new name registers it. The password's hash owns it, so that this can be repeated."""
        name, password = fields.get("name", ""), fields.get("password", "")
        checked = hashlib.scrypt(password.encode(), salt=b"blog:" + name.encode(), n=1 << 14, r=8, p=1).hex()
        known = NAME.fullmatch(name) and self.row(f"user:{name}")
        if not known:
            claim(name, checked)
        elif not hmac.compare_digest(known["password"], checked):
            raise Refused(403, "Wrong password, or the name is already taken.")
        secret = secrets.token_urlsafe()
        self.write({"put": f"user:{name}", "row": {"password": checked}},
                   {"put": session_key(secret), "row": {"user": name, "until": int(time.time()) + SESSION_S}})
        self.new_cookies.append(f"session={secret}; Max-Age={SESSION_S}")
        return f"{name}/"

    def log_out(self, _):
        self.write({"delete": session_key(self.cookies.get("session", ""))})
        self.new_cookies.append("session=; Max-Age=0")
        return ""

    def post(self, fields):
        title, text = " ".join(fields.get("title", "").split())[:200], fields.get("text", "")
        words = "-".join(re.findall(r"\w+", title.lower()))[:80]
        if self.cookies.get("session") and not self.user:
            raise Refused(403, "Your session was not found. Please log in again.")
        if not words or not text:
            raise Refused(400, "A post needs a text, and a title that contains a letter or a digit.")
        if self.user:
            path = f"{self.user}/{words}"
            if self.row(f"post:{path}"):
                raise Refused(409, "You already have a post with this title.")
        else:
            owner = hashlib.sha256(f"{title}\n{text}".encode()).hexdigest()  # the same post may be sent again
            path = fields.get("slug") or draw_slug(owner)
            if "slug" in fields:
                claim(path, owner)
        about = {"path": path, "title": title, "user": self.user or "", "time": int(time.time())}
        timelines = ["public:", *([f"by:{self.user}:", *self.inboxes()] if self.user else [])]
        self.write({"put": f"post:{path}", "row": about | {"text": text}},
                   *({"append": timeline, "row": about} for timeline in timelines))
        return f"{path}/"

    def inboxes(self):
        """Of all who follow this user."""
        prefix, found = f"follower:{self.user}:", {"more": True}
        while found.get("more"):
            found = self.read("", prefix=prefix, after=found["rows"][-1]["key"] if "rows" in found else "")
            yield from (f"inbox:{item['key'].removeprefix(prefix)}:" for item in found["rows"])

    def follow_user(self, fields):
        """Who follows already does no longer."""
        name = fields.get("name", "")
        if not self.user or not NAME.fullmatch(name) or not self.row(f"user:{name}"):
            raise Refused(400, "Log in to follow another user.")
        key = f"follower:{name}:{self.user}"
        self.write({"put": key, "row": {}} if self.row(key) is None else {"delete": key})
        return f"{name}/"


if __name__ == "__main__":
    host, _, port = sys.argv[1].rpartition(":")
    http.server.ThreadingHTTPServer((host, int(port)), Visit).serve_forever()
