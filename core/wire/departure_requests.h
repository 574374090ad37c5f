/* The request for the records of departed machines (core/state/membership/departures.h). */
#pragma once

/* A request to the role `control`. The reply is a message departure_listing.
 *
 * If the body is a name, the reply has the departures and the member with that name, and the
 * departures of that machine's nginx node.
 *
 * If the body is empty, the reply has the missing machines, and the members that were admitted
 * after one of those machines had failed. Plain hosts are omitted after HM_DEPARTURE_REPORTED_MS.
 * In a large reply, some departures lack their config, and some members are omitted. */
#define HM_DEPARTURES_REQUEST 70u
