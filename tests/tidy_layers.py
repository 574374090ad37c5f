"""The layers of the source tree, which tests/tidy.py enforces."""

# LAYERS maps each folder to the other folders and files that it may include, lowest layer first. A file belongs to the
# layer with the longest matching path.
WIRE = ["core/base", "core/wire"]
FOUNDATION = WIRE + ["core/service", "core/sites", "core/crypto"]
LOG = WIRE + ["core/effects", "core/log"]
BELOW_STATE = FOUNDATION + ["core/effects", "core/gossip", "core/push", "core/log"]
STATE = BELOW_STATE + ["core/state"]
CORE = STATE + ["core/node"]
ABI = "core/include"
NODE = "core/node"
# Every subsystem of a node may include the layers below the node, the node's interface and the shared runtime.
BELOW_NODE = STATE + [ABI, "core/conf", "core/private_api"]
SUBSYSTEM_BASE = BELOW_NODE + ["core/node/node.h", "core/node/runtime"]
CATALOG = "core/node/catalog"
# The parts of core/io that a module may include: header-only functions, hm_disk_run_ops, and the machine's addresses.
IO = ["core/io/os/library_loader.h", "core/io/disk/disk.h", "core/io/os/interface_addresses.h", "core/io/os/address_cache.h"]
DNS_BELOW = FOUNDATION + [ABI, "core/conf", "core/private_api", "core/role_support", "dns_processor/protocol"] + IO
DNS = ["dns_processor/" + f for f in ("wire", "records", "dnssec", "answers", "server", "settings", "role", "commands")]
DNS_ADAPTER = "dns_processor/adapter"  # in the layer of role/, whose state it shares
DNS_PLUGIN_ROWS = ["dns_processor/plugins.h", "dns_processor/plugin_rows.def"]
PROGRAMS = "core/programs"
# The I/O of a node. core/io/machine is a library of its own, which only the program `hivemind` links.
NODE_IO = ["core/io/" + f for f in ("os", "disk", "transport", "control_socket", "daemon")]
PLUGIN_HOST = "core/plugin_host"
MODULE_LOADER = PLUGIN_HOST + "/loading/module_loader.h"
BELOW_PLUGIN_HOST = CORE + [ABI, "core/private_api", "core/conf", "core/io"]
LIB = "modules/lib"
OUTPUT = [PLUGIN_HOST + "/output", LIB + "/output", LIB + "/instance_changes"]
BELOW_OUTPUT = FOUNDATION + ["core/state", "core/conf", ABI]
# What every command may include.
CLI = BELOW_PLUGIN_HOST + [PLUGIN_HOST] + OUTPUT + [LIB + "/" + f for f in ("definitions", "client", "problems", "probes")]
# The commands that the program links instead of loading them, lowest layer first.
LINKED_COMMANDS = ["modules/commands/" + f for f in ("services", "events", "logs", "authorization", "node")]
SITE_FILE = "modules/sites/site_file"
# The commands that administer a machine may also include the other libraries, and the adapters' protocols.
ADMIN = CLI + [LIB, "dns_processor/protocol", "ngx_hivemind/protocol", "ngx_hivemind/config_reader"]
ADAPTERS = ("dns_processor/", "ngx_hivemind/")
# The only file of modules/ that an adapter may include. The build generates it.
DNS_PLUGIN_LIST = "modules/dns/enabled_plugins.def"
# A regular expression for the folder of a module or a DNS plugin, modules/KIND/NAME. The libraries and the program do not match.
MODULE_FOLDER = rf"(?!(?:{'|'.join([LIB, 'modules/sites', 'modules/program', *LINKED_COMMANDS])})\b)modules/\w+/\w+"
RESTORE = ["modules/roles/control/backup_restore/backup_reader.h", "modules/roles/control/backup_restore/control_restore.h"]
NGINX_BELOW = CORE + NODE_IO + [ABI, "core/conf", "core/private_api", "core/role_support", "ngx_hivemind/config_reader",
                                "ngx_hivemind/protocol"]
NGINX = ["ngx_hivemind/" + f for f in ("routing", "https", "node")]
# The folders whose files use nginx's API.
NGINX_API = ["ngx_hivemind/" + f for f in ("process", "common", "http", "stream")]
# The layers of the HTTP module, lowest first. The files of http/ itself are above all of them.
NGINX_HTTP = ["ngx_hivemind/http/" + f for f in ("request", "servers", "upstream", "site_steps", "backend_steps", "status")]
HTTP_ROLE_BELOW = FOUNDATION + IO + OUTPUT + [ABI, "core/conf", "core/private_api/host_services.h", MODULE_LOADER, LIB + "/problems",
                                              "core/private_api/notice_calls.h", "dns_processor/protocol/messages.h",
                                              "ngx_hivemind/protocol/requests.h", SITE_FILE]
LAYERS: dict[str, list[str]] = {
    "core/base": [],
    "core/wire": ["core/base"],
    "core/service/tags": WIRE + ["core/conf/value.h"],
    "core/service": WIRE + ["core/conf/networks.h", "core/conf/value.h"],
    "core/sites": WIRE + ["core/conf/networks.h", "core/conf/value.h", "core/service"],
    "core/crypto": WIRE + ["core/service/name_list.h"],
    "core/effects": WIRE,
    "core/gossip": WIRE + ["core/crypto", "core/effects"],
    "core/push": FOUNDATION + ["core/effects"],
    "core/log/raft": WIRE + ["core/effects"],
    "core/log/journal": WIRE + ["core/effects"],
    "core/log": LOG,
    "core/name_registry": WIRE + ["core/log"],
    "core/state/view": BELOW_STATE,
    "core/state": BELOW_STATE,  # its other subfolders form one layer, because one log entry can affect all of them
    "core/conf": ["core/base"],
    "core/private_api": FOUNDATION + [ABI],
    "core/role_support": FOUNDATION + [ABI],
    ABI: [],  # the public headers include no private header
    CATALOG: STATE,
    "core/node/runtime": BELOW_NODE + ["core/node/node.h"],
    "core/node/host": SUBSYSTEM_BASE + [CATALOG],
    "core/node/consumer": SUBSYSTEM_BASE + [CATALOG],
    "core/node/log_management": SUBSYSTEM_BASE,
    "core/node/cluster_repair": SUBSYSTEM_BASE + ["core/node/log_management"],
    "core/node/control": SUBSYSTEM_BASE + ["core/node/log_management", "core/node/cluster_repair"],
    "core/node/member": SUBSYSTEM_BASE + [CATALOG, "core/node/host", "core/node/consumer",
                                "core/node/cluster_repair", "core/node/control"],
    "core/node": BELOW_NODE,
    "core/io/os": WIRE + [ABI],
    "core/io/disk": CORE + [ABI, "core/io/os"],
    "core/io/transport": FOUNDATION + [ABI, "core/effects", "core/io/os"],
    "core/io/control_socket": WIRE + [ABI, "core/service", "core/io/os"],
    "core/io/daemon": CORE + NODE_IO + [ABI, "core/conf"],
    "core/io/machine": FOUNDATION + NODE_IO,
    PLUGIN_HOST + "/loading": BELOW_PLUGIN_HOST,
    PLUGIN_HOST + "/output": BELOW_OUTPUT,
    PLUGIN_HOST + "/command_line": BELOW_PLUGIN_HOST + [PLUGIN_HOST],
    PROGRAMS + "/lite": FOUNDATION + NODE_IO,
    PROGRAMS + "/libhivemind": LOG + NODE_IO + [ABI, "core/crypto", "core/name_registry"],
    "dns_processor/protocol": FOUNDATION + [ABI],
    **{layer: DNS_BELOW + DNS_PLUGIN_ROWS + DNS[:i] for i, layer in enumerate(DNS)},
    "dns_processor": DNS_BELOW,
    "ngx_hivemind/protocol": FOUNDATION + [ABI],
    "ngx_hivemind/config_reader": NODE_IO + [ABI, "core/base"],
    "ngx_hivemind/routing/headers": NGINX_BELOW,
    "ngx_hivemind/routing/table": NGINX_BELOW,
    **{layer: NGINX_BELOW + NGINX[:i] for i, layer in enumerate(NGINX)},
    **{layer: NGINX_BELOW + NGINX + NGINX_API[:min(i, 2)] for i, layer in enumerate(NGINX_API)},  # stream/ does not use http/
    **{layer: NGINX_BELOW + NGINX + NGINX_API[:2] + NGINX_HTTP[:i] for i, layer in enumerate(NGINX_HTTP)},
    "ngx_hivemind": NGINX_BELOW,
    "modules": FOUNDATION + [ABI, "core/private_api", "core/name_registry", "core/conf", IO[0]],
    LIB + "/output": BELOW_OUTPUT + OUTPUT[:1],
    LIB + "/instance_changes": BELOW_OUTPUT + OUTPUT[:2],
    LIB + "/definitions": FOUNDATION + [ABI, "core/conf"],
    LIB + "/client": BELOW_PLUGIN_HOST + [PLUGIN_HOST, LIB + "/definitions"] + OUTPUT,
    LIB + "/problems": BELOW_PLUGIN_HOST + [PLUGIN_HOST] + OUTPUT,
    LIB + "/probes": FOUNDATION + [ABI, "core/io"],
    LIB: ADMIN,  # its other subfolders form one layer
    SITE_FILE: FOUNDATION + OUTPUT + [ABI, "core/conf", "core/state/membership/feature_hold.h"],
    "modules/sites": CLI + ["ngx_hivemind/protocol"],
    **{layer: CLI + LINKED_COMMANDS[:i] for i, layer in enumerate(LINKED_COMMANDS)},
    "modules/roles/control": CLI + ["modules/commands/services/commands.h", "modules/modules.h", "modules/sites"],
    "modules/roles/host": FOUNDATION + [ABI, "core/private_api", "core/conf", IO[0], "modules/modules.h", MODULE_LOADER, LIB + "/definitions",
                                        "core/io/os/interface_addresses.h", "core/io/os/netlink.h", "core/io/os/port_lookup.h", "core/io/os/socket_diag.h"],
    "modules/roles/host/health_checks/run_checks.c": CLI + ["modules/roles/host/health_checks/check_run.h"],
    "modules/roles/http/server": HTTP_ROLE_BELOW,
    **{"modules/roles/http" + f: HTTP_ROLE_BELOW + ["modules/roles/http/server"] for f in ("/routes", "")},
    "modules/roles/names": [ABI, "core/name_registry", PLUGIN_HOST, LIB + "/output", "modules/commands/services/commands.h",
                            "modules/commands/logs/log.h", "modules/modules.h"],
    "modules/roles/store": [ABI],
    "modules/extensions/consul": FOUNDATION + IO + OUTPUT + [ABI, "core/conf", "core/state", "modules/roles/http",
                                                             "core/private_api/boot_calls.h"],
    "modules/extensions/containers": FOUNDATION + [ABI, "core/io", PLUGIN_HOST, LIB + "/output", "modules/roles/host"],
    **{"modules/commands/" + name: ADMIN + LINKED_COMMANDS for name in ("doctor", "dns_admin", "nginx")},
    "modules/commands/nginx/control_side.c": [ABI, "core/base", "core/service/traffic_split.h", "core/sites/site_messages.h",
                                              "ngx_hivemind/protocol/local_config.h", "ngx_hivemind/protocol/requests.h",
                                              "core/private_api/restore_calls.h", "core/sites/restore_scopes.h",
                                              "modules/commands/nginx/certificate_problems.h"],
    "modules/commands/setup": ADMIN + LINKED_COMMANDS + RESTORE,
    "modules/program": CLI + LINKED_COMMANDS,
    "modules/program/static": [ABI, MODULE_LOADER, "modules"],
    "docs/examples": [],  # only public headers, as in third-party code: <hivemind/module.h>, <hivemind/log.h>
    "tests": ["core", "modules", "dns_processor", "ngx_hivemind"],
}
LAYERS[DNS_ADAPTER] = LAYERS["dns_processor/role"] + ["dns_processor/role"]
LAYERS["dns_processor/role"] += [DNS_ADAPTER]
