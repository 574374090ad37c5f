/* Macros that declare the structs of a table in the format of messages.def. Include this file,
 * then the table, then undef.h. There is deliberately no include guard. */
/* clang-format off */
#define HM_STRUCT(struct_name, doc, ...) struct hm_##struct_name { __VA_ARGS__ };
#define HM_MESSAGE(number, struct_name, class, doc, ...) HM_STRUCT(struct_name, doc, __VA_ARGS__)
#define HM_FIELD(type, field, doc) hm_wire_##type field;
#define HM_NEST(type, field, doc) struct hm_##type field;
#define HM_LIST(type, field, most, doc) struct hm_##type *field; uint32_t field##_count;
