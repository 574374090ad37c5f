# search_nginx_config NGINX PATTERN: succeeds if the configuration of the program NGINX, without its comments,
# matches the extended regular expression. For nginx_install.c.
"$1" -T | sed 's/#.*//' | grep -zEq "$2"
