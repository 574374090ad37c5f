#include "modules/sites/declared/allowlist_operations.h"

#include "core/base/hash.h"
#include "core/conf/networks.h"
#include "core/sites/site_declaration.h"

static constexpr size_t HASHED_BYTES_PER_WORK = 256;
static constexpr size_t PARSED_BYTES_PER_WORK = 8;

enum operation : uint32_t { OPERATION_INCLUDE, OPERATION_INTERSECT, OPERATION_SUBTRACT };

/* The operands are the numbers of lists. */
struct question {
    enum operation operation;
    uint32_t first, second;
};

struct hm_allowlist_result {
    struct question question;
    uint32_t answer; /* a truth value, or the number of a list */
};

static uint32_t number_list(struct hm_allowlist_operations *operations, struct hm_bytes list)
{
    operations->work += list.size / HASHED_BYTES_PER_WORK;
    uint32_t number = hm_text_set_find(&operations->lists, list);
    if (number == HM_INDEX_END) {
        number = hm_text_set_add(&operations->lists, hm_arena_copy(operations->arena, list));
    }
    return number;
}

static uint32_t compute_answer(struct hm_allowlist_operations *operations, struct question question)
{
    const struct hm_bytes first = operations->lists.texts[question.first];
    const struct hm_bytes second = operations->lists.texts[question.second];
    operations->work += (first.size + second.size) / PARSED_BYTES_PER_WORK;
    if (question.operation == OPERATION_INCLUDE) {
        return hm_site_allow_includes(first, second);
    }
    HM_LOCAL(hm_buf, list);
    if (question.operation == OPERATION_INTERSECT) {
        hm_buf_set(&list, first);
        hm_site_allow_restrict(&list, second);
    } else {
        hm_networks_subtract(first, second, &list);
    }
    return number_list(operations, hm_buf_view(&list));
}

static uint32_t find_answer(struct hm_allowlist_operations *operations, enum operation operation,
                            uint32_t first, struct hm_bytes second)
{
    const struct question question = {operation, first, number_list(operations, second)};
    const uint64_t hash =
        hm_hash(0, (struct hm_bytes){(const uint8_t *)&question, sizeof question});
    const uint32_t found =
        HM_INDEX_FIND(&operations->index, hash, slot,
                      memcmp(&operations->results[slot].question, &question, sizeof question) == 0);
    if (found != HM_INDEX_END) {
        return operations->results[found].answer;
    }
    const struct hm_allowlist_result result = {question, compute_answer(operations, question)};
    hm_index_add(&operations->index, hash, (uint32_t)operations->result_count);
    HM_APPEND(operations->results, operations->result_count) = result;
    return result.answer;
}

bool hm_allowlists_include(struct hm_allowlist_operations *operations, struct hm_bytes allow,
                           struct hm_bytes other)
{
    return hm_site_allow_is_public(allow) || hm_bytes_equal(allow, other) ||
           find_answer(operations, OPERATION_INCLUDE, number_list(operations, allow), other);
}

struct hm_bytes hm_allowlists_intersect(struct hm_allowlist_operations *operations,
                                        struct hm_bytes allow, const struct hm_bytes *others,
                                        size_t count)
{
    if (count == 0) {
        return allow;
    }
    uint32_t number = number_list(operations, allow);
    HM_EACH(others, count, other) {
        number = find_answer(operations, OPERATION_INTERSECT, number, *other);
    }
    return operations->lists.texts[number];
}

struct hm_bytes hm_allowlists_subtract(struct hm_allowlist_operations *operations,
                                       struct hm_bytes allow, struct hm_bytes other)
{
    if (hm_site_allow_is_public(other) || hm_bytes_equal(allow, other)) {
        return hm_bytes_of_text("");
    }
    if (hm_site_allow_is_public(allow)) {
        return hm_bytes_of_text(HM_ALLOW_ANY);
    }
    const uint32_t number =
        find_answer(operations, OPERATION_SUBTRACT, number_list(operations, allow), other);
    return operations->lists.texts[number];
}

void hm_allowlist_operations_fini(struct hm_allowlist_operations *operations)
{
    hm_text_set_fini(&operations->lists);
    hm_free(operations->results);
    hm_index_fini(&operations->index);
}
