"""A gRPC server and client on Debian's python3-grpcio. Both run as separate processes, because the threads of that library
do not survive a fork. The messages are plain bytes, so no generated code is needed."""

import concurrent.futures
import contextlib
import functools
import pathlib
import subprocess
import sys

from requirements import skip

DEBIAN_PYTHON = "/usr/bin/python3"
SERVING, NOT_SERVING = 1, 2
CALL_TIMEOUT_S = 10


@functools.cache
def is_installed():
    return subprocess.run([DEBIAN_PYTHON, "-c", "import grpc"], capture_output=True, check=False).returncode == 0


def build_command(*arguments):
    if not is_installed():
        skip("needs python3-grpcio: not installed")
    return [DEBIAN_PYTHON, __file__, *map(str, arguments)]


class Server(contextlib.AbstractContextManager):
    """Serves /shop.Orders/Get and /shop.Orders/Watch. With `has_health`, also serves the health of the whole server and of
    shop.Orders. With `certificate`, a PEM file that includes the key, accepts only TLS."""

    def __init__(self, name="server", has_health=True, certificate=""):
        self.process = subprocess.Popen(build_command("serve", name, int(has_health), certificate), stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True)
        self.port = int(self.process.stdout.readline())

    def set_health(self, status):
        """Sets the status of shop.Orders."""
        print(status, file=self.process.stdin, flush=True)

    def __exit__(self, *exception):
        self.process.kill()
        self.process.communicate()


def call(address, authority, method, count=1, certificate=""):
    """Calls a method `count` times on one connection. Returns the response messages, or the name of a failure's status."""
    command = build_command("call", address, authority, method, count, certificate)
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


# ---- the processes ----

def run_server(grpc, name, has_health, certificate):
    health = {b"": SERVING, b"shop.Orders": SERVING}

    def check_health(request, context):
        service = request[2:]  # follows the field number and the length
        if service not in health:
            context.abort(grpc.StatusCode.NOT_FOUND, "unknown service")
        return bytes([8, health[service]])

    def get_order(_, context):
        return f"{name} {dict(context.invocation_metadata()).get('x-forwarded-for')}".encode()

    def watch_orders(*_):
        yield from (b"first", b"second")

    handlers = {"shop.Orders": {"Get": grpc.unary_unary_rpc_method_handler(get_order),
                                "Watch": grpc.unary_stream_rpc_method_handler(watch_orders)}}
    if has_health == "1":
        handlers["grpc.health.v1.Health"] = {"Check": grpc.unary_unary_rpc_method_handler(check_health)}
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(4),
                         [grpc.method_handlers_generic_handler(*service) for service in handlers.items()])
    if certificate:
        pem = pathlib.Path(certificate).read_bytes()
        port = server.add_secure_port("127.0.0.1:0", grpc.ssl_server_credentials([(pem, pem)]))
    else:
        port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    print(port, flush=True)
    for line in sys.stdin:
        health[b"shop.Orders"] = int(line)


def run_client(grpc, address, authority, method, count, certificate):
    options = [("grpc.default_authority", authority), ("grpc.enable_http_proxy", 0)]
    if certificate:
        credentials = grpc.ssl_channel_credentials(pathlib.Path(certificate).read_bytes())
        channel = grpc.secure_channel(address, credentials, [*options, ("grpc.ssl_target_name_override", authority)])
    else:
        channel = grpc.insecure_channel(address, options)
    for _ in range(int(count)):
        try:
            for message in channel.unary_stream(method)(b"", timeout=CALL_TIMEOUT_S):
                print(message.decode())
        except grpc.RpcError as error:
            print(error.code().name)


if __name__ == "__main__":
    import grpc as library
    {"serve": run_server, "call": run_client}[sys.argv[1]](library, *sys.argv[2:])
