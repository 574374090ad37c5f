# A home server with single sign-on. This is not a node's configuration: run `hivemind site apply sites.yaml`.
# `hivemind help login` explains the login.
#
# Start oauth2-proxy with --reverse-proxy and --set-xauthrequest, and register each site's /oauth2/callback at your
# identity provider. Then announce the services without --vhost, as in `hivemind announce sso 4180`.
sites:
  - name: wiki.home.arpa
    service: wiki
    allow: any
    login: &sso {service: sso, path: /oauth2/auth, sign_in: /oauth2/start}
    response_headers: &headers {X-Content-Type-Options: nosniff, X-Frame-Options: SAMEORIGIN, X-Powered-By: ""}
    max_body_size: 20M
    routes:
      - &sign-in {prefix: /oauth2, service: sso, login: none}
      - {prefix: /admin, login: {service: sso, path: "/oauth2/auth?allowed_groups=admins", sign_in: /oauth2/start}}

  - name: automation.home.arpa
    service: automation
    allow: &home [private]
    login: *sso
    response_headers: *headers
    routes:
      - *sign-in
      - {prefix: /webhook, login: none}  # devices cannot sign in

  # The mobile apps of this application use its own accounts.
  - name: files.home.arpa
    service: files
    allow: *home
    response_headers: *headers
    max_body_size: 10G
    timeout: 10m
    routes:
      - {prefix: /.well-known/caldav, redirect: /remote.php/dav}
      - {prefix: /.well-known/carddav, redirect: /remote.php/dav}
