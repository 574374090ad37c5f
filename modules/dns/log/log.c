/* Filter `log`: logs every query or a random sample. Each worker thread writes to a separate
 * ring buffer, which the node's thread drains. */
#include <hivemind/base.h>
#include <hivemind/dns.h>

#include <math.h>
#include <stdlib.h>

static const struct hm_conf_key keys[] = {
    {"sample", HM_CONF_TEXT, .fallback = "100%",
     .help = "percentage of queries to log, chosen at random, such as `1%` or `0.1%`"},
};
const struct hm_conf_schema hm_dns_log_schema = {
    keys, HM_COUNT(keys),
    "Logs up to 1,000 queries per second, and the number of queries above that limit."};

#define RING              512u /* entries in a ring buffer; must be a power of two */
#define LINES_PER_TICK    200u
#define LOSS_REPORT_TICKS 50u /* ticks between log lines about lost queries */

struct entry {
    struct hm_addr client;
    uint16_t type;
    uint16_t rcode;
    uint32_t records;
    uint32_t size;
    bool tcp;
    enum hm_dns_filter_action next;
    uint8_t name_size; /* 0: the question is malformed */
    uint8_t name[HM_DNS_WIRE_NAME_MAX];
};

/* A ring buffer. One worker thread writes and the node's thread reads: written - read <= RING. */
struct ring {
    uint64_t random;
    uint32_t written;
    uint32_t lost;
    uint32_t read;
    struct entry entries[RING];
};

struct log {
    uint64_t sample_threshold; /* a query is logged if a random number is below this, out of 2^32 */
    const struct hm_dns_formatters *format;
    unsigned threads;
    struct ring **rings;
    uint32_t lost; /* lost queries reported so far */
    uint32_t ticks;
};

/* Parses a percentage such as "1%", as a fraction of 2^32. Returns 0 if it is invalid. */
static uint64_t parse_percentage(const char *text)
{
    char *end;
    double percent = strtod(text, &end);
    bool is_valid = strcmp(end, "%") == 0 && isfinite(percent) && percent > 0 && percent <= 100;
    uint64_t part = is_valid ? (uint64_t)(percent / 100 * 4294967296.0) : 0;
    return is_valid && part == 0 ? 1 : part;
}

static void init_log(void *state, const struct hm_conf_node *settings,
                     const struct hm_dns_filter_environment *environment,
                     struct hm_conf_errors *errors)
{
    struct log *log = state;
    const struct hm_conf_node *sample = hm_conf_get(settings, "sample");
    log->sample_threshold = parse_percentage(sample->text);
    if (log->sample_threshold == 0) {
        hm_conf_error(errors, &sample->origin,
                      "sample must be a percentage above 0%% and up to 100%%, such as 1%%");
    }
    log->format = environment->format;
    log->threads = environment->threads;
    log->rings = hm_alloc(environment->threads, sizeof *log->rings);
    for (unsigned i = 0; i < environment->threads; i++) {
        log->rings[i] = hm_alloc(1, sizeof **log->rings);
        log->rings[i]->random = i;
    }
}

static void fini_log(void *state)
{
    struct log *log = state;
    HM_EACH(log->rings, log->threads, ring) {
        hm_free(*ring);
    }
    hm_free(log->rings);
}

static void note_answer(void *state, const struct hm_dns_exchange *exchange)
{
    const struct log *log = state;
    struct ring *ring = log->rings[exchange->thread];
    /* Knuth's MMIX random number generator. */
    ring->random = ring->random * 6364136223846793005u + 1442695040888963407u;
    if (ring->random >> 32 >= log->sample_threshold) {
        return;
    }
    uint32_t written = ring->written;
    if (written - __atomic_load_n(&ring->read, __ATOMIC_ACQUIRE) == RING) {
        __atomic_store_n(&ring->lost, ring->lost + 1, __ATOMIC_RELAXED);
        return;
    }
    struct entry *entry = &ring->entries[written % RING];
    entry->client = exchange->client;
    entry->type = exchange->type;
    entry->rcode = exchange->rcode;
    entry->records = exchange->records;
    entry->size = exchange->size;
    entry->tcp = exchange->tcp;
    entry->next = exchange->next;
    entry->name_size = (uint8_t)exchange->name.size;
    memcpy(entry->name, exchange->name.data, exchange->name.size);
    __atomic_store_n(&ring->written, written + 1, __ATOMIC_RELEASE);
}

static void write_line(const struct log *log, struct hm_module_ctx *ctx, const struct entry *entry)
{
    char name[HM_DNS_TEXT_BYTES] = "-";
    char type[HM_DNS_TEXT_BYTES];
    char rcode[HM_DNS_TEXT_BYTES];
    if (entry->name_size) {
        (void)log->format->name((struct hm_bytes){entry->name, entry->name_size}, name);
    }
    const char *answer = log->format->rcode(entry->rcode, rcode);
    if (entry->next == HM_DNS_DROP) {
        answer = "none";
    } else if (entry->next == HM_DNS_TRUNCATE) {
        answer = "truncated";
    }
    hm_module_log(ctx, HM_LOG_INFO, "dns query",
                  "client=%s over=%s name=\"%s\" type=%s answer=%s records=%u bytes=%u",
                  HM_ADDR_TEXT(&entry->client), entry->tcp ? "tcp" : "udp", name,
                  log->format->type(entry->type, type), answer, entry->records, entry->size);
}

static void write_lines(void *state, struct hm_module_ctx *ctx)
{
    struct log *log = state;
    uint32_t lost = 0;
    uint32_t left = LINES_PER_TICK;
    for (unsigned i = 0; i < log->threads; i++) {
        struct ring *ring = log->rings[(i + log->ticks) % log->threads]; /* rotate for fairness */
        uint32_t written = __atomic_load_n(&ring->written, __ATOMIC_ACQUIRE);
        for (; ring->read != written && left > 0; left--) {
            write_line(log, ctx, &ring->entries[ring->read % RING]);
            __atomic_store_n(&ring->read, ring->read + 1, __ATOMIC_RELEASE);
        }
        lost += __atomic_load_n(&ring->lost, __ATOMIC_RELAXED);
    }
    if (++log->ticks % LOSS_REPORT_TICKS == 0 && lost != log->lost) {
        hm_module_log(ctx, HM_LOG_WARN, "dns queries not logged",
                      "count=%u reason=\"too many queries: reduce the sample setting\"",
                      lost - log->lost);
        log->lost = lost;
    }
}

const struct hm_dns_filter hm_dns_log_filter = {
    .abi = HM_DNS_FILTER_ABI,
    .name = "log",
    .schema = &hm_dns_log_schema,
    .state_size = sizeof(struct log),
    .init = init_log,
    .fini = fini_log,
    .tick = write_lines,
    .sent = note_answer,
};
