/* GET /ui/search and GET /ui/hosts: what the web UI needs to know about the instances of all hosts,
 * which it does not load. The node's thread reads the catalog in short turns. */
#include "core/plugin_host/output/json.h"
#include "modules/roles/http/routes/route_table.h"
#include "modules/roles/http/server/api.h"

#include <hivemind/json.h>

#include <string.h>

static constexpr size_t WORDS_MAX = 8;
/* A turn ends after the host with which it reaches this number of comparisons. */
static constexpr size_t TURN_WORK = 10'000;

struct word {
    const char *text;
    bool may_be_address;
    /* Objects with lowercase names as keys. */
    json_t *services; /* with an instance whose host or address contains the word */
    json_t *hosts;    /* with a service whose name contains the word */
};

struct host_walk {
    size_t cursor;
    size_t work; /* of the current turn */
    bool is_done;
    void (*visit_host)(struct host_walk *walk, struct hm_module_ctx *ctx,
                       const struct hm_name *host);
    /* For the search: */
    struct word words[WORDS_MAX];
    size_t word_count;
    /* For the groups: */
    json_t *groups;
    struct hm_buf group;                /* the services of the current host so far */
    const struct hm_name *last_service; /* of that host */
};

/* ---- the walk ---- */

static void free_walk(void *own)
{
    struct host_walk *walk = own;
    HM_EACH(walk->words, walk->word_count, word) {
        json_decref(word->services);
        json_decref(word->hosts);
    }
    json_decref(walk->groups);
    hm_buf_fini(&walk->group);
}

static struct host_walk *create_walk(struct hm_http_call *call)
{
    call->own = hm_arena_alloc(&call->arena, 1, sizeof(struct host_walk));
    call->free_user_data = free_walk;
    return call->own;
}

/* Runs in the node's thread. */
static enum hm_status run_turn(struct hm_module_ctx *ctx, struct hm_http_call *call,
                               struct hm_buf *, uint64_t *)
{
    struct host_walk *walk = call->own;
    for (walk->work = 0; walk->work < TURN_WORK; walk->work++) {
        const struct hm_name *host = hm_module_next_host(ctx, &walk->cursor);
        if (!host) {
            walk->is_done = true;
            break;
        }
        walk->visit_host(walk, ctx, host);
    }
    return HM_OK;
}

/* Returns true when all hosts were visited. Otherwise the handler has nothing else to do. */
static bool continue_walk(struct hm_http_call *call, const struct hm_message *reply)
{
    const struct host_walk *walk = call->own;
    if (reply && hm_http_refused(call, reply, HM_MSG_answer)) {
        return false;
    }
    if (walk->is_done) {
        return true;
    }
    hm_http_run(call, run_turn);
    return false;
}

/* ---- the search ---- */

static void add_name(json_t *names, const struct hm_name *name)
{
    json_object_set_new(names, hm_name_lower(name).text, json_true());
}

static void search_instance(void *context, const struct hm_module_instance *instance)
{
    struct host_walk *walk = context;
    walk->work += walk->word_count;
    HM_EACH(walk->words, walk->word_count, word) {
        if (strcasestr(instance->service->text, word->text)) {
            add_name(word->hosts, instance->host);
        }
        if (strcasestr(instance->host->text, word->text) ||
            (word->may_be_address && strcasestr(HM_ADDR_TEXT(instance->addr), word->text))) {
            add_name(word->services, instance->service);
        }
    }
}

static void search_host(struct host_walk *walk, struct hm_module_ctx *ctx,
                        const struct hm_name *host)
{
    hm_module_host_instances(ctx, host, search_instance, walk);
}

/* Returns false after it has refused the request. */
static bool start_search(struct hm_http_call *call)
{
    struct host_walk *walk = create_walk(call);
    walk->visit_host = search_host;
    struct hm_bytes rest = hm_bytes_of_text(hm_conf_text(call->values, "words"));
    for (struct hm_bytes word; (word = hm_text_word(&rest)).size > 0;) {
        if (walk->word_count == WORDS_MAX) {
            hm_http_refuse(call, 400, "the search has more than %zu words; omit some words",
                           WORDS_MAX);
            return false;
        }
        const char *text = (const char *)hm_arena_copy(&call->arena, word).data;
        walk->words[walk->word_count++] =
            (struct word){.text = text,
                          .may_be_address = strspn(text, "0123456789abcdefABCDEF.:[]") == word.size,
                          .services = json_object(),
                          .hosts = json_object()};
    }
    return true;
}

static json_t *list_keys(json_t *object)
{
    json_t *list = json_array();
    const char *key;
    json_t *value;
    json_object_foreach(object, key, value) {
        json_array_append_new(list, json_string(key));
    }
    return list;
}

static void get_page_search(struct hm_http_call *call, const struct hm_message *reply)
{
    if ((!call->own && !start_search(call)) || !continue_walk(call, reply)) {
        return;
    }
    const struct host_walk *walk = call->own;
    json_t *results = json_array();
    HM_EACH(walk->words, walk->word_count, word) {
        json_array_append_new(results,
                              json_pack("{s:o, s:o}", "services", list_keys(word->services),
                                        "hosts", list_keys(word->hosts)));
    }
    hm_http_respond(call, 200, results);
}

static const struct hm_conf_key search_keys[] = {
    {"words", HM_CONF_TEXT, .required = true, .help = "up to 8 words, separated by spaces"},
};

const struct hm_http_route hm_http_get_page_search = {
    .method = "GET",
    .path = "/ui/search",
    .right = HM_HTTP_READ,
    .help = "for each word, list the services whose hosts or addresses contain it, and the hosts "
            "whose services contain it. This path is for the web UI, and is not a stable interface",
    .parameters = {search_keys, HM_COUNT(search_keys), "Request parameters."},
    .handle = get_page_search,
    .example = "$URL/ui/search?words=ledger",
    .answer = "[{\"services\": [], \"hosts\": []}]",
};

/* ---- the groups ---- */

static void add_service(void *context, const struct hm_module_instance *instance)
{
    struct host_walk *walk = context;
    walk->work++;
    if (instance->service != walk->last_service) {
        if (walk->last_service) {
            hm_put_u8(&walk->group, ' ');
        }
        hm_buf_append_text(&walk->group, instance->service->text);
        walk->last_service = instance->service;
    }
}

static void group_host(struct host_walk *walk, struct hm_module_ctx *ctx,
                       const struct hm_name *host)
{
    hm_buf_clear(&walk->group);
    walk->last_service = nullptr;
    hm_module_host_instances(ctx, host, add_service, walk);
    if (!walk->last_service) {
        return;
    }
    const char *group = hm_buf_text(&walk->group);
    if (!json_object_get(walk->groups, group)) {
        json_object_set_new(walk->groups, group, json_array());
    }
    json_array_append_new(json_object_get(walk->groups, group), hm_json_name(host));
}

static void get_page_hosts(struct hm_http_call *call, const struct hm_message *reply)
{
    struct host_walk *walk = call->own;
    if (!walk) {
        walk = create_walk(call);
        walk->visit_host = group_host;
        walk->groups = json_object();
    }
    if (continue_walk(call, reply)) {
        hm_http_respond(call, 200, json_pack("{s:O}", "groups", walk->groups));
    }
}

const struct hm_http_route hm_http_get_page_hosts = {
    .method = "GET",
    .path = "/ui/hosts",
    .right = HM_HTTP_READ,
    .help = "group the hosts by the names of their services. This path is for the web UI, and is "
            "not a stable interface",
    .handle = get_page_hosts,
    .example = "$URL/ui/hosts",
    .answer = "{\"groups\": {\"web\": [\"a\"]}}",
    .varying = "groups",
};
