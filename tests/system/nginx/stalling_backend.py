"""A backend that holds requests or breaks off responses on demand."""

import http.server
import threading


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        backend, path = self.server, self.path.partition("?")[0]
        if path == "/health" and backend.last_health:
            self.send_head(backend.last_health, 0)
            backend.health = backend.last_health = None
            return
        if path == "/health" and backend.health:
            self.send_head(backend.health, 0)
            return
        backend.paths.append(path)
        body = backend.name.encode()
        if path.endswith(("/cut", "/events")):
            self.send_head(200, 100, "text/event-stream" if path.endswith("/events") else "text/plain")
        elif path.endswith("/queued"):
            backend.turns.acquire()
            self.send_head(200, len(body))
        elif path.endswith(("/begun", "/unframed")):
            self.send_head(200, len(body) if path.endswith("/begun") else None)
            backend.running.wait()
        else:
            backend.running.wait()
            self.send_head(200, len(body))
        self.wfile.write(body)

    do_POST = do_GET

    def send_head(self, status, length, content_type="text/plain"):
        self.send_response(status)
        if length is not None:
            self.send_header("Content-Length", str(length))
        self.send_header("Content-Type", content_type)
        self.end_headers()

    def log_message(self, *_):
        pass


class StallingBackend(http.server.ThreadingHTTPServer):
    """Responds with its name while `running` is set. /health returns the status `health`; with None, it is an ordinary page.
    A request for /queued waits for the semaphore `turns` instead."""

    request_queue_size = 64

    def __init__(self, stack, name):
        super().__init__(("127.0.0.1", 0), Handler)
        self.name, self.port, self.health, self.paths = name, self.server_port, 200, []
        self.last_health = None  # a status that /health returns once, before `health` becomes None
        self.running, self.turns = threading.Event(), threading.Semaphore(0)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        for action in (self.server_close, self.shutdown, self.running.set):
            stack.callback(action)

    def handle_error(self, *_):
        """nginx closes the connections of requests that it has given up."""
