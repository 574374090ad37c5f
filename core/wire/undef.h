/* Undefines the macros of messages.def between expansions. Deliberately has no include guard. */
#undef HM_STRUCT
#undef HM_MESSAGE
#undef HM_FIELD
#undef HM_NEST
#undef HM_LIST
