/* Service blocks: the `server` blocks that `hivemind announce` writes for an instance that nginx
 * itself provides. The module recognizes such a block by its names, because release 2.1 must still
 * load the block, and would reject a new directive. */
#pragma once

/* A server with this name admits only its own machine and the nginx members. The block has
 * `satisfy any; deny all;`, which the module overrides for these peers. */
#define HM_NGINX_GUARDED_NAME "hivemind.files"

/* The block of a PHP application has this name in place of HM_NGINX_GUARDED_NAME. The module then
 * also protects the directories that .htaccess denies. An older module cannot do that, and does not
 * know the name, so it leaves `deny all` in force. */
#define HM_NGINX_PHP_NAME "hivemind.php"
/* Such a block sets this variable to the name of its service when a missing path is about to run
 * /index.php. */
#define HM_NGINX_PHP_SERVICE_VARIABLE "hivemind_php_service"

/* The response header in which a block of `--files` names the file that it sends in place of the
 * requested path. A value without a leading slash is appended to the requested path. */
#define HM_NGINX_SUBSTITUTE_HEADER "Hivemind-Substitute"

/* A relay to a loopback port has a second name: this prefix and the name of its service. Its only
 * `proxy_pass` names the target. */
#define HM_NGINX_RELAY_NAME_PREFIX "hivemind.relay."
