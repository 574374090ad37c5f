/* Names that the packages and the systemd units use for this machine's node. */
#pragma once

#define HM_SETUP_DIRECTORY "/etc/hivemind"
#define HM_SETUP_FILE      HM_SETUP_DIRECTORY "/hivemind.yaml"
#define HM_SETUP_USER      "hivemind"
