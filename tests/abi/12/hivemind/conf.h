/* Configuration: what a module may be told in the YAML file, as tables, and what it was told. */
#ifndef HIVEMIND_CONF_H
#define HIVEMIND_CONF_H

#include <hivemind/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- what a configuration may say ----
 *
 * One row a key. Parser, defaults, JSON Schema, manual and the diff of a reload are made from these
 * tables. Data only: no function here. */

enum hm_conf_type {
    HM_CONF_TEXT = 0, /* any text; min and max count bytes */
    HM_CONF_CHOICE,   /* one word of `choices` */
    HM_CONF_FLAG,     /* true, false, yes, no, on, off */
    HM_CONF_INTEGER,  /* decimal */
    HM_CONF_SIZE,     /* bytes: 512, 64K, 10M, 1G (powers of 1,024) */
    HM_CONF_DURATION, /* 500ms, 2s, 5m, 1h, 7d; kept, and limited by min and max, in milliseconds */
    HM_CONF_LABEL,    /* a DNS label: letters, digits, inner hyphens, at most 63 bytes */
    HM_CONF_SERVICE,  /* a label with a letter in it, and perhaps with underscores inside */
    HM_CONF_DOMAIN,   /* a domain name; a final dot is dropped; with a `unit` also *.DOMAIN */
    HM_CONF_IP,       /* an IPv4 or IPv6 address */
    HM_CONF_ADDRESS,  /* IP, IP:PORT, [IP6]:PORT */
    HM_CONF_HOST,     /* as ADDRESS, or NAME, NAME:PORT */
    HM_CONF_PREFIX,   /* IP/BITS, the bits behind the prefix zero */
    HM_CONF_PATH,     /* an absolute path */
    HM_CONF_MAP,      /* the keys of `child` */
};

enum hm_conf_shape {
    HM_CONF_ONE = 0,
    HM_CONF_LIST,  /* [a, b]; a lone value is a list of one */
    HM_CONF_TABLE, /* {free name: value}; the names are of type `names` */
    HM_CONF_LISTS, /* {free name: [a, b]} */
};

struct hm_conf_schema;

struct hm_conf_key {
    const char *name;
    enum hm_conf_type type;
    enum hm_conf_shape shape;
    const char *help;                   /* a sentence without its final dot */
    const struct hm_conf_schema *child; /* of type MAP; a list of CHOICE may have such maps, too */
    const char *const *choices;         /* of type CHOICE, NULL-terminated */
    enum hm_conf_type names;            /* of a table: TEXT, LABEL or DOMAIN */
    int64_t min, max;                   /* both 0: no limit; max < min: no highest */
    const char *fallback;               /* the default as text; lists as "a, b" */
    const char *absent;                 /* what holds when unset and no fallback, for people */
    const char *unit;                   /* of an integer, for people */
    const char *one_of;                 /* keys of a map with the same word exclude each other */
    const char *needs;                  /* set by hm_conf_compose: the module that is not loaded */
    bool required;                      /* a list: not empty; with one_of: one of the group */
    bool live;                          /* a reload may change it; else it needs a restart */
};

/* Names are unique; help says what the map is for. */
struct hm_conf_schema {
    const struct hm_conf_key *keys;
    size_t count;
    const char *help;
};

/* ---- what is wrong with one ---- */

/* A position in a file. Line and column count from 1, columns in characters. Line 0: the value is a
 * default. */
struct hm_conf_origin {
    const char *file;
    uint32_t document; /* the order of the files, from 1 */
    uint32_t line;
    uint32_t column;
};

/* The list of errors. */
struct hm_conf_errors;

/* Adds an error; everything is copied. Also for checks that the schema cannot express. */
void hm_conf_error(struct hm_conf_errors *errors, const struct hm_conf_origin *at,
                   const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Is this the check before a node starts? An invalid file that the configuration names must not
 * keep the node from starting if the cluster has a copy of its content: report no error then, and
 * log the reason when the module starts. `hivemind check-config` and a reload report the error. */
bool hm_conf_is_starting(const struct hm_conf_errors *errors);

/* ---- what it says ---- */

/* A value, a map, a list or a table. It lives as long as its struct hm_conf. */
struct hm_conf_node {
    const struct hm_conf_key *key;       /* its row in the schema; NULL for the root */
    const struct hm_conf_schema *schema; /* of a map; else NULL */
    const char *name;                    /* inside a map or table; NULL for items of a list */
    enum hm_conf_shape shape;            /* ONE: a value or a map */
    struct hm_conf_origin origin;        /* line 0: a default */
    uint32_t document;                   /* the last file that wrote to it, counted from 1 */
    bool broken;                         /* written, but wrong: told, and gone after hm_conf_finish,
                                          * save lists, tables and maps of a map: empty then */

    const char *text;    /* of a value: as written; of HOST and DOMAIN the name alone */
    int64_t integer;     /* FLAG (0, 1), INTEGER, SIZE (bytes), DURATION (ms), PREFIX (bits) */
    struct hm_addr addr; /* IP, ADDRESS, HOST, PREFIX; family 0: a name; port 0: none written */

    struct hm_conf_node *first, *last; /* of a map, list or table, in order */
    struct hm_conf_node *next;
    size_t count;
};

/* The value of `name` in a map, written or default; NULL: neither. Lists, tables and maps always
 * exist, but may be empty. The map's schema must have the name. */
const struct hm_conf_node *hm_conf_get(const struct hm_conf_node *map, const char *name);

/* Was the value written in a file? False: it is a default. */
bool hm_conf_is_set(const struct hm_conf_node *map, const char *name);

/* The value of `name` in a map, whose row must have this type (asserted). Without value and
 * default: false, 0, NULL, none. */
bool hm_conf_flag(const struct hm_conf_node *map, const char *name);
int64_t hm_conf_integer(const struct hm_conf_node *map, const char *name);  /* also sizes: bytes */
hm_ms hm_conf_duration(const struct hm_conf_node *map, const char *name);   /* milliseconds */
const char *hm_conf_text(const struct hm_conf_node *map, const char *name); /* any single value */
/* For IP, ADDRESS and HOST. If no port was written it is `port_default`. */
struct hm_addr hm_conf_address(const struct hm_conf_node *map, const char *name,
                               uint16_t port_default);
/* The first item of a list or entry of a table; ->next gives the others. NULL: it is empty. */
const struct hm_conf_node *hm_conf_first(const struct hm_conf_node *map, const char *name);

/* Checks a value in a list whose choices only the caller knows, such as roles. If it is none of
 * `choices`, adds "unknown WHAT 'x': did you mean 'y'?" at its position, and returns false. If none
 * is similar, the error lists the choices, then `otherwise`. */
bool hm_conf_check_choice(const struct hm_conf_node *node, const char *what,
                          const char *const *choices, size_t count, const char *otherwise,
                          struct hm_conf_errors *errors);

#ifdef __cplusplus
}
#endif

#endif
