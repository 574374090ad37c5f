"""The checks of each tier and of the soak. tests/meson.build describes the suites, and pytest.ini the markers. Paths are
relative to the root of the repository."""

import dataclasses
import json
import pathlib
import platform
import random
import sys

from check_scheduler import Check, Load

PLAIN, SANITIZED = "build", "build-san"
QUICK_SUITES = ["seeds", "unit", "sim", "scenario"]
TIMEOUT_FACTOR = 8  # a test program shares the cores with compilers and system tests, at a lower priority
# ASan keeps freed memory and the frames of returned functions, to find a later use. With its default sizes, most of these
# pages are touched only once, and the page faults and cache misses take a third of a test's CPU time.
ASAN_ENVIRONMENT = {"ASAN_OPTIONS": "quarantine_size_mb=16:max_uar_stack_size_log=17"}
# Packaging spends most of its time in xz, and in configuring the plain build for another prefix. The full tier does both, as a release does.
FAST_PACKAGING = {"HIVEMIND_PREFIX": "/usr", "DPKG_DEB_COMPRESSOR_TYPE": "gzip", "DPKG_DEB_COMPRESSOR_LEVEL": "1"}
FULL_FUZZ_S = 5
SOAK_FUZZ_S = 300
SOAK_MODEL_MINUTES = 30
COMPARISON_TIMEOUT_S = 20 * 60
PYTEST = [sys.executable, "-B", "-m", "pytest", "--verbose", "--durations=0"]
# Packaging reconfigures the plain build, so no check uses that build before packaging has finished.
PLAIN_BUILT = ("build packages",)
BUILDS = (*PLAIN_BUILT, "build with sanitizers")
QUICK_BUILD = "build the quick tests"
NGINX_BUILD = "build nginx with sanitizers"
PREVIOUS_RELEASE = "build the previous release"
TEST_MACHINES = "prepare the test machines"
# build.sh fills this directory with the programs of the packages that the quick tier installs.
QUICK_PROGRAMS = pathlib.Path(PLAIN, "programs-quick")
TIDY = Check("tidy", ["tests/tidy.sh"])


def prepare(name, command, load=Load.BUILD, **fields):
    return Check(name, command.split(), load, is_preparation=True, **fields)


def list_programs(build, suites):
    """Returns a check for each test in these Meson suites, in the order of the suites."""
    tests = json.loads(pathlib.Path(build, "meson-info/intro-tests.json").read_text(encoding="utf-8"))
    checks = []
    for suite in suites:
        members = [test for test in tests if f"hivemind:{suite}" in test["suite"]]
        assert members, f"{build} has no test in the suite {suite}"
        checks += [Check(f"{build} {suite} {test['name']}", test["cmd"], Load.COMPUTE if test["is_parallel"] else Load.EXCLUSIVE,
                         environment={"MALLOC_PERTURB_": str(random.randint(1, 255)), **ASAN_ENVIRONMENT, **test["env"]},
                         directory=test["workdir"] or build, timeout_s=test["timeout"] * TIMEOUT_FACTOR,
                         after=PLAIN_BUILT if build == PLAIN else ()) for test in members]
    return checks


def collect_python_tests(build, markers, paths=(), load=Load.SYSTEM, label=None, nginx_build=None,
                         finds_command_leaks=True):
    """Returns a check whose followers are the batches of the Python tests that match a marker expression. Several
    collections for one build need different labels. `nginx_build` replaces `build` for nginx and its modules."""
    label = label or build
    listing = pathlib.Path(build, f"python-batches-{label}.json")
    # Loading the plugins of other packages is slow, and no test needs them.
    environment = {"HIVEMIND_BUILD": build, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    if nginx_build:
        environment["HIVEMIND_NGINX_BUILD"] = nginx_build
    if build == SANITIZED:
        environment |= {"HIVEMIND_PLAIN_BUILD": str(pathlib.Path(PLAIN).resolve()), **ASAN_ENVIRONMENT}
    if not finds_command_leaks:
        environment["HIVEMIND_SKIP_COMMAND_LEAKS"] = "1"

    def list_batches():
        return [Check(f"{label} {batch['name']}", [*PYTEST, "-m", markers, *batch["tests"]],
                      Load.EXCLUSIVE if batch["is_exclusive"] else load, environment=environment,
                      after=(TEST_MACHINES, PREVIOUS_RELEASE) if batch["needs_preparation"] else ())
                for batch in json.loads(listing.read_text(encoding="utf-8"))]

    return Check(f"collect the Python tests for {label}",
                 [sys.executable, "-B", "tests/runner/python_batches.py", str(listing), "-m", markers, *paths],
                 environment=environment, after=PLAIN_BUILT, list_followers=list_batches, is_preparation=True)


def collect_sanitized_nginx_tests(markers):
    """Only nginx and its modules have sanitizers in these tests, because other tests cover the daemon and the commands at less
    cost. If nginx's source was not available, the tests use the plain nginx, and the test of the sanitizers is listed as skipped."""
    has_nginx = pathlib.Path(SANITIZED, "tests/system/nginx/nginx").exists()
    return collect_python_tests(PLAIN, f"sanitized_nginx and {markers}", label="nginx-san",
                                nginx_build=SANITIZED if has_nginx else PLAIN)


def list_builds(kind, list_plain_checks, list_nginx_tests, list_sanitized_checks):
    """Returns the steps that the system tests need. `kind` is the argument of `./build.sh build` for the plain build."""
    packaging = {} if kind == "full" else FAST_PACKAGING
    return [
        prepare("build", f"./build.sh build {kind}", after=(QUICK_BUILD,), environment=packaging, list_followers=list_plain_checks),
        prepare(NGINX_BUILD, "./build.sh build san-nginx", list_followers=list_nginx_tests),
        prepare("build with sanitizers", "./build.sh build san", after=(NGINX_BUILD,), list_followers=list_sanitized_checks),
        prepare("build packages", "./build.sh deb", after=("build", "build the tarball"), environment=packaging),
        prepare(TEST_MACHINES, "tests/python.sh tests/system/machine.py prepare", load=Load.COMPUTE, after=("build",)),
    ]


def build_previous_release():
    return prepare(PREVIOUS_RELEASE, "tests/python.sh tests/system/previous_release.py", after=PLAIN_BUILT)


def build_fuzzers(seconds, optimization):
    """Returns a check whose followers search for new inputs."""
    def list_fuzzers():
        names = [check.name.partition("corpus_")[2] for check in list_programs("build-fuzz", ["corpus"])]
        return [Check(f"fuzz {name}", ["tests/fuzz/run.sh", name, str(seconds)]) for name in names]

    return prepare("build the fuzzers with clang", "./build.sh build fuzz", after=BUILDS, list_followers=list_fuzzers,
                   environment={"HIVEMIND_FUZZ_OPTIMIZATION": str(optimization)})


def list_arm64_checks(suite):
    if platform.machine() == "aarch64":
        return []
    return [Check(f"arm64 {suite}", ["tests/arm64.sh", "--suite", suite], Load.BUILD, after=BUILDS)]


def list_quick_checks():
    def list_tests():
        return [collect_python_tests(PLAIN, "quick and not long", load=Load.EXCLUSIVE),
                *list_programs(PLAIN, QUICK_SUITES)]

    return [TIDY, prepare("build", "./build.sh build quick", list_followers=list_tests)]


def list_nginx_checks():
    tests = collect_python_tests(PLAIN, "(plain and not full and not machines or quick) and not long",
                                 ["tests/system/nginx", "tests/system/test_smoke.py"])
    return [prepare("build", "./build.sh build nginx", list_followers=lambda: [tests])]


def use_quick_programs(check):
    """Hides the programs of the other tiers from a check and its followers, so that a package that is missing from the
    quick tier is noticed."""
    if not QUICK_PROGRAMS.exists():
        return check
    return dataclasses.replace(check, environment={**check.environment, "PATH": str(QUICK_PROGRAMS.resolve())},
                               list_followers=lambda: list(map(use_quick_programs, check.list_followers())))


def list_ci_checks():
    """Returns the quick and the integration tier as one set of checks, so that no core is idle between the tiers."""
    def list_quick_tests():
        return [collect_python_tests(PLAIN, "quick and not long", label="quick"), *list_programs(PLAIN, QUICK_SUITES)]

    quick_checks = [TIDY, prepare(QUICK_BUILD, "./build.sh build quick", environment=FAST_PACKAGING, list_followers=list_quick_tests)]
    return [*map(use_quick_programs, quick_checks), *list_integration_checks()]


def list_integration_checks(is_full=False):
    """With `is_full`, includes the suites and the Python tests of the quick and full tiers, and runs the nginx tests
    both with and without sanitizers."""
    plain_suites = ["plain_simulations", "slow", "plain"]
    sanitized_suites = ["corpus", "unit", "first_seeds", "sim", "scenario"]
    plain_markers, sanitized_markers = "plain and not sanitized_nginx and not full", "sanitized and not full"
    nginx_markers = "not full and not long"
    if is_full:
        plain_suites = [*QUICK_SUITES, *plain_suites, "full_simulations"]
        sanitized_suites = ["corpus", "unit", "slow", "seeds", "sim", "scenario"]
        plain_markers, sanitized_markers = "(plain or quick)", "sanitized"
        nginx_markers = "not long"

    def list_tests(build, markers, suites):
        return [collect_python_tests(build, f"{markers} and not long", finds_command_leaks=is_full), *list_programs(build, suites)]

    return [*list_builds("full" if is_full else "tests", lambda: list_tests(PLAIN, plain_markers, plain_suites),
                         lambda: [collect_sanitized_nginx_tests(nginx_markers)],
                         lambda: list_tests(SANITIZED, sanitized_markers, sanitized_suites)),
            Check("tidy sees violations", ["tests/tidy_test.sh"]),
            Check("lint", ["tests/python.sh", "tests/lint/lint.py", *([] if is_full else ["--new"])], after=PLAIN_BUILT)]


def list_full_checks():
    return [
        TIDY,
        *list_integration_checks(is_full=True),
        build_previous_release(),
        # The comparison runs dozens of clusters at once, so no other check runs beside it.
        Check("compare with the previous release", ["tests/python.sh", "tests/system/compare/compare_releases.py"], Load.EXCLUSIVE,
              environment={"HIVEMIND_BUILD": PLAIN}, timeout_s=COMPARISON_TIMEOUT_S, after=(PREVIOUS_RELEASE,)),
        prepare("build the tarball", "./build.sh tarball", after=("build",)),
        Check("lintian", ["sh", "-c", "lintian --fail-on error,warning --allow-root build/deb/*.deb"], after=BUILDS),
        # The tests with the marker `privileged` have all capabilities of the caller, so they are repeated without.
        Check("nginx without CAP_SYS_ADMIN", ["tests/drop_capabilities.sh", *PYTEST, "-m", "privileged and not long"], Load.SYSTEM,
              environment={"HIVEMIND_BUILD": PLAIN}, after=BUILDS),
        prepare("build with LTO", "./build.sh build lto", after=BUILDS,
                list_followers=lambda: [Check("demo with LTO", ["tests/lto.sh"], Load.SYSTEM)]),
        prepare("build with ThreadSanitizer", "./build.sh build tsan", after=BUILDS,
                list_followers=lambda: [Check("ThreadSanitizer", ["tests/tsan.sh"])]),
        build_fuzzers(FULL_FUZZ_S, optimization=0),  # optimization doubles the compile time
        *list_arm64_checks("unit"),
    ]


def advance_seeds(check, round_index):
    """Returns a seed search with the seeds that follow those of the previous round. Returns other checks unchanged."""
    command = list(check.command)
    if "--from" in command:
        first, count = command.index("--from") + 1, command.index("--seeds") + 1
        command[first] = str(int(command[first]) + round_index * int(command[count]))
    return dataclasses.replace(check, command=command)


def list_soak_checks(round_index):
    def list_plain_checks():
        model_search = ["tests/python.sh", "tests/system/model/model_search.py", "--minutes", str(SOAK_MODEL_MINUTES)]
        return [collect_python_tests(PLAIN, "long and plain and not sanitized_nginx"),
                Check("model search", model_search, Load.SYSTEM, after=BUILDS),
                *(advance_seeds(check, round_index) for check in list_programs(PLAIN, ["long_simulations"]))]

    return [*list_builds("tests", list_plain_checks, lambda: [collect_sanitized_nginx_tests("long")],
                         lambda: [collect_python_tests(SANITIZED, "long and sanitized")]),
            build_previous_release(), build_fuzzers(SOAK_FUZZ_S, optimization=1), *list_arm64_checks("slow")]


TIERS = {"quick": list_quick_checks, "nginx": list_nginx_checks, "integration": list_integration_checks,
         "ci": list_ci_checks, "full": list_full_checks}
