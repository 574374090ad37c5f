# What docs/monitoring/alerts.yml says of clusters that have a fault: `promtool test rules`.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: every fault is told by its own alert
    interval: 1m
    input_series:
      - {series: 'hivemind_healthy{job="hivemind", instance="c1"}', values: "1x10"}
      - {series: 'hivemind_healthy{job="hivemind", instance="c2"}', values: "0x10"}
      - {series: 'hivemind_control_quorum{job="hivemind", instance="c1"}', values: "0x10"}
      - {series: 'hivemind_control_quorum{job="hivemind", instance="c2"}', values: "0x10"}
      - {series: 'hivemind_control_voter_up{job="hivemind", instance="c1", voter="c1"}', values: "1x10"}
      - {series: 'hivemind_control_voter_up{job="hivemind", instance="c1", voter="c3"}', values: "0x10"}
      - {series: 'hivemind_events_total{job="hivemind", instance="c1", kind="member_failed"}', values: "0 0 1x10"}
      - {series: 'hivemind_events_total{job="hivemind", instance="c1", kind="member_joined"}', values: "3x12"}
      - {series: 'hivemind_events_total{job="back", instance="c1", kind="member_failed"}', values: "0 0 1x10"}
      - {series: 'hivemind_events_total{job="back", instance="c1", kind="member_joined"}', values: "3 3 3 4x10"}
      - {series: 'hivemind_removal_brake_hosts{job="hivemind", instance="c1"}', values: "7x10"}
      - {series: 'hivemind_removal_brake_hosts{job="hivemind", instance="c2"}', values: "7x10"}
      - {series: 'hivemind_site_unavailable{job="hivemind", instance="c1", service="shop", site="shop.example"}', values: "1x10"}
      - {series: 'hivemind_pause_end_seconds{job="hivemind", instance="c1", service="wiki"}', values: "300x10"}
      - {series: 'hivemind_pause_end_seconds{job="hivemind", instance="c1", service="blog"}', values: "3600x10"}
      - {series: 'hivemind_service_down{job="hivemind", instance="c1", service="web"}', values: "1x10"}
      - {series: 'hivemind_service_down{job="hivemind", instance="c2", service="web"}', values: "1x10"}
      - {series: 'hivemind_dns_secondary_expires_seconds{instance="c1", zone="example.org"}', values: "180000-60x20"}
      - {series: 'hivemind_dns_secondary_failures{instance="c1", zone="example.org"}', values: "1+1x20"}
      - {series: 'hivemind_dns_secondary_expires_seconds{instance="c1", zone="short.example"}', values: "3600x20"}
      - {series: 'hivemind_dns_secondary_failures{instance="c1", zone="short.example"}', values: "0x20"}
      - {series: 'hivemind_nginx_requests_total{service="web", endpoint="10.0.0.1:80"}', values: "0+100x10"}
      - {series: 'hivemind_nginx_errors_total{service="web", endpoint="10.0.0.1:80"}', values: "0+10x10"}
      - {series: 'hivemind_nginx_requests_total{service="web", endpoint="10.0.0.2:80"}', values: "0+100x10"}
      - {series: 'hivemind_nginx_errors_total{service="web", endpoint="10.0.0.2:80"}', values: "0+1x10"}
    alert_rule_test:
      - alertname: HivemindNodeUnhealthy
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: hivemind, instance: c2}
            exp_annotations:
              summary: "c2 is not healthy"
              action: "On that node, run `hivemind status` for the cause and `hivemind doctor` for a fix"
      - alertname: HivemindNoQuorum
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: hivemind}
            exp_annotations:
              summary: "The control plane has no quorum, so no changes can be committed"
              action: "Start the control nodes that are down; if a majority is permanently lost, see docs/how-to/quorum-loss.md"
      - alertname: HivemindVoterDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: hivemind, instance: c1, voter: c3}
            exp_annotations:
              summary: "Control node c3 is unreachable from the leader"
              action: "Start or replace the control node; further failures may cause a loss of quorum"
      - alertname: HivemindNodeFailed
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: hivemind}
            exp_annotations:
              summary: "A node failed or was shut down within the last hour, and no node has joined since"
              action: "Run `hivemind events` to find the node, then start or replace it. Its services may have less redundancy"
      - alertname: HivemindRemovalBrake
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: hivemind}
            exp_annotations:
              summary: "7 hosts failed at the same time; the removal brake keeps their instances in service"
              action: "Check for a common cause, such as a switch, rack or hypervisor"
      - alertname: HivemindSiteUnavailable
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: hivemind, service: shop, site: shop.example}
            exp_annotations:
              summary: "Site shop.example is unavailable"
              action: "`hivemind doctor` reports the cause, and `hivemind services shop` lists the instances"
      - alertname: HivemindPauseOverdue
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: hivemind, service: wiki}
            exp_annotations:
              summary: "Service wiki is still paused after the planned end"
              action: "Run `hivemind resume wiki`, or repeat `hivemind pause` to extend the pause"
      - alertname: HivemindServiceDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: hivemind, service: web}
            exp_annotations:
              summary: "No instance of service web is healthy"
              action: "`hivemind services web` shows the state of each instance, or reports that the last host failed"
      - alertname: HivemindEndpointErrors
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, service: web, endpoint: "10.0.0.1:80"}
            exp_annotations:
              summary: "10.0.0.1:80 of service web fails 10% of its requests"
              action: "`hivemind drain web` on that host stops traffic to the instance while you investigate"
      - alertname: HivemindZoneExpires
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, instance: c1, zone: example.org}
            exp_annotations:
              summary: "c1 cannot reach a primary of zone example.org; the zone expires in 2d 1h 40m 0s"
              action: "`hivemind dns zones` shows why the transfer from each primary fails"

  - name: a cluster that is well, and loses one of its three control nodes for a minute
    interval: 1m
    input_series:
      - {series: 'hivemind_healthy{job="hivemind", instance="c1"}', values: "1x10"}
      - {series: 'hivemind_control_quorum{job="hivemind", instance="c1"}', values: "1x10"}
      - {series: 'hivemind_control_quorum{job="hivemind", instance="c2"}', values: "1 0 0x8"}
      - {series: 'hivemind_control_voter_up{job="hivemind", instance="c1", voter="c2"}', values: "1 0 1x8"}
      - {series: 'hivemind_removal_brake_hosts{job="hivemind", instance="c1"}', values: "0x10"}
    alert_rule_test:
      - {alertname: HivemindNodeUnhealthy, eval_time: 10m}
      - {alertname: HivemindNoQuorum, eval_time: 10m}
      - {alertname: HivemindVoterDown, eval_time: 10m}
      - {alertname: HivemindRemovalBrake, eval_time: 10m}
