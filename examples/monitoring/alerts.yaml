groups:
  - name: arctic
    rules:
      - alert: ArcticScrapeFails
        expr: up{job=~"arctic.*"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}: check that the host and arctic-agent are up. The page /targets shows the error."
      - alert: ArcticNotScraped
        expr: absent(up{job=~"arctic.*"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus has no job whose name begins with arctic, so a dead host would go unnoticed: check prometheus.yaml."
      - alert: ArcticEquivocation
        expr: increase(arctic_equivocations_total[1h]) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "An owner signed two different contents with the same version (seen by {{ $labels.instance }}): was a host cloned, or an old disk started?"
      - alert: ArcticLicenseExpires
        expr: min(arctic_license_days_left) < 30
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The license expires in {{ $value | humanize }} days: arctic license renew"
      - alert: ArcticStorageRefusesWrites
        expr: arctic_storage_ok == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} refuses writes, so nothing can be changed there: free some space."
      - alert: ArcticDataplaneAbsent
        expr: arctic_dataplane_connected == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The agent of {{ $labels.instance }} cannot reach its data plane: systemctl status arctic-dataplane"
      - alert: ArcticDuplicateIdentity
        expr: time() - arctic_identity_duplicate_seen_timestamp_seconds < 3600
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "Another running host uses the key of {{ $labels.instance }}: stop one of them. If it is not yours, the key was stolen."
      - alert: ArcticPeerUnreachable
        expr: min by (peer_id) (arctic_peer_state{state="unreachable"}) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "No peer can reach {{ $labels.peer_id }}: run arctic doctor for details."
      - alert: ArcticPathLosesPackets
        expr: rate(arctic_peer_segments_resent_total[10m]) / rate(arctic_peer_segments_sent_total[10m]) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the segments from {{ $labels.instance }} to {{ $labels.peer_id }} are lost: check the line."
      - alert: ArcticClockWrong
        expr: abs(arctic_peer_clock_skew_seconds) > 60
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The clocks of {{ $labels.instance }} and {{ $labels.peer_id }} differ by {{ $value | humanizeDuration }}: set them, and use NTP."
      - alert: ArcticPeersDisagree
        expr: arctic_peer_hashes_differ_seconds > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} and {{ $labels.peer_id }} have had different records for {{ $value | humanizeDuration }}: arctic cluster status"
      - alert: ArcticUplinkDown
        expr: sum by (instance, uplink) (arctic_uplink_state{state=~"down|missing"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The uplink {{ $labels.uplink }} of {{ $labels.instance }} does not work: arctic peers get says why."
      - alert: ArcticServiceNotActive
        expr: arctic_service_active == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The {{ $labels.role }} of {{ $labels.service_id }} at {{ $labels.instance }} does not work: arctic services get {{ $labels.service_id }}"
