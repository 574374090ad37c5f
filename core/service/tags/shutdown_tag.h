/* A host has this tag while its machine shuts down, because the drain of a shutdown must silence no
 * alert (core/state/outages/standby_records.h). */
#pragma once

#define HM_SHUTDOWN_TAG "hivemind-shutdown"
