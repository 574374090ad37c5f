/* `hivemind password`: generates a password for the key `login.users` of a site file. */
#include "core/conf/quoting.h"
#include "core/sites/password.h"
#include "modules/sites/commands.h"

#include <sodium.h>
#include <string.h>

static void print_password(struct hm_cli *cli, const char *user, const struct hm_password *password)
{
    const struct hm_password_digest digest = hm_password_hash(hm_bytes_of_text(password->text));
    HM_LOCAL(hm_buf, key);
    hm_conf_put_value(HM_CONF_YAML, user, &key);
    hm_cli_print(cli, "Password, shown only once: %s", password->text);
    hm_cli_print(cli, "Line for the site file, which is not secret:  %s: %s", hm_buf_text(&key),
                 digest.text);
    hm_cli_json_object(cli, nullptr);
    hm_cli_json_text(cli, "user", user, strlen(user));
    hm_cli_json_text(cli, "password", password->text, HM_PASSWORD_BYTES);
    hm_cli_json_text(cli, "digest", digest.text, HM_PASSWORD_DIGEST_BYTES);
    hm_cli_json_close(cli);
}

static int run_password(struct hm_cli *cli)
{
    const char *user = hm_cli_arg(cli, 0);
    const char *message = hm_site_user_find_name_error(hm_bytes_of_text(user));
    if (message) {
        return hm_cli_usage_error(cli, "invalid USER: %s", message);
    }
    HM_ASSERT(sodium_init() >= 0);
    uint8_t random[HM_PASSWORD_RANDOM_BYTES];
    struct hm_password password;
    randombytes_buf(random, sizeof random);
    hm_password_spell(random, &password);
    print_password(cli, user, &password);
    sodium_memzero(random, sizeof random);
    sodium_memzero(&password, sizeof password);
    return 0;
}

const struct hm_cli_command hm_command_password = {
    .name = "password",
    .arguments = "USER",
    .help = "generate a site password",
    .doc = "Generate a random password for USER, and print it with its digest. Put the digest into "
           "`login: {users: {USER: DIGEST}}` in the site file, and run `hivemind site apply`. The "
           "command needs no node, and stores nothing.\vYou cannot choose a password or import a "
           "hash, because every member and every backup has the digests. See `hivemind help "
           "login`.",
    .example = "alice",
    .run = run_password,
};
