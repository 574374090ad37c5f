"""Debian's Chromium, driven over a pipe by its DevTools protocol: messages are JSON that ends with a zero
byte, so no WebSocket is needed. https://chromedevtools.github.io/devtools-protocol/"""

import base64
import json
import os
import select
import shutil
import subprocess
import tempfile
import time

DEADLINE_S = 40


class Browser:
    """One page. `complaints` has what the page's scripts and its Content-Security-Policy complained about,
    `requests` every URL that it asked for."""

    def __init__(self, width=1280, height=900, dark=False):
        self.profile = tempfile.mkdtemp(prefix="hm-page-")
        self.complaints, self.requests = [], []
        self.last_id, self.buffer, self.loaded = 0, b"", False
        to_browser, self.out = os.pipe()
        self.into, from_browser = os.pipe()

        def give_pipes():
            """The browser reads at descriptor 3 and writes at 4."""
            ends = os.dup(to_browser), os.dup(from_browser)
            os.dup2(ends[0], 3)
            os.dup2(ends[1], 4)

        self.process = subprocess.Popen(
            ["chromium", "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
             "--no-first-run", "--disable-background-networking", "--disable-component-update",
             "--remote-debugging-pipe", f"--user-data-dir={self.profile}", "about:blank"],
            preexec_fn=give_pipes, close_fds=False, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL)
        os.close(to_browser)
        os.close(from_browser)
        self.session = None
        pages = [t for t in self.call("Target.getTargets")["targetInfos"] if t["type"] == "page"]
        self.session = self.call("Target.attachToTarget", targetId=pages[0]["targetId"],
                                 flatten=True)["sessionId"]
        for domain in ("Page", "Runtime", "Network", "Log"):
            self.call(f"{domain}.enable")
        self.call("Emulation.setScrollbarsHidden", hidden=True)
        self.resize(width, height, dark)

    def close(self):
        self.process.kill()
        self.process.wait()
        os.close(self.out)
        os.close(self.into)
        shutil.rmtree(self.profile, ignore_errors=True)

    def read(self, seconds):
        """The next message; None when there is none in time."""
        end = time.monotonic() + seconds
        while b"\0" not in self.buffer:
            if not select.select([self.into], [], [], max(0, end - time.monotonic()))[0]:
                return None
            data = os.read(self.into, 1 << 20)
            assert data, "the browser has ended"
            self.buffer += data
        line, self.buffer = self.buffer.split(b"\0", 1)
        message = json.loads(line)
        self.note(message)
        return message

    def note(self, message):
        method, report = message.get("method"), message.get("params", {})
        self.loaded = self.loaded or method == "Page.loadEventFired"
        if method == "Runtime.exceptionThrown":
            self.complaints.append(report["exceptionDetails"].get("exception", {}).get("description"))
        elif method == "Log.entryAdded" and report["entry"]["source"] in ("security", "violation"):
            self.complaints.append(report["entry"]["text"])
        elif method == "Network.requestWillBeSent":
            self.requests.append(report["request"]["url"])

    def call(self, method, **params):
        return self.call_browser(method, self.session, **params)

    def call_browser(self, method, session=None, **params):
        """Without a session, the method is for the whole browser."""
        self.last_id += 1
        message = {"id": self.last_id, "method": method, "params": params}
        if session:
            message["sessionId"] = session
        os.write(self.out, json.dumps(message).encode() + b"\0")
        end = time.monotonic() + DEADLINE_S
        while True:
            answer = self.read(end - time.monotonic())
            assert answer, f"{method}: no answer within {DEADLINE_S} s"
            if answer.get("id") == self.last_id:
                assert "error" not in answer, f"{method}: {answer['error']}"
                return answer["result"]

    def resize(self, width, height, dark=False):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1,
                  mobile=width < 600)
        self.call("Emulation.setEmulatedMedia", features=[
            {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def navigate(self, url):
        self.loaded = False
        self.call("Page.navigate", url=url)
        end = time.monotonic() + DEADLINE_S
        while not self.loaded:
            assert self.read(end - time.monotonic()), f"{url} does not load within {DEADLINE_S} s"

    def open(self, url):
        """Another page, and nothing of the one before."""
        for target in ("about:blank", url):
            self.navigate(target)
            if target != url:
                self.complaints.clear()
                self.requests.clear()

    def run(self, script):
        """The value of an expression, which may be a promise."""
        done = self.call("Runtime.evaluate", expression=script, awaitPromise=True, returnByValue=True)
        assert "exceptionDetails" not in done, f"{script}: {done['exceptionDetails']}"
        return done["result"].get("value")

    def until(self, script, seconds=DEADLINE_S):
        """Asks until it is true; returns what it gave."""
        end = time.monotonic() + seconds
        while True:
            value = self.run(script)
            if value:
                return value
            assert time.monotonic() < end, \
                f"not within {seconds} s: {script}\n{self.run('document.body.innerText')[:2000]}"
            self.read(0.02)

    def text(self, selector="body"):
        return self.run(f"document.querySelector({json.dumps(selector)}).innerText")

    def press(self, key, text=""):
        for kind in ("keyDown", "keyUp"):
            self.call("Input.dispatchKeyEvent", type=kind, key=key, **({"text": text} if text else {}))

    def screenshot(self, path, full_page=False):
        shot = self.call("Page.captureScreenshot", format="png", captureBeyondViewport=full_page)
        with open(path, "wb") as file:
            file.write(base64.b64decode(shot["data"]))
