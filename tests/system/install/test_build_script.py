"""What build.sh does on other distributions, with another nginx, and for a release. No test builds the project."""

import hashlib
import os
import re
import shutil
import signal
import subprocess
import tarfile

import pytest

from paths import ROOT

pytestmark = pytest.mark.plain


class Tree:
    """A copy of the script on a distribution without dpkg."""

    def __init__(self, directory):
        self.dir = directory
        for path in "build.sh", "toolchain.sh", "meson.build", "ngx_hivemind/nginx/installed_nginx.sh":
            (directory / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / path, directory / path)
        self.add_program("dpkg-query", "exit 127")

    def write(self, path, text):
        (self.dir / path).parent.mkdir(parents=True, exist_ok=True)
        (self.dir / path).write_text(text)

    def add_program(self, name, script):
        self.write(f"bin/{name}", f"#!/bin/sh\n{script}\n")
        (self.dir / "bin" / name).chmod(0o755)

    def add_nginx(self, version, test="exit 0"):
        self.add_program("nginx", f"""[ "$1" = -V ] || {{ {test}; }}
            echo 'nginx version: nginx/{version}'
            echo 'configure arguments: --prefix=/opt/web --with-stream --add-module=/x --with-http_xslt_module --with-threads'""")

    def add_archive(self, version):
        self.write(f"nginx-{version}/src/core/nginx.h", f'#define NGINX_VERSION      "{version}"\n')
        with tarfile.open(self.dir / f"{version}.tar.gz", "w:gz") as archive:
            archive.add(self.dir / f"nginx-{version}", f"nginx-{version}")
        return f"{version}.tar.gz"

    def run(self, *arguments, code, **variables):
        environment = {"PATH": f"{self.dir}/bin:{os.environ['PATH']}", **variables}
        done = subprocess.run(["./build.sh", *arguments], cwd=self.dir, env=environment, text=True, check=False, start_new_session=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert done.returncode == code, done.stdout
        return done.stdout


@pytest.fixture
def tree(tmp_path):
    return Tree(tmp_path)


def test_missing_libraries_are_named_with_an_install_command(tree):
    tree.add_program("pkg-config", 'case "$2" in ldns | libuv) exit 1 ;; esac')
    assert "are missing: libuv ldns\n" in tree.run(code=2)
    tree.add_program("dnf", "exit 1")
    assert "\n  dnf install libuv-devel ldns-devel\n" in tree.run(code=2)


@pytest.mark.parametrize("verb", ["build", "demo", "test", "deb", "nginx"])
def test_an_old_compiler_is_refused_before_anything_is_installed(tree, verb):
    tree.add_program("id", "echo 0")
    tree.add_program("dpkg-query", 'case "$*" in *" dpkg") printf installed ;; *) exit 1 ;; esac')
    tree.add_program("apt-get", "touch installed; exit 1")
    tree.add_program("gcc", "echo GCC 15")
    tree.add_program("clang", "echo clang 21")
    for compiler, problem in ("gcc", "is GCC 15"), ("clang", "is clang 21"), ("no-compiler", "is missing"):
        output = tree.run(verb, code=2, CC=compiler)
        assert f'requires GCC 16 or clang 22, but the command "{compiler}" {problem}.' in output and "./build.sh gcc" in output
    assert not (tree.dir / "installed").exists()


def test_another_compiler_discards_the_configuration_and_the_objects(tree):
    tree.add_program("pkg-config", "exit 0")
    tree.add_program("meson", 'echo "$CC $2" >>setups; touch build/build.ninja build/.ninja_log')
    tree.add_program("ninja", "exit 0")
    tree.add_program("gcc-17", "echo GCC 17")
    tree.add_nginx("1.99.0")
    for compiler in "gcc", "gcc", "gcc-17":
        tree.run(code=0, CC=compiler, HIVEMIND_CCACHE="")
    assert (tree.dir / "setups").read_text() == "gcc build\ngcc-17 build\n"


def test_the_product_uses_the_compiler_cache_but_the_tarball_does_not(tree):
    tree.add_program("pkg-config", "exit 0")
    tree.add_program("meson", '[ "$1" = setup ] || exit 1; echo "$CC" >>setups; touch build/build.ninja')
    tree.add_program("ninja", "exit 0")
    tree.add_program("ccache", "exit 0")
    tree.add_nginx("1.99.0")
    tree.run(code=0)
    tree.run("tarball", code=127)  # the stand-ins have built no program
    assert (tree.dir / "setups").read_text().split() == [f"{tree.dir}/build/cached/cc", "gcc"]


@pytest.mark.skipif(not os.environ.get("HIVEMIND_CCACHE"), reason="needs a tier that uses ccache")
def test_clones_share_cached_objects_unless_an_embedded_file_differs(tmp_path):
    def compile_in(clone, embedded):
        """Returns the object, and whether the cache had the object."""
        root = tmp_path / clone
        (root / "build").mkdir(parents=True)
        (root / "page.txt").write_text(embedded)
        (root / "page.c").write_text('const char page[] = {\n#embed "page.txt"\n};\n')
        for file in "page.txt", "page.c":
            os.utime(root / file, (0, 0))
        subprocess.run(["bash", "-ec", f'. {ROOT}/toolchain.sh; write_caching_compiler build/cc "$HIVEMIND_CCACHE"; cd build; '
                        './cc -std=gnu23 -g -I"$OLDPWD" -MD -MF page.d -c ../page.c -o page.o'], cwd=root, check=True,
                       env={**os.environ, "CCACHE_DIR": str(tmp_path / "cache"), "CCACHE_STATSLOG": str(root / "statistics"),
                            "CCACHE_SLOPPINESS": "include_file_ctime"})
        return (root / "build/page.o").read_bytes(), "direct_cache_hit" in (root / "statistics").read_text()

    first, _ = compile_in("first", "old page")
    assert compile_in("second", "old page") == (first, True)
    assert b"new page" in compile_in("third", "new page")[0]


def test_the_full_tier_refuses_an_old_node_js(tree):
    tree.add_program("node", "echo v24.1.0")
    tree.add_program("npm", "exit 0")
    tree.write("tests/arm64.sh", "")
    assert "requires Node.js 26 and npm, but found v24.1.0" in tree.run("test", "--full", code=2)


def test_nginx_module_build_checks_the_nginx_version(tree):
    tree.add_program("pkg-config", "exit 0")
    tree.add_program("meson", 'echo "$@" >meson-arguments')
    tree.add_program("ninja", "exit 0")
    tree.add_nginx("1.16.1")
    assert "requires nginx 1.18.0 or later" in tree.run("nginx", code=1)
    assert "requires nginx 1.18.0 or later" in tree.run("nginx", tree.add_archive("1.16.1"), code=1)
    assert "cannot read nginx's source" in tree.run("nginx", "meson.build", code=1)

    tree.add_nginx("1.99.0")
    assert "./build.sh nginx https://nginx.org/download/nginx-1.99.0.tar.gz" in tree.run("nginx", code=1)
    assert "building without the nginx module" in tree.run(code=0)
    output = tree.run("nginx", tree.add_archive("1.98.0"), code=0)
    assert "were not verified" in output and "install -D" not in output

    installed = tree.run("nginx", tree.add_archive("1.99.0"), code=0)
    assert re.search(r"install -D -m 644 -t /opt/web/modules \S+/ngx_hivemind.so \S+/ngx_stream_hivemind.so\n", installed)
    assert "-Dnginx_options=--with-stream --with-threads -D" in (tree.dir / "meson-arguments").read_text()
    assert tree.run("nginx", code=0) == installed, "the source is remembered"

    tree.add_nginx("1.99.0", test='exec grep -q "^user root;" "$3"')
    assert tree.run("nginx", code=0) == installed, "the default user of nginx need not exist"

    tree.add_nginx("1.99.0", test="echo 'nginx: [emerg] module is not binary compatible'; exit 1")
    output = tree.run("nginx", code=1)
    assert "is not binary compatible" in output and "install -D" not in output


def test_compiler_flags_are_passed_to_meson(tree):
    tree.add_program("pkg-config", "exit 0")
    tree.add_program("meson", 'printf "%s\\n" "$@" >meson-arguments; touch build/build.ninja')
    tree.add_program("ninja", "exit 0")
    tree.add_nginx("1.99.0")
    tree.run(code=0)
    for verb in ["build"], ["nginx", tree.add_archive("1.99.0")]:
        tree.run(*verb, code=0, CPPFLAGS="-DA", CFLAGS="-O3 -flto", LDFLAGS="-Wl,-O1")
        assert "-Dc_args=-g1 -DA -O3 -flto\n-Dc_link_args=-O3 -flto -Wl,-O1\n" in (tree.dir / "meson-arguments").read_text()
    tree.run(code=0, CFLAGS="-O1")
    assert "--reconfigure" not in (tree.dir / "meson-arguments").read_text(), "Meson 1.0 would keep the earlier flags"


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_an_interrupted_installation_removes_its_service_policy(tree, number):
    policy = tree.dir / "policy-rc.d"
    tree.write("build.sh", (ROOT / "build.sh").read_text().replace("/usr/sbin/policy-rc.d", str(policy)))
    tree.add_program("id", "echo 0")
    tree.add_program("lslocks", "exit 0")
    tree.add_program("dpkg-query", 'case "$*" in *libuv1-dev) exit 1 ;; esac; printf installed')
    tree.add_program("apt-get", f"{policy} nginx start; echo $? >verdict; kill -{number.value} 0")
    tree.run(code=-number, TMPDIR=str(tree.dir))
    assert (tree.dir / "verdict").read_text() == "101\n"
    tree.add_program("apt-get", "exit 1")
    if number == signal.SIGKILL:
        assert subprocess.run([policy, "ssh", "restart"], check=False).returncode == 0
        tree.run(code=1, TMPDIR=str(tree.dir))
    assert not policy.exists()

    policy.write_text("the operator's policy")
    tree.run(code=1, TMPDIR=str(tree.dir))
    assert policy.read_text() == "the operator's policy"


def test_release_checks_the_version_and_uploads_the_packages(tree):
    version = re.search(r" version: '(.*?)'", (ROOT / "meson.build").read_text())[1]
    tree.add_program("gh", 'echo "$@" >gh-arguments')
    tree.write("files/debian-12/deb/hivemind.deb", "12")
    tree.write("files/debian-13/deb/hivemind.deb", "13")
    assert "the version in meson.build" in tree.run("release", "v0.0.1", "files", code=1)
    assert "lacks the packages or the tarball" in tree.run("release", f"v{version}", "files", code=1)
    tree.write("files/debian-13/hivemind.tar.gz", "tar")
    tree.run("release", f"v{version}", "files", code=0)
    contents = {"hivemind.debian-12.deb": b"12", "hivemind.debian-13.deb": b"13", "hivemind.tar.gz": b"tar"}
    assert (tree.dir / "build/release/SHA256SUMS").read_text() == "".join(
        f"{hashlib.sha256(content).hexdigest()}  {name}\n" for name, content in contents.items())
    attached = re.findall(r"build/release/(\S+)", (tree.dir / "gh-arguments").read_text())
    assert sorted(attached) == sorted([*contents, "SHA256SUMS"])
