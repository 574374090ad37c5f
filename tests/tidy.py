"""The rules of tests/tidy.sh. To change what is allowed, change a table below or in tidy_layers.py."""

import collections
import concurrent.futures
import fnmatch
import os
import pathlib
import re
import shutil
import subprocess
import sys

from tidy_layers import (ABI, ADAPTERS, CORE, DNS, DNS_ADAPTER, DNS_BELOW, DNS_PLUGIN_LIST, DNS_PLUGIN_ROWS, LAYERS, LIB,
                         LINKED_COMMANDS, MODULE_FOLDER, NGINX_API, NGINX_HTTP, NODE, OUTPUT, PLUGIN_HOST, PROGRAMS)

sys.path.append(str(pathlib.Path(__file__).resolve().with_name("lint")))
from verdict_cache import VerdictCache  # noqa: E402

# Only what implements the installed headers, or what every node needs, may raise this limit. A command belongs in modules/.
CORE_LINES_MAX = 110368
# Only what every DNS server needs may raise this limit. An optional feature belongs in modules/dns/.
DNS_SERVER_LINES_MAX = 30790
ADAPTER_README_LINES_MAX = 60
NGINX_TOP_FILES_MAX = 10

# In these folders, a file calls only the layers that it may include, regardless of which header declares the function.
# A file includes the header of each function that it calls, and the calls between files have no cycles.
CALL_CHECKED_FOLDERS = ["core/node", *NGINX_API]

# These folders have several engines, which do not include each other. Any engine may include the common headers.
ENGINE_FOLDERS = ["core/gossip", "core/push"]
ENGINE_COMMON = ["core/gossip/rings.h", "core/gossip/mark_schedule.h"]

# Banned calls: (name of the group, checked folders, exempt files, functions).
PURE = CORE + ["core/name_registry"] + OUTPUT
BANNED = [
    ("clock", PURE, [], "time clock clock_gettime gettimeofday timespec_get nanosleep sleep usleep"),
    ("network", PURE, [], "socket bind listen accept accept4 connect send sendto sendmsg sendmmsg"
     " recv recvfrom recvmsg recvmmsg getaddrinfo select poll ppoll epoll_create epoll_create1"
     " epoll_wait"),
    ("files", PURE, [], "open openat creat fopen fdopen freopen fread fwrite read write pread pwrite"
     " fsync fdatasync rename unlink mkdir opendir mmap getenv"),
    ("random", PURE, [], "rand srand rand_r random srandom drand48 lrand48 getrandom getentropy"
     " arc4random arc4random_buf arc4random_uniform randombytes_buf randombytes_random"
     " randombytes_uniform"),
    ("threads", PURE, [], "pthread_create thrd_create fork vfork system popen execve execvp"),
    ("heap", PURE, ["core/base/memory.c"], "malloc calloc realloc reallocarray aligned_alloc"
     " posix_memalign strdup strndup asprintf vasprintf free"),
    ("unbounded", [""], [], "gets sprintf vsprintf strcpy strcat stpcpy tmpnam mktemp strtok"),
]

# The query path must not include ldns, and only tests may call these parts of it
# (docs/internals/design-notes.md, "The DNS server and ldns").
WITHOUT_LDNS = "dns_processor/server"
LDNS_INCLUDE = re.compile(r'^\s*#\s*include\s+[<"]ldns/', re.M)
LDNS_UNSAFE = re.compile(r"\bldns_(wire2pkt|buffer2pkt_wire|pkt_tsig_\w+|resolver_\w+|axfr_\w+)\b")

# Constants with these prefixes form a table, so they stay in their header even if only one file uses them.
TABLE_CONSTANT_PREFIXES = ("HM_ROW_", "HM_DNS_REQUEST_", "HM_FEATURE_")

# Phrases that the manual and string literals must not contain: pattern -> what to write instead.
DIALECT = {
    r"puts? (?:it |them )?out(?! of)": "revoke",
    r"lets? (?:it |them )?in(?!-)": "admit, authorize",
    r"broken? into|break-in": "compromised",
    r"intruders?|strangers?": "attacker, unauthenticated client",
    r"he|him|his|himself|whoever": "the user, the client, anyone who",
    r"founds|founded|founding(?!\.c)": "bootstrap",
    r"mends?|mended": "fix",
    r"for good": "permanently",
    r"(?:is|are|was|were) away": "is offline, is unreachable",
    r"anew": "again",
    r"gives? way": "yields",
    r"says so": "reports, logs",
    r"askers?": "client, requester",
    r"for people": "human-readable",
    r"stands? in for": "takes over for",
    r"in vain": "unsuccessfully",
}
# The message and field names on the generated protocol page are identifiers, not prose.
PROTOCOL_PAGE = "docs/internals/protocol.md"
PROTOCOL_NAME = re.compile(r"^(?:## (?:\d+ )?`|\| )(\w+)", re.M)
# The security texts, which are not rewritten yet. Delete each entry when its text is rewritten.
DIALECT_EXEMPT = [
    "docs/security",
    "modules/commands/authorization/join_token.c", "modules/commands/authorization/authorization_commands.c", "core/node/control/key_commands.c",
    "core/state/authorization/authorization_rules.c", "core/state/authorization/revoke_rules.c",
]

# Words that identifiers and string literals of core/ must not contain, in the singular or the plural: the roles except
# control and host, and foreign products. Protocols and formats (DNS, HTTP, Prometheus metrics), operating system services
# (systemd) and ordinary words (log, names) are exempt.
PLUGIN_WORDS = ("autoscaler consul container dc gip store vip nginx ngx"
                " caddy certbot dnsmasq docker etcd grafana haproxy kubernetes podman sqlite traefik").split()
# Two of these are also ordinary words. In a sentence, they count only as the name of a command or a role.
ORDINARY_USE = re.compile(r'(?<!hivemind )(?<!role )(?<![-_./])(?!(?<=^")store )\b([Ss]tore|[Cc]ontainer)s?\b(?! role)')
# (folders, word): why the word may appear in the files of those folders. Only a folder that ends in * includes its subfolders.
PLUGIN_WORD_EXCEPTIONS = {
    ("core/conf", "nginx"): "nginx shares the escapes of YAML, so one function quotes values for both",
    ("core/include/hivemind", "nginx"): "virtual host claims stay in the core, and plugins must find the nodes that serve them",
    ("core/node core/node/queries", "nginx"): "the node in nginx holds the catalog without a quorum, and is installed by a package, not as a role",
    ("core/node/member*", "nginx"): "the advice after a refused join depends on which of the machine's two keys was refused",
    ("core/node/runtime", "store"): "a node orders its writes to the store even if it does not load the module",
    ("core/plugin_host*", "nginx"): "commands distinguish the two nodes of a machine",
    ("core/io/control_socket core/io/disk", "nginx"): "the node in nginx is recognized by the name of its process",
    ("core/state*", "nginx"): "an authorization record has a second key for the machine's nginx, whose name ends in -nginx",
    ("core/include/hivemind", "vip"): "the interface label of floating addresses, which operators see in `ip address`",
    ("core/wire core/crypto", "nginx"): "the messages and the offline token carry that second key",
    ("core/service core/sites", "nginx"): "the errors about name lists, splits and sites explain their effect on nginx",
}
PLUGIN_WORD_EXCEPTIONS_MAX = 12

# Program logic reads codes, not sentences. Only this file decodes the phrases of release 3.0.
PHRASE_DECODERS = "core/wire/legacy_phrases."
# A call that searches or compares text: functions of libc and nginx, and helpers with the usual names.
TEXT_SEARCH = re.compile(r"\b(\w*str[nl]?(?:case)?(?:strn?|cmp)|\w*mem(?:mem|cmp)|sscanf|fnmatch|hm_text_is|hm_bytes_equal"
                         r"|(?:\w+_)?(?:contains|has|mentions|says|(?:begins|starts|ends)_with)(?:_\w+)?)\(")
TEXT_CONSTANT = re.compile(r'^#define (\w+) ((?:.*\\\n)*.*)|\bconst char (?:\*(?:const )?)?(\w+)(?:\[\])? =((?:\s*"(?:\\.|[^"\\])*"|\s*[A-Z]\w+)+);', re.M)
TWO_WORDS = re.compile(r"[A-Za-z]{2}[,:;.`]? [`(\\\"]*[A-Za-z]{2}")
# The phrases that the product may search for, because they are not Hivemind's messages: their source -> parts of them.
FOREIGN_PHRASES = {
    "nginx's errors": ["directive is duplicate", "unknown directive", "is specified too late", "version %9u instead of",
                       "is not binary compatible", "still could not bind()", "worker_connections are not enough"],
    "nginx's version and process titles": ["nginx version: ", "master process", "nginx: worker", "shutting down"],
    "errors of the dynamic linker, libyaml and SQLite": [": undefined symbol", "control characters are not allowed", "no such"],
    "/proc/PID/limits": ["Max open files"],
    "HTTP headers": ["Content-Type: ", "CDN-Loop: "],
    "the name of a configuration source in the HTTP API": ["the body"],
    "Hivemind's stored formats, which never change": ["# Written by `", "format %u, written by hivemind ", "log time",
                                                      "told id=lost-in-restore", " asks the authority "],
}

README_HEADINGS = ["Description", "Configuration", "Commands", "Metrics", "Examples"]
README_OPTIONAL_HEADINGS = ["Commands", "Metrics"]

FUNCTION_LINES_MAX = 100  # aim at 70
FILE_LINES_MAX = 900      # aim at 400
FOLDER_FILES_MAX = 50     # in the product, without subfolders
FORMATTED_FILES_PER_COMMAND = 64  # the start of clang-format takes longer than the check of a typical file
UNFINISHED = re.compile(r"\b(TO" r"DO|FIX" r"ME|XX" r"X)\b")
BRITISH_SPELLING = re.compile(r"(?<!<linux/)neighbo" r"ur", re.I)  # except in the name of a kernel header
PRIVATE_PATH = re.compile(r"(?<![\w.$}~/-])/(work|home)/\w")
INCLUDE = re.compile(r'^\s*#\s*include\s+"([^"]+)"', re.M)
DEFINITION = re.compile(r"^(?!static\b|typedef\b)[a-z][^;={}()#]*?\b(\w+)\([^;{}]*\)\n\{", re.M)
COMMENT_OR_TEXT = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|' r"'(?:\\.|[^'\\\n])+'", re.S)


def blank(match):
    """Returns the replacement for a comment or literal, which preserves the line numbers."""
    return " " + "\n" * match.group().count("\n")


class Tree:
    """The files of a source tree, read once. Build and hidden folders are not part of it."""

    def __init__(self, root):
        self.root = os.path.abspath(root)
        self.text = {}
        for folder, folders, names in os.walk(self.root):
            top = folder == self.root
            folders[:] = sorted(d for d in folders if (d[0] != "." or d == ".ci")
                                and d not in ("__pycache__",)
                                and not (top and d.startswith("build"))
                                and folder != os.path.join(self.root, "debian"))  # staging directories of debhelper
            for name in sorted(n for n in names if n != ".git"):
                path = os.path.relpath(os.path.join(folder, name), self.root)
                try:
                    with open(os.path.join(folder, name), encoding="utf-8") as file:
                        self.text[path] = file.read()
                except (UnicodeDecodeError, FileNotFoundError):
                    pass  # no rule applies to binary files and dangling links
        self.c = [p for p in self.text if p.endswith((".c", ".h"))]
        self.code = {p: COMMENT_OR_TEXT.sub(blank, self.text[p]) for p in self.c}
        self.includes = {p: INCLUDE.findall(self.text[p]) for p in self.c}
        self.shell = [p for p, t in self.text.items()
                      if p.endswith(".sh") or re.match(r"#!.*\b(ba)?sh\b", t)]


def line_of(text, at):
    return text.count("\n", 0, at) + 1


def is_under(path, folder):
    """Returns True if `path` is in or below `folder`, or equals `folder`."""
    return folder in ("", path) or path.startswith(folder + "/")


def count_lines(tree, folder):
    return sum(text.count("\n") for path, text in tree.text.items() if is_under(path, folder))


def is_test(path):
    """Returns True for the files of tests/, and of the folders tests/ below modules/."""
    return bool(re.match(r"(modules/(\w+/)+)?tests/", path))


def layer_of(path):
    if is_test(path):
        return "tests"
    return max((f for f in LAYERS if is_under(path, f)), key=len, default=None)


def may_include(path, other):
    layer = layer_of(path)
    if is_test(other):
        return is_test(path)
    return is_under(other, layer) or any(is_under(other, below) for below in LAYERS[layer])


def layers(tree):
    for path in tree.c:
        layer = layer_of(path)
        if layer is None:
            yield f"{path}: belongs to no layer; add the folder to LAYERS in tests/tidy_layers.py"
            continue
        for include in tree.includes[path]:
            beside = os.path.normpath(os.path.join(os.path.dirname(path), include))
            if include not in tree.text and beside in tree.text:
                yield f'{path}: write "{beside}": includes start at the root'
            elif include in tree.text and not may_include(path, include):
                yield f"{path}: {layer} may not include {include}"


def rank_of(path, modules):
    """Returns the position of a product file in the order: core, its programs, adapters, the libraries of the modules,
    the linked commands, modules as listed, DNS plugins, the program."""
    order = [f"(?!{PROGRAMS}/)core", PROGRAMS, "dns_processor", "ngx_hivemind", LIB, "modules/sites", *LINKED_COMMANDS, r"modules/modules\.h",
             *(rf"modules/(?!dns/)\w+/{name}" for name in modules), "modules/dns"]
    return next((rank for rank, folder in enumerate(order) if re.match(folder + "(/|$)", path)), len(order))


def upward_includes(tree):
    """Reports the upward includes that LAYERS permits, so that no row of that table can make an exception."""
    modules = re.findall(r"^  '(\w+)': \[", tree.text.get("modules/meson.build", ""), re.M)
    for path in tree.c:
        if is_test(path) or layer_of(path) is None:
            continue
        for include in tree.includes[path]:
            if include in tree.text and may_include(path, include) and rank_of(include, modules) > rank_of(path, modules):
                yield f"{path}: {include} is in a higher layer; move the shared code to a lower layer"


def adapters(tree):
    """Unlike the rule for layers, this rule also covers tables (*.def), generated headers and the adapters' build files."""
    builds = read_build_files(tree)
    libraries = {name: folder for folder, text in builds.items() if folder.startswith((PLUGIN_HOST, PROGRAMS, LIB, "modules/sites"))
                 for name in re.findall(r"^ *(\w+) = (?:\w+_library|declare_dependency)\(", text, re.M)}
    for path, text in tree.text.items():
        if not path.startswith(ADAPTERS):
            continue
        if path.endswith((".c", ".h", ".def")):
            for include in INCLUDE.findall(text):
                if include.startswith((PLUGIN_HOST, PROGRAMS, "modules/")) and include != DNS_PLUGIN_LIST:
                    yield f"{path}: an adapter may not include {include}; move the shared code to the adapter or the core"
        elif path.endswith("/meson.build"):
            variables = re.findall(r"\b\w+\b(?!:)", re.sub(r"'[^'\n]*'", "", builds[os.path.dirname(path)]))
            for name in sorted(libraries.keys() & variables):
                yield f"{path}: an adapter may not link {name}, which belongs to {libraries[name]}"


def read_build_files(tree):
    """Returns {folder: the text of its meson.build without comments} for the product."""
    return {os.path.dirname(path): re.sub(r"^ *#.*| # .*", "", text, flags=re.M) for path, text in tree.text.items()
            if os.path.basename(path) == "meson.build" and not is_test(path)}


def build_files(tree):
    """Tests are exempt, because they compile product files again with planted bugs or with stubs."""
    builds = read_build_files(tree)
    file_lists = {name: folder for folder, text in builds.items()
                  for name in re.findall(r"^(\w+) \+?= .*\bfiles\([^)]*\.c'", text, re.M)}
    for folder, text in builds.items():
        path = os.path.join(folder, "meson.build")
        for source in re.findall(r"'([\w./-]+\.(?:c|sh))'", text):
            is_from_root = "/" in source and source in tree.text
            if not is_under(source if is_from_root else os.path.normpath(os.path.join(folder, source)), folder):
                yield f"{path}: {source} belongs to another folder; link a library of that folder"
        for name, owner in file_lists.items():
            if not is_under(owner, folder) and re.search(rf"\b{name}\b", text):
                yield f"{path}: {name} lists files of {owner}; link a library of that folder"
        if re.fullmatch(MODULE_FOLDER, folder) and not is_under(folder, "modules/dns"):
            if "library(" in text or not re.search(r"^module = ", text, re.M):
                yield f"{path}: a module only sets its dictionary; a library belongs in a lower layer"


def admin_hooks(tree):
    """The doctor and the setup call only their own checks and steps by name. Other modules export hm_admin."""
    runners = ("modules/commands/doctor/", "modules/commands/setup/", LIB + "/diagnosis/", LIB + "/installer/")
    names = set(re.findall(r"\w+", " ".join(tree.code[path] for path in tree.c if path.startswith(runners))))
    for path in tree.c:
        if not path.startswith(runners) and not is_test(path):
            for name in re.findall(r"^(?:void|int) (\w+)\(struct hm_(?:doctor|setup_steps) \*", tree.code[path], re.M):
                if name in names:
                    yield f"{path}: the doctor or the setup names {name}(); register the function with hm_admin"


def core_readme(tree):
    readme = tree.text.get("core/README.md")
    if readme is None:
        return
    for folder in sorted({path.split("/")[1] for path in tree.c if is_under(path, "core")}):
        if f"`{folder}/`" not in readme:
            yield f"core/README.md: does not describe {folder}/"
    for name in re.findall(r"`([\w/]+\.[ch])`", readme):
        if f"core/{name}" not in tree.text:
            yield f"core/README.md: {name} does not exist"


def nginx_layout(tree):
    sources = [path for path in tree.c if is_under(path, "ngx_hivemind")]
    for path in sources:
        uses_api = re.search(r"\bngx_\w+_t\b|<ngx_\w+\.h>", tree.code[path])
        if layer_of(path) not in ["ngx_hivemind", *NGINX_API, *NGINX_HTTP]:
            if uses_api:
                yield f"{path}: code that uses nginx's API belongs in one of: {', '.join(NGINX_API)}"
        elif not re.search(r"\bngx_\w", tree.code[path]):
            yield f"{path}: does not use nginx's API; move the file to a lower layer, such as ngx_hivemind/routing"
        if path.endswith(".h") and layer_of(path) in NGINX_API + NGINX_HTTP:
            source = tree.code.get(path[:-1] + "c", "")
            for name in re.findall(r"^(?!typedef\b)(?:[\w\[][^;={}()]*?\b)?(ngx_\w+)\([^;{}]*\);", tree.code[path], re.M):
                if not re.search(rf"\b{name}\([^;{{}}]*\)\n\{{", source):
                    yield f"{path}: {name}() belongs in the header of the file that defines the function"
    if sum(os.path.dirname(path) == "ngx_hivemind" for path in tree.text) > NGINX_TOP_FILES_MAX:
        yield f"ngx_hivemind: more than {NGINX_TOP_FILES_MAX} files; move a file to the folder of its subject"
    readme = tree.text.get("ngx_hivemind/README.md", "")
    if sources and not 0 < readme.count("\n") <= ADAPTER_README_LINES_MAX:
        yield f"ngx_hivemind/README.md: must have 1 to {ADAPTER_README_LINES_MAX} lines"
    for name in re.findall(r"`([\w/]+\.[ch])`", readme):
        if f"ngx_hivemind/{name}" not in sources:
            yield f"ngx_hivemind/README.md: {name} does not exist"


def engine_of(path):
    """Returns the first word of a file's name: swim.c and swim_sender.c both belong to the engine swim."""
    return re.split(r"[_.]", os.path.basename(path))[0]


def engines(tree):
    for path in tree.c:
        folder = os.path.dirname(path)
        if folder not in ENGINE_FOLDERS:
            continue
        for include in tree.includes[path]:
            if is_under(include, folder) and engine_of(include) != engine_of(path) and include not in ENGINE_COMMON:
                yield f"{path}: engine {engine_of(path)} may not include {include}"


def cycles_of(graph):
    """Yields the cycles of a graph as text. `graph` maps each file to the files that it depends on."""
    state = {}  # 1 while the file's dependencies are being visited, 2 afterwards

    def follow(path, trail):
        state[path] = 1
        for other in graph.get(path, []):
            if state.get(other) == 1:
                cycle = trail[trail.index(other):] if other in trail else [path]
                yield " -> ".join(cycle + [other])
            elif other in graph and other not in state:
                yield from follow(other, trail + [other])
        state[path] = 2

    for path in graph:
        if path not in state:
            yield from follow(path, [path])


def cycles(tree):
    yield from cycles_of({path: tree.includes[path] for path in tree.c})


def calls_between(tree, folder):
    """Returns {file: {called function: the file that defines the function}} for the sources of a folder."""
    files = [p for p in tree.c if is_under(p, folder) and p.endswith(".c")]
    home = {name: path for path in files for name in DEFINITION.findall(tree.code[path])}
    return {path: {name: home[name] for name in re.findall(r"\b(?<!struct )\w+", tree.code[path])
                   if home.get(name, path) != path} for path in files}


def calls(tree):
    for folder in CALL_CHECKED_FOLDERS:
        called = calls_between(tree, folder)
        for path, names in called.items():
            own = path[:-2] + ".h"
            seen = tree.includes[path] + tree.includes.get(own, [])
            for name, other in names.items():
                header = other[:-2] + ".h"
                if not may_include(path, other):
                    yield f"{path}: {layer_of(path)} may not call {name}() of {other}"
                elif header not in seen and re.search(rf"\b{name}\(", tree.code.get(header, "")):
                    yield f"{path}: calls {name}() without including {header}"
        yield from cycles_of({path: dict.fromkeys(names.values())
                               for path, names in called.items()})


def calls_in(code, names):
    """Yields (offset, name) for each call, except calls of struct members and of the file's static functions."""
    own = set(re.findall(r"^static\b[^;={}()]*?\b(\w+)\(", code, re.M))
    for match in re.finditer(r"(?<![\w.>])(?<!\bstruct )(%s)\s*\(" % "|".join(names), code):
        if match.group(1) not in own:
            yield match.start(), match.group(1)


def banned(group):
    _, folders, exceptions, names = group

    def rule(tree):
        for path in tree.c:
            if path not in exceptions and any(is_under("tests" if is_test(path) else path, f) for f in folders):
                for at, name in calls_in(tree.code[path], names.split()):
                    yield f"{path}:{line_of(tree.code[path], at)}: {name}() is banned here"

    return rule


def includes_ldns(tree, path, seen):
    """Returns True if a file includes ldns, directly or through other headers."""
    if path in seen or path not in tree.includes:
        return False
    seen.add(path)
    return bool(LDNS_INCLUDE.search(tree.text[path])) or \
        any(includes_ldns(tree, include, seen) for include in tree.includes[path])


def ldns(tree):
    for path in tree.c:
        if is_under(path, WITHOUT_LDNS) and includes_ldns(tree, path, set()):
            yield f"{path}: the query path must not include ldns, not even through another header"
        if not is_test(path):
            for match in LDNS_UNSAFE.finditer(tree.code[path]):
                yield f"{path}:{line_of(tree.code[path], match.start())}: {match[0]}() is unsafe for untrusted messages"


def sleeps(tree):
    """Tests wait for conditions: C tests never sleep, and scripts poll at intervals below one second. Benchmarks, the
    comparison of releases and the procedures under load are exempt, because they measure over a period of time."""
    exempt = ("tests/tidy", "tests/system/compare/", "tests/system/install/test_procedures_under_load.py")
    script = re.compile(r"(?<![\w./-])(?:time\.)?sleep(?:\s+|\()(?!\"?0?\.\d)[\w\"'$.]")
    for path, text in tree.text.items():
        if not is_test(path) or path.startswith(exempt) or "tests/bench/" in path:
            continue
        if path in tree.code:
            for at, name in calls_in(tree.code[path], ["sleep", "usleep", "nanosleep"]):
                yield f"{path}:{line_of(text, at)}: a test calls {name}()"
        elif path in tree.shell or path.endswith(".py"):
            for number, line in enumerate(text.split("\n"), 1):
                if script.search(line.split("#")[0]):
                    yield f"{path}:{number}: a test sleeps; wait for a condition in steps below 1 s"


def unregistered(tree):
    """A C test that no meson.build names never runs. pytest discovers the Python tests."""
    lists = "".join(text for path, text in tree.text.items()
                    if is_test(path) and path.endswith("meson.build"))
    for path in tree.text:
        name = is_test(path) and re.fullmatch(r"test_(\w+)\.c", os.path.basename(path))
        if name and f"'{name[1]}'" not in lists and f"test_{name[1]}.c" not in lists:
            yield f"{path}: no meson.build names it"


def imported_tests(tree):
    """Searches the text instead of the syntax tree, to also find code in strings and in shell scripts."""
    statement = r"\bimport +(?:[\w.]+(?: +as +\w+)?, *)*|\bfrom +(?=[\w.]+ +import\b)"
    by_name = r"""\b(?:import_module|__import__|importorskip|run_module|pytest_plugins)\b.*?["']"""
    pattern = re.compile(rf"(?:{statement}|{by_name})(?:[\w.]*\.)?(test_\w+)")
    for path, text in tree.text.items():
        if path.endswith(".py") or path in tree.shell:
            for match in pattern.finditer(text):
                yield f"{path}:{line_of(text, match.start())}: imports {match[1]}; move the shared code to a support module"


def matches(pattern, what):
    def rule(tree):
        for path, text in tree.text.items():
            for match in pattern.finditer(text):
                yield f"{path}:{line_of(text, match.start())}: {what}: {match.group().strip()}"

    return rule


def literals(source):
    """Yields (offset, text) for each string literal of C source. Adjacent literals are joined."""
    start, end, text = 0, 0, ""
    for match in COMMENT_OR_TEXT.finditer(source):
        if match[0].startswith('"'):
            if not text or source[end:match.start()].strip(" \\\n"):
                yield start, text
                start, text = match.start(), ""
            text += re.sub(r"\\[ntv]", " ", match[0][1:-1])
            end = match.end()
    yield start, text


def dialect(tree):
    """Checks the manual and the product's messages. A literal of one word is a name, not a message."""
    phrases = re.compile(r"\b(?:%s)\b" % "|".join(f"({p})" for p in DIALECT).replace(" ", r"\s+"), re.I)
    replacements = list(DIALECT.values())
    for path, text in tree.text.items():
        if is_test(path) or any(is_under(path, exempt) for exempt in DIALECT_EXEMPT):
            continue
        if path == "README.md" or (is_under(path, "docs") and path.endswith(".md")):
            names = {name.span(1) for name in PROTOCOL_NAME.finditer(text)} if path == PROTOCOL_PAGE else set()
            found = [(match.start(), match) for match in phrases.finditer(text) if match.span() not in names]
        elif path.endswith((".c", ".h", ".def")):
            found = [(at, match) for at, literal in literals(text) if " " in literal
                     for match in phrases.finditer(literal)]
        else:
            continue
        for at, match in found:
            phrase = " ".join(match[0].split())
            yield f'{path}:{line_of(text, at)}: instead of "{phrase}", write: {replacements[match.lastindex - 1]}'


def plugin_words(tree):
    """Checks the identifiers and string literals of the core. A word ends at any character that is not a letter."""
    words = re.compile(r"(?<![a-z])(%s)s?(?![a-z])" % "|".join(PLUGIN_WORDS), re.I)

    def drop_exempt_text(match):
        if match[0].startswith("/"):
            return blank(match)
        literal = re.sub(r"\\[ntv]|%[-.*\d]*[sdu]", "~", match[0])
        return ORDINARY_USE.sub("", literal) if " " in literal else literal

    for path, text in tree.text.items():
        if is_under(path, "core") and path.endswith((".c", ".h", ".def")):
            code = COMMENT_OR_TEXT.sub(drop_exempt_text, text)
            allowed = {word for folders, word in PLUGIN_WORD_EXCEPTIONS for folder in folders.split()
                       if fnmatch.fnmatch(os.path.dirname(path), folder)}
            for match in words.finditer(code):
                if match[1].lower() not in allowed:
                    yield f'{path}:{line_of(code, match.start())}: the core must not name "{match[1].lower()}"'
    if len(PLUGIN_WORD_EXCEPTIONS) > PLUGIN_WORD_EXCEPTIONS_MAX:
        yield f"tests/tidy.py: {len(PLUGIN_WORD_EXCEPTIONS)} exceptions; at most {PLUGIN_WORD_EXCEPTIONS_MAX} are allowed"


def text_constants(source):
    """Returns the source text of the macros and string constants of a file, by name."""
    return {match[1] or match[3]: match[2] or match[4] or "" for match in TEXT_CONSTANT.finditer(source)}


def expand_literals(source, constants, seen=()):
    """Yields the string literals of C source, and those of the constants that it names."""
    yield from (literal for _, literal in literals(source))
    for name in re.findall(r"(?<![.>])\b\w+\b(?!\()", COMMENT_OR_TEXT.sub(blank, source)):
        if name in constants and name not in seen:
            yield from expand_literals(constants[name], constants, (*seen, name))


def text_searches(source):
    """Yields (offset, source of the arguments) for each call that searches or compares text."""
    code = COMMENT_OR_TEXT.sub(lambda match: " " * len(match[0]), source)
    for call in TEXT_SEARCH.finditer(code):
        end, depth = call.end(), 1
        while depth and end < len(code):
            depth += {"(": 1, ")": -1}.get(code[end], 0)
            end += 1
        yield call.start(), source[call.end():end]


def phrase_searches(tree):
    """Finds searches for text of several words. A single word is a keyword, and therefore a code."""
    own = {path: text_constants(tree.text[path]) for path in tree.c if not is_test(path)}
    shared = {name: text for path in own if path.endswith(".h") for name, text in own[path].items() if name.isupper()}
    foreign = [phrase for phrases in FOREIGN_PHRASES.values() for phrase in phrases]
    for path in own:
        if path.startswith(PHRASE_DECODERS):
            continue
        for at, arguments in text_searches(tree.text[path]):
            for literal in sorted(set(expand_literals(arguments, collections.ChainMap(own[path], shared)))):
                words = re.sub(r"%[*\d]*(\[.*?\]|[a-z]+)", "%", literal)  # without the conversions of sscanf
                if TWO_WORDS.search(words) and not any(phrase in literal for phrase in foreign):
                    yield f'{path}:{line_of(tree.text[path], at)}: read a code instead of searching for "{literal}"'


def module_readmes(tree):
    for path, text in tree.text.items():
        if re.fullmatch(MODULE_FOLDER + r"/meson\.build", path) and re.search(r"^(module|plugin) = ", text, re.M):
            readme = path.replace("meson.build", "README.md")
            prose = re.sub(r"^```.*?^```", "", tree.text.get(readme, ""), flags=re.M | re.S)
            headings = re.findall(r"^## (.*)", prose, re.M)
            if headings != [name for name in README_HEADINGS if name in headings or name not in README_OPTIONAL_HEADINGS]:
                yield (f"{readme}: must have these second-level headings: {', '.join(README_HEADINGS)}; "
                       f"omit {' or '.join(README_OPTIONAL_HEADINGS)} if the module has none")


def read_dns_plugins(tree):
    """Returns {plugin: the plugins that it requires, directly or indirectly}."""
    listing = tree.text.get("modules/dns/meson.build", "").split("\n}")[0]
    plugins = {}
    for name, row in re.findall(r"^  '(\w+)': \[(.*)\]", listing, re.M):
        direct = re.findall(r"\w+", row)
        plugins[name] = set(direct).union(*(plugins.get(other, ()) for other in direct))
    return plugins


def dns_plugin_layers(tree):
    """A DNS plugin may include the server and the plugins that it requires, so every other plugin can be deleted."""
    server = DNS_BELOW + DNS_PLUGIN_ROWS + DNS + [DNS_ADAPTER]
    return {f"modules/dns/{name}": server + [f"modules/dns/{other}" for other in requirements]
            for name, requirements in read_dns_plugins(tree).items()}


def dns_layout(tree):
    plugins = read_dns_plugins(tree)
    for name in sorted({match[1] for path in tree.text if (match := re.match(r"modules/dns/(\w+)/", path))}):
        if name not in plugins:
            yield f"modules/dns/{name}: not listed in modules/dns/meson.build"
        if not any(path.startswith(f"modules/dns/{name}/tests/") for path in tree.text):
            yield f"modules/dns/{name}: has no tests"
    lines = count_lines(tree, "dns_processor")
    if lines > DNS_SERVER_LINES_MAX:
        yield f"dns_processor: {lines} lines, and the limit is {DNS_SERVER_LINES_MAX}; move a feature to modules/dns/"
    readme = tree.text.get(f"{DNS_ADAPTER}/README.md", "")
    if readme.count("\n") > ADAPTER_README_LINES_MAX:
        yield f"{DNS_ADAPTER}/README.md: more than {ADAPTER_README_LINES_MAX} lines"
    for path in tree.c:
        if is_under(path, DNS_ADAPTER) and path.endswith(".c") and f"`{os.path.basename(path)}`" not in readme:
            yield f"{path}: not described in {DNS_ADAPTER}/README.md"


def long_functions(tree):
    """clang-format puts a function's braces, and no others, in the first column."""
    for path in tree.c:
        start = None
        for number, line in enumerate(tree.text[path].split("\n"), 1):
            if line == "{":
                start = number
            elif line == "}" and start is not None:
                if number - start - 1 > FUNCTION_LINES_MAX:
                    yield f"{path}:{start}: a function of {number - start - 1} lines"
                start = None


def vague_names(tree):
    """A one-word name is ambiguous in a backtrace or a profile. Examples and tests are exempt, because they are short."""
    for path in tree.c:
        if not is_test(path) and not is_under(path, "docs/examples"):
            for match in re.finditer(r"^static\b[^;={}()]*?\b([a-z0-9]+)\((?!\*)", tree.code[path], re.M):
                yield f"{path}:{line_of(tree.code[path], match.start())}: {match[1]}(): use a verb and an object, as in find_zone"


def structs(tree):
    """A struct name with two definitions makes searches ambiguous. Tests are exempt, because they define stubs."""
    found = collections.defaultdict(list)
    for path in tree.c:
        if not is_test(path):
            for name in re.findall(r"^struct (hm_\w+) \{", tree.code[path], re.M):
                found[name].append(path)
    for name, paths in found.items():
        if len(paths) > 1:
            yield f"{paths[1]}: struct {name} is also defined in {paths[0]}"


def private_state(tree):
    """Only the files that subsystems.def lists for a subsystem use node->NAME. The struct is defined in one of these
    files, or in a header *_internal.h that no other file of the product includes."""
    sources = [path for path in tree.c if not is_test(path)]
    rows = re.findall(r"^HM_SUBSYSTEM\((\w+)\) */\*([^:*]*)", tree.text.get(f"{NODE}/runtime/subsystems.def", ""), re.M)
    definitions = {name: path for path in sources for name in re.findall(r"^struct hm_(\w+) \{", tree.code[path], re.M)}
    owners = {name: [f"{NODE}/{file.strip()}" for file in files.split(",")] for name, files in rows}
    for path in sources:
        if is_under(path, NODE):
            for name in sorted(set(re.findall(r"\bnode->(\w+)", tree.code[path])) & owners.keys()):
                if path not in owners[name]:
                    yield f"{path}: node->{name} is private; call a function of {owners[name][0]}"
    for name, files in owners.items():
        header = definitions.get(name, "")
        if header.endswith("_internal.h"):
            for path in sources:
                if header in tree.includes[path] and path not in files:
                    yield f"{path}: {header} is private to the subsystem {name}"
        elif header.endswith(".h"):
            yield f"{header}: define struct hm_{name} in {files[0]}, or in a header *_internal.h"


def numbers(tree):
    """A timeout or limit is defined in the file that uses it. A header defines only the constants that several files or
    tests use, that its comments mention, or that are defaults of settings. Files named limits.h are exempt."""
    users = collections.defaultdict(set)
    for path, text in tree.text.items():
        if path.endswith((".c", ".h", ".def")):
            for name in re.findall(r"\b[A-Z]\w*_\w+", tree.code.get(path, text)):
                users[name].add(path)
    for path in tree.c:
        if path.endswith(".h") and not path.endswith("limits.h") and \
                not is_test(path) and not path.startswith(("docs/", ABI)):
            for name in re.findall(r"^#define ([A-Z]\w+)[ \t]+(?:\\\n *)?[\d(]", tree.code[path], re.M):
                others = users[name] - {path}
                if len(others) == 1 and not name.startswith(TABLE_CONSTANT_PREFIXES) and \
                        len(re.findall(rf"\b{name}\b", tree.text[path])) == 1:
                    user = others.pop()
                    if user.endswith(".c") and not is_test(user) and \
                            not user.endswith(("settings.c", "options.c")):
                        yield f"{path}: {name} belongs at the top of {user}, the only file that uses it"


def long_files(tree):
    for path, text in tree.text.items():
        if path.endswith((".c", ".h", ".py")) or path in tree.shell:
            if text.count("\n") > FILE_LINES_MAX:
                yield f"{path}: {text.count(chr(10))} lines"


def large_folders(tree):
    product = [path for path in tree.text if path.startswith(("core/", "modules/", *ADAPTERS)) and not is_test(path)]
    for folder, count in collections.Counter(map(os.path.dirname, product)).items():
        if count > FOLDER_FILES_MAX:
            yield f"{folder}: {count} files; divide the folder by subject"


def core_size(tree):
    lines = count_lines(tree, "core")
    if lines > CORE_LINES_MAX:
        yield f"core: {lines} lines, and the limit is {CORE_LINES_MAX}; move a feature to modules/"


def run(tree, command):
    done = subprocess.run(command, cwd=tree.root, capture_output=True, text=True, check=False)
    return [line for line in done.stderr.split("\n") if line] or \
        ([f"{command[0]} failed"] if done.returncode else [])


class Skipped(Exception):
    """A rule cannot be checked on this machine. The argument is the reason."""


def formatting(tree):
    tool = shutil.which("clang-format-22") or shutil.which("clang-format")
    if tool is None:
        return ["clang-format is not installed (./build.sh tidy installs it)"]
    version = subprocess.run([tool, "--version"], capture_output=True, text=True, check=False).stdout
    if "version 22." not in version:
        raise Skipped("the sources follow clang-format 22; other versions format them differently")
    cache = VerdictCache("clang-format", pathlib.Path(tree.root))
    command = [tool, "--dry-run", "-Werror", "-style=file"]
    settings = repr([version, command[1:], [item for item in tree.text.items() if "clang-format" in item[0]]])

    def check_batch(paths):
        lines = run(tree, command + paths)
        if not lines:
            for path in paths:
                cache.record_pass(path, settings)
        return lines

    changed = [path for path in tree.c if not cache.has_passed(path, settings)]
    batches = [changed[i:i + FORMATTED_FILES_PER_COMMAND] for i in range(0, len(changed), FORMATTED_FILES_PER_COMMAND)]
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        lines = [line for lines in pool.map(check_batch, batches) for line in lines
                 if re.match(r"[^\s:]+:\d+:\d+: ", line) or line.endswith(" failed")]
    counts = collections.Counter(line.split(":")[0] for line in lines)
    return [f"{path}: {n} places; run {os.path.basename(tool)} -i" for path, n in sorted(counts.items())]


def shell(tree):
    for path in tree.shell:
        yield from run(tree, ["bash", "-n", path])


RULES = [
    ("layers", "#include points only down", layers),
    ("upward", "no row of the layer table permits an upward include", upward_includes),
    ("adapters", "the adapters use no module and no program", adapters),
    ("build-files", "a build file compiles its own folder; a module defines no library", build_files),
    ("admin-hooks", "modules register their doctor checks and setup steps", admin_hooks),
    ("nginx-layout", "nginx's API stays in its folders, and each header has one source", nginx_layout),
    ("engines", "engines do not include each other", engines),
    ("cycles", "no include cycles", cycles),
    ("calls", "a node's subsystems and the nginx adapter call without cycles", calls),
    *[(f"banned-{group[0]}", "not called here: " + " ".join(group[3].split()[:4]) + " ..",
       banned(group)) for group in BANNED],
    ("ldns", "no ldns in the query path, and no unsafe ldns calls", ldns),
    ("sleeps", "tests do not sleep", sleeps),
    ("unregistered", "each test is run", unregistered),
    ("test-imports", "no file imports a Python test file", imported_tests),
    ("unfinished", "no notes of unfinished work", matches(UNFINISHED, "unfinished")),
    ("paths", "no machine-specific paths", matches(PRIVATE_PATH, "private path")),
    ("dialect", "standard terms in the manual and in messages", dialect),
    ("core-readme", "the README of the core names every folder, and only existing files", core_readme),
    ("spelling", 'one spelling of "neighbor"', matches(BRITISH_SPELLING, 'write "neighbor"')),
    ("plugin-words", "the core names no plugin and no foreign product", plugin_words),
    ("phrases", "program logic reads codes, not messages", phrase_searches),
    ("readmes", "each module has a README.md with the fixed headings", module_readmes),
    ("dns-layout", "DNS features are plugins, and the adapter is described", dns_layout),
    ("functions", f"functions of at most {FUNCTION_LINES_MAX} lines", long_functions),
    ("names", "static functions have a verb and an object", vague_names),
    ("structs", "a struct's name has one definition", structs),
    ("private-state", "a subsystem's struct is private to the subsystem", private_state),
    ("numbers", "constants are defined in the file that uses them", numbers),
    ("files", f"files of at most {FILE_LINES_MAX} lines", long_files),
    ("folders", f"folders of at most {FOLDER_FILES_MAX} files in the product", large_folders),
    ("core-size", f"a core of at most {CORE_LINES_MAX} lines", core_size),
    ("format", "clang-format changes nothing", formatting),
    ("shell", "shell scripts parse", shell),
]


def main():
    tree = Tree(sys.argv[1])
    LAYERS.update(dns_plugin_layers(tree))
    rules = [rule for rule in RULES if rule[0] in sys.argv[2:]] if sys.argv[2:] else RULES
    if unknown := set(sys.argv[2:]) - {rule[0] for rule in RULES}:
        sys.exit(f"tidy: unknown rule {min(unknown)}; the rules are: {' '.join(rule[0] for rule in RULES)}")
    failed = skipped = 0
    for name, what, rule in rules:
        try:
            found = list(rule(tree))
        except Skipped as reason:
            print(f"skip {name:16} {reason}")
            skipped += 1
            continue
        failed += bool(found)
        print(f"{'FAIL' if found else 'ok':4} {name:16} {what}")
        for line in found:
            print(f"       {line}")
    print(f"tidy: {len(rules) - failed - skipped} rules passed, {failed} failed, {len(tree.text)} files")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
