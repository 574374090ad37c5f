/* Compares the sites before and after a change: for each name, redirect, route prefix and `strip`
 * alias, the instances, the backend path and the clients ("What commands refuse" in
 * docs/reference/sites.md). The result is advice for the commands; the state machine ignores it.
 * No I/O. */
#pragma once

#include "core/service/availability.h"
#include "core/state/sites/site_preview.h"
#include "modules/sites/declared/site_paths.h"

/* A *page* is a backend path of an instance, and can have several names and paths. */
enum hm_site_effect_kind {
    /* These effects require --force: */
    HM_SITE_EFFECT_OUTAGE,      /* the path loses its last instance that takes clients */
    HM_SITE_EFFECT_SIDE_EFFECT, /* the path opens the page of `other`, and the file does not say so
                                 */
    HM_SITE_EFFECT_DELETED_ALLOWLIST, /* a site with an allowlist or a login is deleted */
    HM_SITE_EFFECT_INCOMPLETE,        /* the comparison has reached its limit of work */
    /* These effects are warnings: */
    HM_SITE_EFFECT_OPENED,      /* the path, or the page of `other`, gets more clients */
    HM_SITE_EFFECT_BYPASSED,    /* the path is newly restricted, but `other` opens its page */
    HM_SITE_EFFECT_NO_INSTANCE, /* any other path without a working instance */
    /* Every difference, including those above: */
    HM_SITE_EFFECT_CHANGED,
    HM_SITE_EFFECT_KINDS,
};

/* The most effects of one kind that a comparison lists. */
enum { HM_SITE_DIFFERENCES_MAX = 1024, HM_SITE_FINDINGS_MAX = 64 };

static inline bool hm_site_effect_requires_force(enum hm_site_effect_kind kind)
{
    return kind <= HM_SITE_EFFECT_INCOMPLETE;
}

/* Why no instance takes the clients of a path. */
enum hm_site_vacancy {
    HM_SITE_VACANCY_NO_INSTANCE, /* the service has none */
    HM_SITE_VACANCY_VHOSTS,      /* rule 1 */
    HM_SITE_VACANCY_UNDECLARED,  /* rule 2, or the rule tags of release 1.3 */
    HM_SITE_VACANCY_INTERNAL,    /* rule 6 */
    HM_SITE_VACANCY_STOPPED,     /* HM_READINESS_STOPPED */
    HM_SITE_VACANCY_UNLISTED,    /* likewise, and the split excludes an instance that runs */
    HM_SITE_VACANCY_STARTING,    /* HM_READINESS_STARTING */
    HM_SITE_VACANCY_DOUBTFUL,    /* HM_READINESS_DOUBTFUL */
};

/* A zeroed struct stands for no instance. */
struct hm_instance_tally {
    size_t count;
    enum hm_readiness readiness;
};

/* A path of a name, in one of the two states. */
struct hm_site_location {
    const struct hm_name_rules *rules; /* NULL: the name does not exist; all else is then zero */
    struct hm_site_path path;
    struct hm_instance_tally instances; /* none in hm_site_effect.other, and for a redirect */
    /* Only in hm_site_effect.other: a route sends the path to another backend than the page's. */
    bool is_diverted;
};

struct hm_site_effect {
    enum hm_site_effect_kind kind;
    struct hm_bytes name; /* empty for HM_SITE_EFFECT_INCOMPLETE */
    struct hm_bytes path;
    /* In an outage or a deletion, `after` belongs to the target if the name redirects. */
    struct hm_site_location before, after;
    struct hm_site_location other; /* in a deletion: a path whose restriction that target lacks */
    /* For HM_SITE_EFFECT_SIDE_EFFECT: a restricted site is renamed to this wider site. */
    bool is_in_refused_rename;
    /* For HM_SITE_EFFECT_OUTAGE and HM_SITE_EFFECT_NO_INSTANCE: */
    const struct hm_name *vacant_service; /* that of the path, or of its login */
    enum hm_site_vacancy vacancy;
    struct hm_bytes listed_name; /* for HM_SITE_VACANCY_VHOSTS: a name that an instance lists */
};

/* A zeroed struct is an empty result. The effects also point into the compared records and
 * instances. */
struct hm_site_effects {
    struct hm_site_effect *items; /* sorted by kind, name and path */
    size_t count;
    size_t totals[HM_SITE_EFFECT_KINDS]; /* including the effects beyond the limits */
    struct hm_arena arena;
};

typedef void hm_instance_visitor(void *context, const struct hm_service *instance);

/* All registered instances, whatever their health. They must outlive the effects. */
struct hm_instance_source {
    void (*visit)(const void *source, const struct hm_name *service, hm_instance_visitor *visitor,
                  void *context);
    const void *source;
};

/* Fills the empty `out`. The function reads the list of granted names, and otherwise only the
 * instances and sites of the services that the changed names use, up to a fixed limit of work. */
void hm_sites_compare(const struct hm_records *before, const struct hm_site_preview *after,
                      const struct hm_instance_source *instances, struct hm_site_effects *out);
void hm_site_effects_fini(struct hm_site_effects *effects);
