# Demo host: registers a web server with an HTTP health check.
name: web-1
key_file: /tmp/hivemind-demo/cluster.key
token_file: /tmp/hivemind-demo/host.token
data_dir: /tmp/hivemind-demo/web-1
socket: /tmp/hivemind-demo/web-1.sock
advertise: 127.77.0.31
join: [127.77.0.1, 127.77.0.2, 127.77.0.3]
roles: [host]
services:
  - name: web
    port: 8080
    vhosts: [shop.demo.test]
    check: {http: /health, interval: 500ms, timeout: 400ms, fall: 3, rise: 1}
