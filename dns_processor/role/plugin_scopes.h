/* The record scopes of plugins. The role declares these scopes in every build (control_side.c), so
 * that all control nodes apply the same rules. */
#pragma once

#define HM_DNS_SCOPE_KEYS    "dns.secrets"      /* encrypted keys, of the plugin `keystore` */
#define HM_DNS_SCOPE_UPDATES "dns.zone_updates" /* replay protection, of the plugin `update` */
