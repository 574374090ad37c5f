# The services of every machine. `hivemind help git` explains this directory.
services:
  # A single-page application, which nginx serves from a directory.
  - {name: app, port: 8081, files: /srv/app/current, spa: true}
  # An application that listens only on loopback.
  - {name: api, port: 8082, to: "127.0.0.1:3000", check: {http: /health}}
  # An appliance. Each machine checks it, so that its site depends on no single machine.
  - {name: films, port: 8096, address: 10.0.0.50, check: {tcp: true}}
