"""Unmodified servers from Debian for the tests of the guides: Django in gunicorn, and the login service LemonLDAP::NG.
The servers listen on the ports that the guides name, so a test needs its own network namespace."""

import contextlib
import json
import os
import pathlib
import socket
import subprocess

from cluster import until
from nginx_program import nginx_command
from requirements import LEMONLDAP

DIRECTORY = pathlib.Path(__file__).parent
START_DEADLINE_S = 90  # for Python and Perl on a busy machine

PORTAL = "auth.corp.internal"
USER = PASSWORD = "dwho"  # an account of LemonLDAP::NG's demonstration backend
LEMONLDAP_PORT, STAND_IN_PORT, PORTAL_PORT = 4180, 4181, 4182
STAND_IN_COOKIE = "session=valid"
# LemonLDAP::NG runs in uWSGI behind its own nginx. The same nginx is the stand-in for a login service whose answers have a body.
LOGIN_NGINX = """
daemon off; user root; pid %(dir)s/pid; error_log stderr; events { }
http {
    client_body_temp_path %(dir)s/t; proxy_temp_path %(dir)s/t; fastcgi_temp_path %(dir)s/t; uwsgi_temp_path %(dir)s/t; scgi_temp_path %(dir)s/t;
    log_format connections $connection;
    access_log %(dir)s/connections connections;
    uwsgi_param REQUEST_METHOD $request_method; uwsgi_param REQUEST_URI $request_uri; uwsgi_param PATH_INFO $document_uri;
    uwsgi_param QUERY_STRING $query_string; uwsgi_param CONTENT_TYPE $content_type; uwsgi_param CONTENT_LENGTH $content_length;
    uwsgi_param SERVER_PROTOCOL $server_protocol; uwsgi_param REMOTE_ADDR $remote_addr; uwsgi_param LLTYPE $component;
    map $server_port $component { %(portal)d portal; default handler; }
    server {
        listen %(lemonldap)d; listen %(portal)d;
        location / { uwsgi_modifier1 5; uwsgi_pass unix:%(dir)s/uwsgi.sock; }
    }
    server {
        listen %(stand_in)d;
        add_header Remote-User %(user)s;
        if ($http_cookie = "%(cookie)s") { return 200 "OK"; }
        return 401 "Unauthorized";
    }
}
"""


@contextlib.contextmanager
def run_server(command, port=None, **environment):
    """Runs a program within a `with` block, and waits until its port is open. Yields the process."""
    def is_listening():
        assert process.poll() is None, f"{command[0]} has exited"
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen(command, env={**os.environ, **environment}, stdin=subprocess.DEVNULL) as process:
        try:
            if port:
                until(f"{command[0]} listens", is_listening, START_DEADLINE_S)
            yield process
        finally:
            process.terminate()


def gunicorn_command(port, directory=DIRECTORY):
    """With --preload, the port opens only when Django is ready."""
    return ["gunicorn", "--preload", "--threads", "4", "--bind", f"0.0.0.0:{port}", "--log-level", "warning",
            "--pythonpath", str(directory), "django_application"]


def run_django(instance, port, allowed_host):
    return run_server(gunicorn_command(port), port, INSTANCE=instance, ALLOWED_HOST=allowed_host)


def configure_lemonldap(directory, site):
    """Adapts the package's example configuration to protect `site`, and returns the path of the main file."""
    for name in "conf", "cache", "sessions/lock", "psessions/lock", "notifications":
        (directory / name).mkdir(parents=True)

    def read_example(path):
        text = (LEMONLDAP / path).read_text().replace("/var/lib/lemonldap-ng", str(directory))
        return text.replace("/usr/share/lemonldap-ng", f"{LEMONLDAP}/usr/share/lemonldap-ng")

    settings = json.loads(read_example("var/lib/lemonldap-ng/conf/lmConf-1.json"))
    settings.update(domain=PORTAL.partition(".")[2], portal=f"https://{PORTAL}/", https=1, port=443, securedCookie=1,
                    registerDB="Null",  # registration needs libraries for mail
                    locationRules={site: {"^/admin": 'inGroup("earthlings")', "default": "accept"}},
                    exportedHeaders={site: {"Remote-User": "$uid"}})
    (directory / "conf/lmConf-1.json").write_text(json.dumps(settings))
    main_file = directory / "lemonldap-ng.ini"
    main_file.write_text(read_example("etc/lemonldap-ng/lemonldap-ng.ini").replace("\n[all]\n", "\n[all]\nlogger = Lemonldap::NG::Common::Logger::Std\n"))
    return main_file


class LoginServices(contextlib.ExitStack):
    """LemonLDAP::NG for one site, its portal and the stand-in, within a `with` block."""

    def __init__(self, directory, site):
        super().__init__()
        self.dir, self.site = directory, site

    def __enter__(self):
        main_file = configure_lemonldap(self.dir, self.site)
        (self.dir / "nginx.conf").write_text(LOGIN_NGINX % {
            "dir": self.dir, "lemonldap": LEMONLDAP_PORT, "portal": PORTAL_PORT, "stand_in": STAND_IN_PORT,
            "user": USER, "cookie": STAND_IN_COOKIE})
        uwsgi = ["uwsgi", "--plugin", "psgi", "--die-on-term", "--disable-logging", "--buffer-size", "32768", "--socket", self.dir / "uwsgi.sock",
                 "--psgi", LEMONLDAP / "usr/share/lemonldap-ng/llng-server/llng-server.psgi"]
        with contextlib.ExitStack() as stack:
            # The mode `traefik` reads the headers X-Forwarded-Host and X-Forwarded-Uri, which Hivemind also sends.
            stack.enter_context(run_server(uwsgi, PERL5LIB=f"{LEMONLDAP}/usr/share/perl5", LLNG_DEFAULTCONFFILE=str(main_file),
                                           SOURCE_SERVER="traefik"))
            until("uWSGI listens", (self.dir / "uwsgi.sock").exists, START_DEADLINE_S)
            stack.enter_context(run_server(nginx_command("stderr", "-c", self.dir / "nginx.conf"), LEMONLDAP_PORT))
            self.push(stack.pop_all())
        return self

    def list_requests(self):
        """Returns the serial number of the connection for each request so far."""
        return (self.dir / "connections").read_text().split()
