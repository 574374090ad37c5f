/* Check for nodes that came back with role control: a node says itself which roles it has. */
#include "core/cli/doctor/doctor.h"

#include "core/state/members.h"

#define PAGE_EVENTS 256u

/* Nodes that were members without role control, as the events say that are kept. */
struct others {
    struct hm_name *names;
    size_t count;
};

static void look_at_event(struct hm_doctor *doctor, struct others *others,
                          const struct hm_event *event)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message body;
    const struct hm_member *member = hm_message_decode_first(event->body, &arena, &body) == HM_OK
                                         ? hm_event_member(&body)
                                         : NULL;
    if (!member) {
        return;
    }
    struct hm_name *known =
        HM_FIND(others->names, others->count, name, hm_name_equal_nocase(name, &member->name));
    if (!hm_member_has_role(member, "control") && !known) {
        HM_APPEND(others->names, others->count) = member->name;
    } else if (hm_member_has_role(member, "control") && known) {
        *known = others->names[--others->count];
        hm_doctor_note(
            doctor,
            "%s has role control since %s, and was a member without it before. If nobody "
            "has changed its configuration, somebody has broken into that machine: "
            "`hivemind help intruders`",
            member->name.text, HM_TIME_TEXT(event->time_ms));
    }
}

void hm_check_gained_control(struct hm_doctor *doctor)
{
    struct others others = {0};
    struct hm_message reply;
    struct hm_message query = HM_MSG(events_query, .most = PAGE_EVENTS);
    bool more = doctor->has_control;
    while (more && hm_doctor_ask(doctor, &query, HM_MSG_events_reply, &reply)) {
        const struct hm_events_reply *page = &reply.events_reply;
        for (uint32_t i = 0; i < page->events_count; i++) {
            look_at_event(doctor, &others, &page->events[i]);
        }
        more = page->status == HM_OK && page->events_count > 0;
        query.events_query.from = page->next;
    }
    hm_free(others.names);
}
