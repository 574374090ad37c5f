/* Macros that declare the structs of a table in the format of messages.def. Include this file,
 * then the table, then undef.h. There is deliberately no include guard. */
/* clang-format off */
#define HM_STRUCT(struct_name, doc, ...) HM_CODEC_STRUCT(struct_name, __VA_ARGS__)
#define HM_MESSAGE(number, struct_name, class, doc, ...) HM_STRUCT(struct_name, doc, __VA_ARGS__)
