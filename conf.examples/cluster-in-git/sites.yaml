# The sites of the cluster. This is not a node's configuration: apply-cluster.sh applies it.
sites:
  - name: app.corp.internal
    service: app
    allow: any
    routes: [{prefix: /api, service: api}]
  - {name: films.corp.internal, service: films, allow: [private]}
  # A former name, which only redirects.
  - {name: portal.corp.internal, redirect: "https://app.corp.internal"}
