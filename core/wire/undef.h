/* Undefines the macros of messages.def between expansions. Deliberately has no include guard. */
#undef HM_STRUCT
#undef HM_MESSAGE
