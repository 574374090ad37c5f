#!/bin/sh
# fewer_rights.sh COMMAND..: runs a command with Docker's default capabilities. Root can then read and write all files,
# but cannot mount, create namespaces or read the memory of other processes. A caller without additional capabilities is
# not affected.
rights=-all,+chown,+dac_override,+fowner,+fsetid,+kill,+setgid,+setuid,+setpcap,+net_bind_service,+net_raw,+sys_chroot
rights=$rights,+mknod,+audit_write,+setfcap
if setpriv --bounding-set="$rights" true 2>/dev/null; then exec setpriv --bounding-set="$rights" "$@"; fi
exec "$@"
