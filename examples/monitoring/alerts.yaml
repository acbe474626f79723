groups:
  - name: arctic
    rules:
      - alert: ArcticScrapeFails
        expr: up{job=~"arctic.*"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus cannot scrape {{ or $labels.site $labels.instance }}: check that the host and arctic-agent are up. The page /targets shows the error."
      - alert: ArcticNotScraped
        expr: absent(up{job=~"arctic.*"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus has no job whose name begins with arctic, so a dead host would go unnoticed: check prometheus.yaml."
      - alert: ArcticSiteCutOff
        expr: max by (instance, site, code) (arctic_problems{code="site_cut_off"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ or $labels.site $labels.instance }} reaches no other site: check its uplink first."
      - alert: ArcticPeersDisagree
        expr: (arctic_peer_hashes_differ_seconds > 300) * on (instance, peer_id) group_left (name) arctic_peer_info
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.site $labels.instance }} and {{ $labels.name }} have had different records for {{ $value | humanizeDuration }}: arctic cluster status"
      - alert: ArcticPeerUnreachable
        expr: max by (code, subject_type, subject) (arctic_problems{code=~"peer_down|agent_down"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "No peer can reach the agent of {{ $labels.subject }}: arctic status"
      - alert: ArcticDataplaneAbsent
        expr: max by (code, subject_type, subject) (arctic_problems{code=~"no_dataplane|dataplane_down"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The agent of {{ $labels.subject }} cannot reach its data plane: systemctl status arctic-dataplane"
      - alert: ArcticStorageRefusesWrites
        expr: max by (code, subject_type, subject) (arctic_problems{code=~"storage_failed"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.subject }} is not writable, so nothing can be changed there: free some space."
      - alert: ArcticDuplicateIdentity
        expr: max by (code, subject_type, subject) (arctic_problems{code=~"peer_cloned"})
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "Another running host uses the key of {{ $labels.subject }}: stop one of them. If it is not yours, the key was stolen."
      - alert: ArcticServiceNotActive
        expr: max by (code, subject_type, subject) (arctic_problems{code=~"service_inactive|service_degraded"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The service {{ $labels.subject }} is not active: arctic status"
      - alert: ArcticEquivocation
        expr: max by (code, subject_type, subject) (arctic_problems{code=~"records_conflict"})
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.subject }} saw two different records that one owner signed with the same version: was a host cloned, or started from an old disk?"
      - alert: ArcticLicenseExpires
        expr: max by (code, subject_type, subject) (arctic_problems{code=~"license_expires|license_in_grace|license_read_only"})
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The license expires soon or has expired, so renew it. To see the date: arctic license status"
      - alert: ArcticPathLosesPackets
        expr: max by (code, subject_type, subject) (arctic_problems{code=~"line_lossy"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A path from {{ $labels.subject }} loses packets: arctic status"
      - alert: ArcticClockWrong
        expr: max by (code, subject_type, subject) (arctic_problems{code=~"clock_wrong|clock_fell_back"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.subject }} is wrong: set it, and use NTP."
      - alert: ArcticUplinkDown
        expr: max by (code, subject_type, subject) (arctic_problems{code=~"uplink_down"})
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "An uplink of {{ $labels.subject }} does not work: arctic status"
      - alert: ArcticFailing
        expr: max by (code, subject_type, subject) (arctic_problems{severity="failing",code!~"site_cut_off|peer_down|agent_down|no_dataplane|dataplane_down|storage_failed|peer_cloned|service_inactive|service_degraded|records_conflict|license_expires|license_in_grace|license_read_only|line_lossy|clock_wrong|clock_fell_back|uplink_down"})
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The {{ $labels.subject_type }}{{ with $labels.subject }} {{ . }}{{ end }} has the problem {{ $labels.code }}: arctic status"
      - alert: ArcticWarning
        expr: max by (code, subject_type, subject) (arctic_problems{severity="warning",code!~"site_cut_off|peer_down|agent_down|no_dataplane|dataplane_down|storage_failed|peer_cloned|service_inactive|service_degraded|records_conflict|license_expires|license_in_grace|license_read_only|line_lossy|clock_wrong|clock_fell_back|uplink_down"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.subject_type }}{{ with $labels.subject }} {{ . }}{{ end }} has the problem {{ $labels.code }}: arctic status"
