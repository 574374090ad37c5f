# Alerts for a Hivemind cluster: docs/how-to/monitoring.md. For `rule_files` of Prometheus.
groups:
  - name: hivemind
    rules:
      - alert: HivemindNodeUnhealthy
        expr: hivemind_healthy == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not healthy"
          action: "On that node, run `hivemind status` for the cause and `hivemind doctor` for a fix"
      - alert: HivemindNoQuorum
        expr: max by (job) (hivemind_control_quorum) == 0 or absent(hivemind_control_quorum)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The control plane has no quorum, so no changes can be committed"
          action: "Start the control nodes that are down; if a majority is permanently lost, see docs/how-to/quorum-loss.md"
      - alert: HivemindVoterDown
        expr: hivemind_control_voter_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Control node {{ $labels.voter }} is unreachable from the leader"
          action: "Start or replace the control node; further failures may cause a loss of quorum"
      - alert: HivemindNodeFailed  # A failed node is removed from the Prometheus targets, so `up` cannot detect it
        expr: |
          max by (job) (sum by (job, instance) (increase(hivemind_events_total{kind=~"member_failed|member_stopped"}[1h])))
            > max by (job) (increase(hivemind_events_total{kind="member_joined"}[1h])) + 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A node failed or was shut down within the last hour, and no node has joined since"
          action: "Run `hivemind events` to find the node, then start or replace it. Its services may have less redundancy"
      - alert: HivemindRemovalBrake
        expr: max by (job) (hivemind_removal_brake_hosts) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} hosts failed at the same time; the removal brake keeps their instances in service"
          action: "Check for a common cause, such as a switch, rack or hypervisor"
      - alert: HivemindSiteUnavailable
        expr: max by (job, service, site) (hivemind_site_unavailable) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Site {{ $labels.site }} is unavailable"
          action: "`hivemind doctor` reports the cause, and `hivemind services {{ $labels.service }}` lists the instances"
      - alert: HivemindPauseOverdue
        expr: max by (job, service) (hivemind_pause_end_seconds) < time()
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Service {{ $labels.service }} is still paused after the planned end"
          action: "Run `hivemind resume {{ $labels.service }}`, or repeat `hivemind pause` to extend the pause"
      - alert: HivemindServiceDown
        expr: max by (job, service) (hivemind_service_down) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No instance of service {{ $labels.service }} is healthy"
          action: "`hivemind services {{ $labels.service }}` shows the state of each instance, or reports that the last host failed"
      - alert: HivemindEndpointErrors
        expr: |
          sum by (service, endpoint) (rate(hivemind_nginx_errors_total[5m]))
            / sum by (service, endpoint) (rate(hivemind_nginx_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.endpoint }} of service {{ $labels.service }} fails {{ $value | humanizePercentage }} of its requests"
          action: "`hivemind drain {{ $labels.service }}` on that host stops traffic to the instance while you investigate"
      - alert: HivemindZoneExpires
        expr: hivemind_dns_secondary_expires_seconds < 3 * 86400 and hivemind_dns_secondary_failures > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach a primary of zone {{ $labels.zone }}; the zone expires in {{ $value | humanizeDuration }}"
          action: "`hivemind dns zones` shows why the transfer from each primary fails"
