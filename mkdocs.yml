# The manual as a website. `./build.sh docs` assembles the pages (docs/assemble_manual.py) and then runs MkDocs.
site_name: Hivemind
site_description: Self-hosted service discovery with DNS and nginx
docs_dir: !ENV [HIVEMIND_MANUAL, build/docs/help]
site_dir: build/site
strict: true
use_directory_urls: false

theme:
  name: material
  font: false # The site loads nothing from other servers.
  features: [navigation.tabs, navigation.top, search.highlight]
  palette:
    primary: blue grey

extra_css: [site.css]
hooks:
  - docs/site_navigation.py # adds the section "Modules"
  - docs/site_search.py # removes the section "Internals" from the search

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences # code blocks in list items
  - toc: {permalink: true, toc_depth: 3}

nav:
  - Home: index.md
  - Get started:
      - Quick start: get-started/quick-start.md
      - Concepts and glossary: get-started/concepts.md
      - Install: get-started/install.md
      - Three-node cluster: get-started/three-node-cluster.md
      - Home server: get-started/home-server.md
  - How-to guides:
      - Services:
          - Register services: how-to/register-services.md
          - Health checks: how-to/health-checks.md
          - Drain a machine: how-to/drain-and-maintenance.md
          - Pause a service: how-to/maintenance.md
          - Docker and Podman containers: how-to/containers.md
          - Lite client: how-to/lite-client.md
          - Autoscaling: how-to/autoscaling.md
          - Migrate from Consul: how-to/migrate-from-consul.md
      - Reverse proxy and HTTPS:
          - Set up nginx: how-to/nginx-module.md
          - Move from Caddy or Traefik: how-to/migrate-from-caddy-or-traefik.md
          - Load balancing: how-to/load-balancing.md
          - Canary and blue-green deployments: how-to/canary-and-blue-green.md
          - Live traffic: how-to/live-traffic.md
          - Sticky sessions: how-to/sticky-sessions.md
          - Routes, allowlists and redirects: how-to/declared-sites.md
          - HTTPS backends: how-to/https-backends.md
          - Static files: how-to/static-files.md
          - PHP: how-to/php.md
          - gRPC: how-to/grpc.md
          - Logins: how-to/login.md
          - Your own nginx directives: how-to/customize-nginx.md
          - TCP and UDP proxying: how-to/tcp-udp-proxying.md
          - HTTPS: how-to/https.md
          - A private CA: how-to/private-ca.md
          - Your own certificates: how-to/own-certificates.md
          - Certbot: how-to/certbot.md
          - DNS challenge: how-to/dns-challenge.md
          - Certbot with a DNS provider: how-to/certbot-dns-provider.md
          - nginx without the module: how-to/nginx-without-module.md
      - DNS:
          - Forward a zone: how-to/forward-a-zone.md
          - Static records: how-to/static-records.md
          - Import a zone: how-to/import-a-zone.md
          - SRV discovery: how-to/srv-discovery.md
          - Zone transfers: how-to/zone-transfers.md
          - Secondary zones: how-to/secondary-zones.md
          - Dynamic updates: how-to/dynamic-updates.md
          - TSIG keys: how-to/tsig-keys.md
          - DNSSEC: how-to/dnssec.md
          - DNSSEC key rollover: how-to/dnssec-key-rollover.md
      - High availability:
          - Virtual IP failover: how-to/virtual-ip-failover.md
          - Multiple data centers: how-to/multi-datacenter.md
          - Backup and restore: how-to/backup-and-restore.md
          - Quorum loss: how-to/quorum-loss.md
      - Deployment:
          - Add and remove nodes: how-to/add-and-remove-nodes.md
          - Set up a cluster by hand: how-to/manual-setup.md
          - Networking and ports: how-to/networking.md
          - Size a large cluster: how-to/size-a-large-cluster.md
          - WireGuard or Tailscale: how-to/wireguard.md
          - systemd: how-to/systemd.md
          - apt repository: how-to/apt-repository.md
          - Keep a cluster in Git: how-to/cluster-in-git.md
          - Ansible: how-to/ansible.md
          - Run in a container: how-to/run-in-a-container.md
          - nginx in a container: how-to/nginx-in-a-container.md
          - Add to an existing nginx: how-to/existing-nginx.md
          - Rolling upgrade: how-to/rolling-upgrade.md
          - Upgrade nginx: how-to/upgrade-nginx.md
          - Uninstall: how-to/uninstall.md
      - Monitoring and troubleshooting:
          - Monitoring: how-to/monitoring.md
          - Alerts without Prometheus: how-to/alerts.md
          - Web UI and HTTP API: how-to/web-ui-and-http-api.md
          - Troubleshooting: how-to/troubleshooting.md
  - Reference:
      - Command line: reference/cli.md
      - Configuration: reference/configuration.md
      - nginx directives: reference/nginx.md
      - Site file and site rules: reference/sites.md
      - Site settings: reference/site-settings.md
      - DNS: reference/dns.md
      - HTTP API: reference/http-api.md
      - Metrics: reference/metrics.md
      - Doctor checks: reference/doctor.md
      - Notices: reference/notices.md
      - Backups: reference/backups.md
      - Limits: reference/limits.md
      - Compatibility promise: reference/compatibility.md
      - Changelog: changelog.md
      - Known issues: reference/known-issues.md
  - Explanation:
      - Architecture: explanation/architecture.md
      - Consistency and quorum: explanation/consistency.md
      - Availability: explanation/availability.md
      - Failure detection: explanation/failure-detection.md
      - Failure scenarios: explanation/failure-scenarios.md
      - Virtual IPs: explanation/virtual-ips.md
      - Federation: explanation/federation.md
      - Performance: explanation/performance.md
      - Comparison with other tools: explanation/comparison.md
  - Develop:
      - Plugin tutorial: develop/plugin-tutorial.md
      - Plugins: develop/plugins.md
      - DNS backends: develop/dns-backends.md
      - DNS records from a role: develop/dns-records.md
      - Record scopes and the control side: develop/control-side.md
      - Custom events: develop/custom-events.md
      - Replicated logs: develop/replicated-logs.md
      - libhivemind: develop/libhivemind.md
  - Internals:
      - Code tour: internals/code-tour.md
      - Design notes: internals/design-notes.md
      - How declared sites work: internals/declared-sites.md
      - Site keys: internals/site-keys.md
      - How the module lives inside nginx: internals/nginx-processes.md
      - Failure handling and scores in nginx: internals/nginx-balancing.md
      - Where the log deviates from Raft: internals/raft.md
      - The federation's protocol: internals/federation.md
      - Compatibility checks: internals/compatibility-checks.md
      - Wire format: internals/wire-format.md
      - Protocol messages: internals/protocol.md
      - Message policy: internals/policy.md
  - Security:
      - Threat model: security/index.md
      - Authorization and revocation: security/node-keys.md
      - Limit the names of a machine: security/name-lists.md
      - Rotate the cluster key: security/rotate-cluster-key.md
      - Compromised control node: security/compromised-control-node.md
