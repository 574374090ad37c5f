/* Macros that define an encoder put_NAME for each struct of a table in the format of
 * messages.def. Include this file, then the table, then undef.h. There is deliberately no
 * include guard. */
/* clang-format off */
#define HM_STRUCT(struct_name, doc, ...)                                                           \
    static void put_##struct_name(struct hm_buf *out, const struct hm_##struct_name *in)           \
    {                                                                                              \
        __VA_ARGS__                                                                                \
    }
#define HM_MESSAGE(number, struct_name, class, doc, ...) HM_STRUCT(struct_name, doc, __VA_ARGS__)
#define HM_FIELD(type, field, doc) hm_wire_put_##type(out, in->field);
#define HM_NEST(type, field, doc) put_##type(out, &in->field);
#define HM_LIST(type, field, most, doc)                                                            \
    HM_ASSERT(in->field##_count <= (most));                                                        \
    hm_put_varint(out, in->field##_count);                                                         \
    for (uint32_t i = 0; i < in->field##_count; i++) {                                             \
        put_##type(out, &in->field[i]);                                                            \
    }
