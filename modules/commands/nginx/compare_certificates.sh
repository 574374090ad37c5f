# compare_certificates "HOST=ADDRESS .." "VHOST EXPIRY"..: connects to all nginx instances in parallel, for
# nginx_checks.c. Prints a line for each certificate with a different expiry date: the host, its address, the
# virtual host and the date.
#
# Root runs this with names from the node's user, so no name may be parsed as an option.
set -f
instances=$1
shift
for instance in $instances; do
    for vhost; do
        expiry=$(timeout 10 openssl s_client -connect "${instance#*=}" -servername "${vhost%% *}" </dev/null 2>/dev/null |
            openssl x509 -noout -enddate 2>/dev/null)
        [ "${expiry#*=}" = "${vhost#* }" ] || echo "${instance%%=*} ${instance#*=} ${vhost%% *} ${expiry#*=}"
        [ "$expiry" ] || break
    done &
done
wait
