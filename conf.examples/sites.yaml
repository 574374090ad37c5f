# Two declared sites. This is not a node's configuration: on a control node, run `hivemind site apply sites.yaml`.
# The instances then need only their service name and port, as in `hivemind announce shop 8080`.
sites:
  - name: shop.corp.internal
    service: shop
    allow: any
    redirects: [www.shop.corp.internal]
    routes:
      - {prefix: /api, service: api, strip: true}
      - {prefix: /admin, service: admin, allow: [private]}

  - name: wiki.corp.internal
    service: wiki
    allow: [private, 203.0.113.7]
