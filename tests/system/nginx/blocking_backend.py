"""blocking_backend.py NAME: the web server of a machine in test_nginx_silent.py."""

import http.client
import http.server
import sys
import threading

PORT = 8080


class Backend(http.server.BaseHTTPRequestHandler):
    """Answers its address. For /wait it answers after somebody has asked for /go; it reads no request body
    before that either. /count tells how many requests it has seen. /events sends one event before /go, and
    another event afterwards."""
    protocol_version = "HTTP/1.1"
    go, seen = threading.Event(), []

    def do_GET(self):
        body = self.server.name
        if self.path == "/count":
            body = str(len(self.seen))
        elif self.path == "/go":
            self.go.set()
        else:
            self.seen.append(self.path)
        if self.path == "/events":
            self.send_events()
            return
        if self.path == "/wait":
            self.go.wait()
        length = int(self.headers.get("Content-Length", 0))
        body += f" {len(self.rfile.read(length))}" if length else ""
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    do_POST = do_PUT = do_GET

    def send_events(self):
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nX-Accel-Buffering: no\r\n\r\ndata: first\n\n")
        self.go.wait()
        self.wfile.write(b"data: last\n\n")
        self.close_connection = True

    def log_message(self, *args):
        pass


def serve(name):
    server = http.server.ThreadingHTTPServer(("", PORT), Backend)
    server.name = name
    server.serve_forever()


if __name__ == "__main__":
    serve(sys.argv[1])
