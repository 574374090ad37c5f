/* Service blocks: the `server` blocks that `hivemind announce` writes for an instance that nginx
 * itself provides. The module recognizes such a block by its names, because release 2.1 must still
 * load the block, and would reject a new directive. */
#pragma once

/* A server with this name admits only its own machine and the nginx members. The block has
 * `satisfy any; deny all;`, which the module overrides for these peers. */
#define HM_NGINX_GUARDED_NAME "hivemind.files"

/* The response header in which a block of `--files` names the file that it sends in place of the
 * requested path. A value without a leading slash is a file in the requested directory. */
#define HM_NGINX_SUBSTITUTE_HEADER "Hivemind-Substitute"

/* The relay of `announce --to` has a second name: this prefix and the name of its service. Its only
 * `proxy_pass` names the target. */
#define HM_NGINX_RELAY_NAME_PREFIX "hivemind.relay."
