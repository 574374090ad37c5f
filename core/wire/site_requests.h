/* The requests to the role `control` about declared sites. The values of
 * the enums appear in messages, so they never change. core/sites/site_messages.h encodes a
 * sites_command and a sites_page. */
#pragma once

enum hm_site_request {
    /* The numbers 64, 65 and 71 were requests of earlier releases, and must not be reused. */

    /* The body is "SERVICE NAME..", with at most twice HM_VHOSTS_MAX names. Fails with HM_NOT_FOUND
     * unless all names are declared for the service. */
    HM_SITE_REQUEST_CHECK_NAMES = 67,
    /* The body is a sites_command. Returns a message sites_report, also if the change is
     * refused or is not committed in time. The request itself fails if it is malformed or not
     * authorized, if the node does not have the cluster's state, or if a DNS server or nginx runs
     * release 1.3.
     *
     * A command without changes is also committed. Afterward, the listing of the same control node
     * reflects all earlier changes. */
    HM_SITE_REQUEST_CHANGE = 72,
    /* The body is a sites_command, and the request fails like HM_SITE_REQUEST_CHANGE.
     * Changes nothing, and returns a JSON object with the arrays `effects` and `warnings` of POST
     * /sites. For a refused change, the object instead has `status`, `reason`, and `change`, which
     * is a position in the request or -1. */
    HM_SITE_REQUEST_REVIEW,

    /* Since release 3.0, for the rules that nginx keeps after a restore
     * (core/state/sites/kept_rules.h): */

    /* No body. Returns nothing unless the marker of a restore exists, and otherwise one sites_page
     * with the kept sites. A name that nginx does not declare has HM_SITE_SOURCE_UNKNOWN. */
    HM_SITE_REQUEST_LIST_KEPT = 88,
    /* Like HM_SITE_REQUEST_CHANGE and HM_SITE_REQUEST_REVIEW, but nginx also follows the cluster
     * for some names. The sites_command follows a sized text with one such name on each line. */
    HM_SITE_REQUEST_DECIDE,
    HM_SITE_REQUEST_REVIEW_DECISION,
    /* No body. Returns a JSON object with the text `nodes`, the flag `partial`, and the array
     * `names`. An entry has a `site` with the flags `kept` and `restored`, which are true if that
     * side declares the name, or a `split` or `pause` with the values of its record under those
     * keys. Since release 3.1, and only while a marker exists, the array `due` names the members
     * that have yet to report on that marker, and the array `reported` the nodes that have. */
    HM_SITE_REQUEST_LIST_UNDECIDED,

    /* Since release 3.0. The body is empty, or a text after which the names of the page sort.
     * Returns a sites_page. */
    HM_SITE_REQUEST_LIST = 465,
};

/* The values of `severity` in an effect. */
#define HM_SITE_SEVERITY_INFO    "info"
#define HM_SITE_SEVERITY_WARNING "warning"
#define HM_SITE_SEVERITY_FORCE   "requires_force"

/* The limits of a sites_command: its encoded size, and its timeout. */
enum { HM_SITES_COMMAND_BYTES_MAX = 1000000, HM_SITES_WAIT_MS_MAX = 45000 };

/* site_change.action. HM_SITE_RELEASE applies to an undeclared name that no instance
 * announces, and ends its grant and its reservation. */
enum hm_site_action { HM_SITE_DECLARE, HM_SITE_DELETE, HM_SITE_RELEASE };

/* listed_site.source */
enum hm_site_source {
    HM_SITE_SOURCE_DECLARED,
    HM_SITE_SOURCE_ANNOUNCED,
    HM_SITE_SOURCE_LOST,     /* still granted, but its last host has failed or stopped */
    HM_SITE_SOURCE_RESERVED, /* withdrawn, and reserved for its service */
    HM_SITE_SOURCE_UNKNOWN,
};

/* site_refusal.code */
enum hm_site_refusal_code {
    HM_SITE_REFUSAL_NONE,
    HM_SITE_REFUSAL_FEATURE,       /* a member runs an older release */
    HM_SITE_REFUSAL_INVALID,       /* see hm_site_declaration_is_valid */
    HM_SITE_REFUSAL_CHANGED,       /* the precondition has failed, so list the sites again */
    HM_SITE_REFUSAL_DUPLICATE,     /* two declarations would have the name */
    HM_SITE_REFUSAL_NOT_ALLOWED,   /* the name is outside vhosts_allow */
    HM_SITE_REFUSAL_TAKEN,         /* the name belongs to another service; see `take_over` */
    HM_SITE_REFUSAL_NOT_FOUND = 8, /* there is nothing to delete, or the name is only a redirect */
    HM_SITE_REFUSAL_IN_USE,        /* the name to release is declared or announced */
    HM_SITE_REFUSAL_LIMIT,
};
