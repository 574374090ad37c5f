#!/bin/sh
# drop_capabilities.sh COMMAND..: runs a command with Docker's default capabilities. Root can then read and write all files,
# but cannot mount, create namespaces or read the memory of other processes. A caller without additional capabilities is
# not affected.
capabilities=-all,+chown,+dac_override,+fowner,+fsetid,+kill,+setgid,+setuid,+setpcap,+net_bind_service,+net_raw,+sys_chroot
capabilities=$capabilities,+mknod,+audit_write,+setfcap
if setpriv --bounding-set="$capabilities" true 2>/dev/null; then exec setpriv --bounding-set="$capabilities" "$@"; fi
exec "$@"
