"""The nginx configuration that `hivemind init` generates, for use in an nginx of a test or benchmark."""

import os
import re
import subprocess

from cluster import BUILD, HIVEMIND
from nginx_program import nginx_version

SITES = "conf.d/hivemind.conf"
NO_CONFIG = "/nonexistent/nginx"  # so that the result does not depend on the sites of this machine


def generate_files(directory, version="1.22.1", arguments="--with-http_v2_module", existing=NO_CONFIG):
    """Returns {path below /etc/nginx: text} from `hivemind init --dry-run`, for an nginx of this version with these
    configure arguments, whose current configuration is in the directory `existing`. Writes a stand-in for the nginx program into
    `directory`."""
    program = directory / "bin" / "nginx"
    program.parent.mkdir(exist_ok=True)
    program.write_text(f"#!/bin/sh\necho 'nginx version: nginx/{version}'\n"
                       f"echo 'configure arguments: --modules-path={BUILD}/nginx --conf-path={existing}/nginx.conf {arguments}'\n")
    program.chmod(0o755)
    done = subprocess.run([HIVEMIND, "init", "--dry-run", "--roles", "control,nginx", "--zone", "corp.internal",
                           "--name", "test", "--address", "127.0.0.1"], capture_output=True, text=True, check=False,
                          env={**os.environ, "PATH": f"{program.parent}:{os.environ['PATH']}"})
    assert done.returncode == 0, done
    return dict(re.findall(r"^==> /etc/nginx/(\S+) <==\n(.*?)(?=^==> |\Z)", done.stdout.replace(str(existing), "/etc/nginx"), re.M | re.S))


def install_files(directory, http_port, tls_port):
    """Writes the generated files for the `http` block below `directory`, which takes the place of /etc/nginx. The
    servers listen on the given ports of 127.0.0.1, and use the syntax of the nginx under test."""
    for path, text in generate_files(directory, ".".join(map(str, nginx_version()))).items():
        if not path.startswith("modules-enabled/"):
            text = re.sub(r" *listen \[::\].*\n", "", text).replace("/etc/nginx/", f"{directory}/")
            text = text.replace("listen 80", f"listen 127.0.0.1:{http_port}").replace("listen 443", f"listen 127.0.0.1:{tls_port}")
            (directory / path).parent.mkdir(exist_ok=True)
            (directory / path).write_text(text)
