/* Module configuration: schema tables for the YAML file, and access to the parsed values. */
#ifndef HIVEMIND_CONF_H
#define HIVEMIND_CONF_H

#include <hivemind/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- schema ----
 *
 * Each key is one table row. The tables drive the parser, the defaults, the JSON Schema, the manual
 * and the reload diff. They contain only data, no functions. */

enum hm_conf_type {
    HM_CONF_TEXT = 0, /* any text; min and max are in bytes */
    HM_CONF_CHOICE,   /* one of `choices` */
    HM_CONF_FLAG,     /* true, false, yes, no, on, off */
    HM_CONF_INTEGER,  /* decimal */
    HM_CONF_SIZE,     /* bytes: 512, 64K, 10M, 1G (powers of 1,024) */
    HM_CONF_DURATION, /* 500ms, 2s, 5m, 1h, 7d; the value, min and max are in milliseconds */
    HM_CONF_LABEL,    /* a DNS label: letters, digits, inner hyphens, at most 63 bytes */
    HM_CONF_SERVICE,  /* a label with at least one letter; may contain inner underscores */
    HM_CONF_DOMAIN,   /* a domain name, final dot removed; *.DOMAIN too if `unit` is set */
    HM_CONF_IP,       /* an IPv4 or IPv6 address */
    HM_CONF_ADDRESS,  /* IP, IP:PORT, [IP6]:PORT */
    HM_CONF_HOST,     /* like ADDRESS, or NAME, NAME:PORT */
    HM_CONF_PREFIX,   /* IP/BITS, with all host bits zero */
    HM_CONF_PATH,     /* an absolute path */
    HM_CONF_MAP,      /* a map with the schema `child` */
};

enum hm_conf_shape {
    HM_CONF_ONE = 0,
    HM_CONF_LIST,  /* [a, b]; a single value is a one-item list */
    HM_CONF_TABLE, /* {NAME: value}, with user-chosen names of type `names` */
    HM_CONF_LISTS, /* {NAME: [a, b]} */
};

struct hm_conf_schema;

struct hm_conf_key {
    const char *name;
    enum hm_conf_type type;
    enum hm_conf_shape shape;
    const char *help;                   /* a sentence without the final period */
    const struct hm_conf_schema *child; /* for MAP, or for map items in a CHOICE list */
    const char *const *choices;         /* for CHOICE; NULL-terminated */
    enum hm_conf_type names;            /* key type of a table: TEXT, LABEL or DOMAIN */
    int64_t min, max;                   /* both 0: no limits; max < min: no upper limit */
    const char *fallback;               /* the default as text; lists as "a, b" */
    const char *absent;                 /* help text: the behavior if unset and no fallback */
    const char *unit;                   /* unit of an integer, for help text */
    const char *one_of;                 /* keys with the same group are mutually exclusive */
    const char *needs;                  /* the module that is missing; set by hm_conf_compose */
    bool required;                      /* for a list: not empty; with one_of: one of the group */
    bool live;                          /* the key can change on reload, without a restart */
    /* For a PATH at the top of a module's section: the file contains a secret. `hivemind doctor`
     * and `hivemind check-config` verify its owner and mode. */
    bool is_secret_file;
    /* For an ADDRESS at the top of a module's section that the module listens on: the default port.
     * Without a value, the module listens on all addresses except loopback. `hivemind check-config`
     * reports conflicts with other nodes on the machine. 0: not a listen address. */
    uint16_t listen_port;
    /* For a PATH within a list item: the module loads the file as code. Commands that only inspect
     * a configuration, such as `hivemind doctor`, remove the item before the module sees it. */
    bool is_code_file;
};

/* The keys of a map. Key names must be unique. `help` describes the purpose of the map. */
struct hm_conf_schema {
    const struct hm_conf_key *keys;
    size_t count;
    const char *help;
};

/* ---- errors ---- */

/* A position in a file. Line and column are 1-based, and columns count characters. Line 0 marks
 * a default value. */
struct hm_conf_origin {
    const char *file;
    uint32_t document; /* 1-based position of the file in load order */
    uint32_t line;
    uint32_t column;
};

/* The list of errors. */
struct hm_conf_errors;

/* Adds an error; everything is copied. Also for checks that the schema cannot express. */
void hm_conf_error(struct hm_conf_errors *errors, const struct hm_conf_origin *at,
                   const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Returns true during the validation at node startup. If the configuration refers to an invalid
 * file whose content the cluster already has, the node must still start: report no error, and
 * log the problem when the module starts. `hivemind check-config` and a reload do report the
 * error. */
bool hm_conf_is_starting(const struct hm_conf_errors *errors);

/* ---- parsed values ---- */

/* A scalar, map, list or table. Valid for the lifetime of its struct hm_conf. */
struct hm_conf_node {
    const struct hm_conf_key *key;       /* its row in the schema; NULL for the root */
    const struct hm_conf_schema *schema; /* for a map; otherwise NULL */
    const char *name;                    /* key in a map or table; NULL for list items */
    enum hm_conf_shape shape;            /* HM_CONF_ONE for a scalar or a map */
    struct hm_conf_origin origin; /* where the value was set; line 0: the value is a default */
    uint32_t document;            /* 1-based number of the last file that set it */
    bool broken; /* invalid and already reported; hm_conf_finish removes the node, or empties it if
                    it is a list, table or map within a map */

    const char *text;    /* a scalar as written; only the name for HOST and DOMAIN */
    int64_t integer;     /* FLAG (0, 1), INTEGER, SIZE (bytes), DURATION (ms), PREFIX (bits) */
    struct hm_addr addr; /* IP, ADDRESS, HOST, PREFIX; family 0: a name; port 0: omitted */

    struct hm_conf_node *first, *last; /* children of a map, list or table, in order */
    struct hm_conf_node *next;
    size_t count;
};

/* Returns the explicit or default value of `name` in a map, or NULL if it has neither. Lists,
 * tables and maps always exist, but may be empty. `name` must be in the map's schema. */
const struct hm_conf_node *hm_conf_get(const struct hm_conf_node *map, const char *name);

/* Returns true if the value was set explicitly in a file. */
bool hm_conf_is_set(const struct hm_conf_node *map, const char *name);

/* Typed accessors for `name` in a map. They assert that the key has the matching type. If the
 * key has neither a value nor a default, they return false, 0, NULL or an empty address. */
bool hm_conf_flag(const struct hm_conf_node *map, const char *name);
int64_t hm_conf_integer(const struct hm_conf_node *map, const char *name);  /* also sizes: bytes */
hm_ms hm_conf_duration(const struct hm_conf_node *map, const char *name);   /* milliseconds */
const char *hm_conf_text(const struct hm_conf_node *map, const char *name); /* any scalar */
/* Returns an IP, ADDRESS or HOST value. The port defaults to `port_default`. */
struct hm_addr hm_conf_address(const struct hm_conf_node *map, const char *name,
                               uint16_t port_default);
/* Returns the first item of a list or table, or NULL if it is empty. Follow ->next for the rest. */
const struct hm_conf_node *hm_conf_first(const struct hm_conf_node *map, const char *name);

/* Validates a list item against choices that are known only at run time, such as roles. If it is
 * not in `choices`, adds the error "unknown WHAT 'x': did you mean 'y'?" and returns false. If
 * no choice is similar, the error lists the choices, followed by `otherwise`. */
bool hm_conf_check_choice(const struct hm_conf_node *node, const char *noun,
                          const char *const *choices, size_t count, const char *otherwise,
                          struct hm_conf_errors *errors);

#ifdef __cplusplus
}
#endif

#endif
