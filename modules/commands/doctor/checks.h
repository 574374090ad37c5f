/* The checks of the doctor module, and its tests of the connections to other nodes. */
#pragma once

#include "modules/lib/diagnosis/doctor.h"

/* Tests connections to the nodes in `join` and to the examined node's known peers. */
void hm_doctor_probe_neighbors(struct hm_doctor *doctor);
/* Determines the cluster keys of the neighbors that have accepted a test connection. */
void hm_doctor_probe_keys(struct hm_doctor *doctor);
/* Reports the results of hm_doctor_probe_keys. */
void hm_doctor_report_rotation(struct hm_doctor *doctor);
/* Notes the instances on other machines that only this host announces. */
void hm_doctor_note_appliances(struct hm_doctor *doctor);
/* Returns the name of a peer's machine or, if the name is unknown, its address. */
struct hm_name hm_neighbor_name(const struct hm_neighbor *neighbor);
/* Appends a peer's name and address to a comma-separated list. */
void hm_neighbor_append(const struct hm_neighbor *neighbor, struct hm_buf *out);

/* docs/reference/doctor.md describes each check. */
hm_doctor_run hm_check_links, hm_check_notices, hm_check_site_settings, hm_check_unadmitted;
hm_doctor_run hm_check_configuration, hm_check_key_file, hm_check_data_directory,
    hm_check_disk_space, hm_check_disk_writable, hm_check_address, hm_check_port, hm_check_running,
    hm_check_packages, hm_check_restart, hm_check_join_names, hm_check_cluster_key, hm_check_udp,
    hm_check_tcp, hm_check_mtu, hm_check_fenced, hm_check_voters, hm_check_split_brain,
    hm_check_joined, hm_check_pauses, hm_check_disk_latency, hm_check_enabled, hm_check_clock,
    hm_check_reload, hm_check_descriptors, hm_check_streams, hm_check_neighbor_table,
    hm_check_releases, hm_check_services, hm_check_backups;
