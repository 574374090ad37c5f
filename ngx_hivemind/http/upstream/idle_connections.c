#include "ngx_hivemind/http/upstream/idle_connections.h"

#include <sys/resource.h>

static constexpr size_t BUCKET_COUNT = 1024;
/* How often a large pool checks whether other upstreams or clients need its descriptors. */
static constexpr ngx_msec_t SHRINK_INTERVAL_MS = 100;

/* The connections to the addresses with one hash value. */
struct bucket {
    ngx_queue_t entries; /* newest first */
    ngx_uint_t count;
};

struct entry {
    ngx_queue_t in_bucket;
    ngx_queue_t in_pool; /* a link in `entries` or in `spare` */
    struct ngx_http_hivemind_idle_pool *pool;
    ngx_connection_t *connection;
    struct ngx_http_hivemind_idle_key key;
    struct sockaddr_in6 socket; /* includes the kind; large enough for a sockaddr_in, too */
};

struct ngx_http_hivemind_idle_pool {
    ngx_uint_t limit;   /* the value of `keepalive` */
    ngx_msec_t timeout; /* the value of `keepalive_timeout` */
    ngx_uint_t count;
    ngx_queue_t entries; /* newest first */
    ngx_queue_t spare;
    ngx_event_t shrink_timer;
    ngx_connection_t timer_connection; /* nginx expects a connection for every event */
    struct bucket buckets[BUCKET_COUNT];
};

/* ---- connections ---- */

static void set_log(ngx_connection_t *c, ngx_log_t *log)
{
    c->log = log;
    c->read->log = log;
    c->write->log = log;
    c->pool->log = log;
}

static void close_connection(ngx_connection_t *c)
{
#if (NGX_HTTP_SSL)
    if (c->ssl) {
        c->ssl->no_wait_shutdown = 1;
        c->ssl->no_send_shutdown = 1;
        if (ngx_ssl_shutdown(c) == NGX_AGAIN) {
            c->ssl->handler = close_connection;
            return;
        }
    }
#endif
    ngx_destroy_pool(c->pool);
    ngx_close_connection(c);
}

/* Makes nginx close this connection first when it runs out of connections. ngx_reusable_connection
 * would sacrifice idle clients first, and would count the connection in `stub_status`. */
static void add_expendable(ngx_connection_t *c)
{
    ngx_queue_insert_tail((ngx_queue_t *)&ngx_cycle->reusable_connections_queue, &c->queue);
    ngx_cycle->reusable_connections_n++;
}

static void remove_expendable(ngx_connection_t *c)
{
    ngx_queue_remove(&c->queue);
    ngx_cycle->reusable_connections_n--;
}

/* ---- entries ---- */

static struct bucket *find_bucket(struct ngx_http_hivemind_idle_pool *pool, uint64_t address)
{
    return &pool->buckets[address % BUCKET_COUNT];
}

/* Returns the entry's connection, which the caller then owns. */
static ngx_connection_t *remove_entry(struct entry *entry)
{
    struct ngx_http_hivemind_idle_pool *pool = entry->pool;
    ngx_queue_remove(&entry->in_bucket);
    ngx_queue_remove(&entry->in_pool);
    ngx_queue_insert_head(&pool->spare, &entry->in_pool);
    find_bucket(pool, entry->key.address)->count--;
    pool->count--;
    remove_expendable(entry->connection);
    return entry->connection;
}

/* Returns NULL if memory is exhausted. */
static struct entry *allocate_entry(struct ngx_http_hivemind_idle_pool *pool)
{
    if (ngx_queue_empty(&pool->spare)) {
        return ngx_palloc(ngx_cycle->pool, sizeof(struct entry));
    }
    ngx_queue_t *link = ngx_queue_head(&pool->spare);
    ngx_queue_remove(link);
    return ngx_queue_data(link, struct entry, in_pool);
}

/* An idle connection ends with its timer, at nginx's request, and with any data of the backend. */
static void handle_read(ngx_event_t *event)
{
    ngx_connection_t *c = event->data;
    char byte;
    if (!c->close && !event->timedout && recv(c->fd, &byte, 1, MSG_PEEK) == -1 &&
        ngx_socket_errno == NGX_EAGAIN) {
        event->ready = 0;
        if (ngx_handle_read_event(event, 0) == NGX_OK) {
            return;
        }
    }
    close_connection(remove_entry(c->data));
}

/* ---- limits ---- */

/* Closes the oldest connection to the address if the address has reached the limit. */
static void make_room(struct ngx_http_hivemind_idle_pool *pool, uint64_t address)
{
    struct bucket *bucket = find_bucket(pool, address);
    if (bucket->count < pool->limit) {
        return;
    }
    ngx_uint_t count = 0;
    for (ngx_queue_t *link = ngx_queue_head(&bucket->entries);
         link != ngx_queue_sentinel(&bucket->entries); link = ngx_queue_next(link)) {
        struct entry *entry = ngx_queue_data(link, struct entry, in_bucket);
        if (entry->key.address == address && ++count == pool->limit) {
            close_connection(remove_entry(entry));
            return;
        }
    }
}

/* Returns true if the worker uses more than half of its connections or of its file descriptors.
 * nginx closes no idle connection when it runs out of descriptors. */
static bool is_crowded(void)
{
    static struct rlimit files;
    if (files.rlim_cur == 0) {
        (void)getrlimit(RLIMIT_NOFILE, &files);
    }
    const ngx_uint_t used = ngx_cycle->connection_n - ngx_cycle->free_connection_n;
    return used > ngx_min(ngx_cycle->connection_n, files.rlim_cur) / 2;
}

static void shrink_pool(struct ngx_http_hivemind_idle_pool *pool)
{
    while (pool->count > pool->limit && is_crowded()) {
        ngx_queue_t *oldest = ngx_queue_last(&pool->entries);
        close_connection(remove_entry(ngx_queue_data(oldest, struct entry, in_pool)));
    }
    if (pool->count > pool->limit && !pool->shrink_timer.timer_set) {
        pool->shrink_timer.log = ngx_cycle->log;
        ngx_add_timer(&pool->shrink_timer, SHRINK_INTERVAL_MS);
    }
}

static void handle_shrink_timer(ngx_event_t *event)
{
    const ngx_connection_t *c = event->data;
    shrink_pool(c->data);
}

/* ---- the pool ---- */

static const ngx_module_t *find_keepalive_module(const ngx_cycle_t *cycle)
{
    ngx_module_t **module = cycle->modules;
    while (*module && ngx_strcmp((*module)->name, "ngx_http_upstream_keepalive_module") != 0) {
        module++;
    }
    return *module;
}

bool ngx_http_hivemind_create_idle_pool(ngx_conf_t *cf, const ngx_http_upstream_srv_conf_t *us,
                                        struct ngx_http_hivemind_idle_pool **out)
{
    const ngx_module_t *module = find_keepalive_module(cf->cycle);
    const char *settings = module ? us->srv_conf[module->ctx_index] : nullptr;
    /* The value of `keepalive` is the first field of the module's configuration. */
    const ngx_uint_t limit = settings ? *(const ngx_uint_t *)settings : 0;
    if (limit == 0) {
        *out = nullptr;
        return true;
    }
    struct ngx_http_hivemind_idle_pool *pool = ngx_pcalloc(cf->pool, sizeof *pool);
    if (pool == nullptr) {
        return false;
    }
    pool->limit = limit;
    for (const ngx_command_t *command = module->commands; command->name.len; command++) {
        if (ngx_strcmp(command->name.data, "keepalive_timeout") == 0) {
            pool->timeout = *(const ngx_msec_t *)(settings + command->offset);
        }
    }
    ngx_queue_init(&pool->entries);
    ngx_queue_init(&pool->spare);
    for (size_t i = 0; i < BUCKET_COUNT; i++) {
        ngx_queue_init(&pool->buckets[i].entries);
    }
    pool->timer_connection = (ngx_connection_t){.data = pool, .fd = (ngx_socket_t)-1};
    pool->shrink_timer = (ngx_event_t){
        .handler = handle_shrink_timer, .data = &pool->timer_connection, .cancelable = 1};
    *out = pool;
    return true;
}

/* Services that are registered at one address share its connections. If the table has changed, the
 * connection may instead lead to an earlier process on that port, which is still shutting down. */
static bool may_share(const struct ngx_http_hivemind_idle_key *a,
                      const struct ngx_http_hivemind_idle_key *b)
{
    return a->service == b->service || (a->generation != 0 && a->generation == b->generation);
}

bool ngx_http_hivemind_take_idle(struct ngx_http_hivemind_idle_pool *pool,
                                 struct ngx_http_hivemind_idle_key key, ngx_peer_connection_t *pc)
{
    ngx_queue_t *entries = &find_bucket(pool, key.address)->entries;
    for (ngx_queue_t *link = ngx_queue_head(entries); link != ngx_queue_sentinel(entries);
         link = ngx_queue_next(link)) {
        struct entry *entry = ngx_queue_data(link, struct entry, in_bucket);
        if (ngx_memcmp(&entry->socket, pc->sockaddr, pc->socklen) == 0 &&
            may_share(&entry->key, &key)) {
            ngx_connection_t *c = remove_entry(entry);
            ngx_del_timer(c->read);
            set_log(c, pc->log);
            c->idle = 0;
            c->data = nullptr;
            pc->connection = c;
            pc->cached = 1;
            break;
        }
    }
    shrink_pool(pool);
    return pc->connection != nullptr;
}

void ngx_http_hivemind_keep_idle(struct ngx_http_hivemind_idle_pool *pool,
                                 struct ngx_http_hivemind_idle_key key, ngx_peer_connection_t *pc)
{
    ngx_connection_t *c = pc->connection;
    pc->connection = nullptr;
    set_log(c, ngx_cycle->log);
    make_room(pool, key.address);
    struct entry *entry = allocate_entry(pool);
    if (entry == nullptr) {
        close_connection(c);
        return;
    }
    *entry = (struct entry){.pool = pool, .connection = c, .key = key};
    ngx_memcpy(&entry->socket, pc->sockaddr, pc->socklen);
    struct bucket *bucket = find_bucket(pool, key.address);
    ngx_queue_insert_head(&bucket->entries, &entry->in_bucket);
    ngx_queue_insert_head(&pool->entries, &entry->in_pool);
    bucket->count++;
    pool->count++;
    c->data = entry;
    c->idle = 1;
    c->read->handler = handle_read;
    ngx_add_timer(c->read, pool->timeout);
    add_expendable(c);
    shrink_pool(pool);
}
