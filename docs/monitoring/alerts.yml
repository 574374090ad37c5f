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
          action: "`hivemind status` there says why in a sentence, `hivemind doctor` what to do"
      - alert: HivemindNoQuorum
        expr: max by (job) (hivemind_control_quorum) == 0 or absent(hivemind_control_quorum)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No control node hears a majority: nothing joins, changes or is removed"
          action: "Start the control nodes that are down; if a majority is lost for good, read docs/how-to/quorum-loss.md"
      - alert: HivemindVoterDown
        expr: hivemind_control_voter_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Control node {{ $labels.voter }} does not answer the leader"
          action: "Start it, or another control node: a few more losses and there is no quorum"
      - alert: HivemindNodeFailed  # Prometheus finds no dead machine under its targets: they are those that live
        expr: |
          max by (job) (increase(hivemind_events_total{kind="member_failed"}[1h]))
            > max by (job) (increase(hivemind_events_total{kind="member_joined"}[1h])) + 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A machine has failed within the last hour, and none has joined since"
          action: "`hivemind events` names it: start it, or let another one join. What it served may be on one machine less now"
      - alert: HivemindRemovalBrake
        expr: max by (job) (hivemind_removal_brake_hosts) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} hosts failed at once; what they served is still answered, as suspect"
          action: "Look for what they share: a switch, a rack, a hypervisor"
      - alert: HivemindServiceDown
        expr: max by (job, service) (hivemind_service_down) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No instance of service {{ $labels.service }} is healthy"
          action: "`hivemind services {{ $labels.service }}` says what is wrong with each of its instances, or that its last host failed"
      - alert: HivemindEndpointErrors
        expr: |
          sum by (service, endpoint) (rate(hivemind_nginx_errors_total[5m]))
            / sum by (service, endpoint) (rate(hivemind_nginx_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.endpoint }} of service {{ $labels.service }} fails {{ $value | humanizePercentage }} of its requests"
          action: "`hivemind drain {{ $labels.service }}` on that host takes it out while somebody looks"
      - alert: HivemindZoneExpires
        expr: hivemind_dns_secondary_expires_seconds < 3 * 86400 and hivemind_dns_secondary_failures > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reaches no primary of zone {{ $labels.zone }}, and answers it for another {{ $value | humanizeDuration }} only"
          action: "`hivemind dns zones` says why each primary gives no zone"
