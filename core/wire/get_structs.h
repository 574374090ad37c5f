/* The counterpart of put_structs.h: macros that define a decoder get_NAME for each struct. Lists
 * are allocated in `arena`. */
/* clang-format off */
#define HM_STRUCT(struct_name, doc, ...)                                                           \
    static void get_##struct_name(struct hm_reader *in, struct hm_arena *arena,                    \
                                  struct hm_##struct_name *out)                                    \
    {                                                                                              \
        (void)arena;                                                                               \
        __VA_ARGS__                                                                                \
    }
#define HM_MESSAGE(number, struct_name, class, doc, ...) HM_STRUCT(struct_name, doc, __VA_ARGS__)
#define HM_FIELD(type, field, doc) out->field = hm_wire_get_##type(in);
#define HM_NEST(type, field, doc) get_##type(in, arena, &out->field);
#define HM_LIST(type, field, most, doc)                                                            \
    out->field##_count = hm_wire_get_count(in, most);                                              \
    out->field = hm_arena_alloc(arena, out->field##_count, sizeof *out->field);                    \
    for (uint32_t i = 0; i < out->field##_count && !in->bad; i++) {                                \
        get_##type(in, arena, &out->field[i]);                                                     \
    }
