/* The DNS backend `hosts`: answers A, AAAA and PTR queries from a hosts file, and reloads the file
 * when it changes. docs/develop/dns-backends.md explains the interface. */
#include "modules/dns/hosts/hosts_table.h"

#include <hivemind/dns.h>

#include <arpa/nameser.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_BYTES_MAX (4u << 20)
#define READ_BYTES     (64u << 10)

static const struct hm_conf_key keys[] = {
    {"file", HM_CONF_PATH, .required = true, .help = "path of the hosts file"},
    {"ttl", HM_CONF_DURATION, .min = 0, .max = 86400000, .fallback = "60s",
     .help = "TTL of the records"},
};
static const struct hm_conf_schema schema = {keys, HM_COUNT(keys), "Serves a hosts file."};

/* Identifies the content of a file without reading it. All zero if the file does not exist. */
struct file_version {
    dev_t device;
    ino_t inode;
    off_t size;
    struct timespec changed;
};

struct hosts {
    struct hm_hosts_table *table; /* read by all threads; accessed with atomic operations */
    uint32_t ttl_s;
    /* Used only by the node's thread: */
    char *path;
    void (*wait_for_readers)(void);
    /* The version of the file that was read last, even if reading failed. */
    struct file_version loaded;
    struct file_version previous; /* the version of the file at the previous tick */
    bool is_logged;               /* the current table has been logged */
};

/* ---- loading ---- */

static struct file_version version_of(const char *path)
{
    struct stat file;
    if (stat(path, &file) != 0) {
        return (struct file_version){0};
    }
    return (struct file_version){file.st_dev, file.st_ino, file.st_size, file.st_ctim};
}

static bool is_same_version(const struct file_version *a, const struct file_version *b)
{
    bool is_same_file = a->device == b->device && a->inode == b->inode;
    bool is_same_time =
        a->changed.tv_sec == b->changed.tv_sec && a->changed.tv_nsec == b->changed.tv_nsec;
    return is_same_file && is_same_time && a->size == b->size;
}

/* Reads a file into `text`. Returns false, with the reason in `error`, if that fails. */
static bool read_file(const char *path, struct hm_buf *text, struct hm_buf *error)
{
    /* Without O_NONBLOCK, opening a FIFO would block the node. */
    HM_AUTO_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat file;
    if (fd < 0 || fstat(fd, &file) != 0) {
        hm_buf_append_text(error, strerror(errno));
        return false;
    }
    if (!S_ISREG(file.st_mode)) {
        hm_buf_append_text(error, "not a regular file");
        return false;
    }
    while (text->size <= FILE_BYTES_MAX) {
        hm_buf_reserve(text, READ_BYTES);
        ssize_t count = read(fd, text->data + text->size, READ_BYTES);
        if (count == 0) {
            return true;
        }
        if (count < 0) {
            hm_buf_append_text(error, strerror(errno));
            return false;
        }
        text->size += (size_t)count;
    }
    hm_buf_printf(error, "the file exceeds the limit of %u MiB", FILE_BYTES_MAX >> 20);
    return false;
}

/* Returns the table of a file, or NULL with the reason in `error`. A file in a wrong encoding does
 * not prevent a start, but never replaces a table. */
static struct hm_hosts_table *load_table(const char *path, bool is_starting, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, text);
    if (!read_file(path, &text, error)) {
        return NULL;
    }
    struct hm_hosts_table *table = hm_hosts_table_parse(hm_buf_view(&text));
    if (!table) {
        hm_buf_printf(error, "the file exceeds the limit of %u records", HM_HOSTS_RECORDS_MAX);
    } else if (table->has_wrong_encoding && !is_starting) {
        hm_buf_append_text(error, table->cause);
        hm_hosts_table_free(table);
        return nullptr;
    }
    return table;
}

static void init_hosts(void *state, const struct hm_conf_node *settings,
                       const struct hm_dns_filter_environment *environment,
                       struct hm_conf_errors *errors)
{
    struct hosts *hosts = state;
    HM_LOCAL(hm_buf, error);
    hosts->path = hm_copy_text(hm_conf_text(settings, "file"));
    hosts->ttl_s = (uint32_t)(hm_conf_duration(settings, "ttl") / 1000);
    hosts->wait_for_readers = environment->wait_for_readers;
    hosts->loaded = version_of(hosts->path);
    hosts->table = load_table(hosts->path, hm_conf_is_starting(errors), &error);
    if (!hosts->table) {
        hm_conf_error(errors, &hm_conf_get(settings, "file")->origin,
                      "cannot load the hosts file %s: %s", hosts->path, hm_buf_text(&error));
    }
}

static void fini_hosts(void *state)
{
    struct hosts *hosts = state;
    hm_hosts_table_free(hosts->table);
    hm_free(hosts->path);
}

/* Replaces the table while other threads answer queries. Keeps the old table after an error. */
static void reload_table(struct hosts *hosts, struct hm_module_ctx *ctx)
{
    HM_LOCAL(hm_buf, error);
    struct hm_hosts_table *table = load_table(hosts->path, false, &error);
    if (!table) {
        hm_module_log(ctx, HM_LOG_WARN, "cannot reload hosts file",
                      "file=\"%s\" error=\"%s\" effect=\"the previous records are still served\"",
                      hosts->path, hm_buf_text(&error));
        return;
    }
    struct hm_hosts_table *old = __atomic_exchange_n(&hosts->table, table, __ATOMIC_ACQ_REL);
    hosts->wait_for_readers();
    hm_hosts_table_free(old);
    hosts->is_logged = false;
}

static void log_table(const struct hosts *hosts, struct hm_module_ctx *ctx)
{
    const struct hm_hosts_table *table = hosts->table;
    hm_module_log(ctx, HM_LOG_INFO, "hosts file loaded", "file=\"%s\" records=%zu", hosts->path,
                  table->count);
    if (table->invalid_lines) {
        hm_module_log(ctx, HM_LOG_WARN, "invalid lines in hosts file",
                      "file=\"%s\" count=%zu first_line=%zu reason=\"%s\"", hosts->path,
                      table->invalid_lines, table->first_invalid_line, table->cause);
    }
}

/* Reloads a changed file once it has stayed the same for one tick, because the file may be
 * incomplete while another program writes it. */
static void poll_file(void *state, struct hm_module_ctx *ctx)
{
    struct hosts *hosts = state;
    struct file_version current = version_of(hosts->path);
    if (!is_same_version(&current, &hosts->loaded) && is_same_version(&current, &hosts->previous)) {
        hosts->loaded = current;
        reload_table(hosts, ctx);
    }
    hosts->previous = current;
    if (!hosts->is_logged) {
        hosts->is_logged = true;
        log_table(hosts, ctx);
    }
}

/* ---- answering ---- */

/* Returns true if the file decides the answer to this type at the name of `record`. A name with an
 * address of one family has no address of the other family. */
static bool decides_type(const struct hm_hosts_record *record, uint16_t type)
{
    return record->type == ns_t_ptr ? type == ns_t_ptr : type == ns_t_a || type == ns_t_aaaa;
}

static enum hm_dns_lookup_result look_up_name(void *state, struct hm_dns_lookup *lookup)
{
    const struct hosts *hosts = state;
    const struct hm_hosts_table *table = __atomic_load_n(&hosts->table, __ATOMIC_ACQUIRE);
    const struct hm_hosts_record *records;
    size_t count = hm_hosts_table_find(table, lookup->name, &records);
    if (count == 0) {
        /* NXDOMAIN from the zone would also deny the names below this name (RFC 8020). */
        bool has_children = lookup->is_in_zone && hm_hosts_table_has_subtree(table, lookup->name);
        return has_children ? HM_DNS_LOOKUP_PASS_TYPE : HM_DNS_LOOKUP_PASS;
    }
    if (!decides_type(records, lookup->type)) {
        return HM_DNS_LOOKUP_PASS_TYPE;
    }
    HM_EACH(records, count, record) {
        struct hm_dns_backend_record answer = {
            .type = record->type, .ttl_s = hosts->ttl_s, .data = record->data};
        if (record->type == lookup->type &&
            !hm_dns_add_record(lookup, HM_DNS_SECTION_ANSWER, &answer)) {
            break;
        }
    }
    return HM_DNS_LOOKUP_ANSWER;
}

/* The build exports this struct as hm_dns_filter. */
extern const struct hm_dns_filter hm_hosts_dns_filter;
const struct hm_dns_filter hm_hosts_dns_filter = {
    .abi = HM_DNS_FILTER_ABI,
    .name = "hosts",
    .schema = &schema,
    .state_size = sizeof(struct hosts),
    .init = init_hosts,
    .fini = fini_hosts,
    .tick = poll_file,
    .lookup = look_up_name,
};
