# Alert rules for Prometheus. Scrape every controller's [metrics] listener under the job name `asterism`:
#
#   scrape_configs:
#     - job_name: asterism
#       scrape_interval: 15s   # With the default of a minute, a change of leader can end an alert and page again.
#       static_configs: [{ targets: ["10.0.0.1:9464", "10.0.0.2:9464", "10.0.0.3:9464"] }]
#   rule_files: [alerts.yml]
#
# Give each further cluster its own job, whose name starts with `asterism`.
# Each `action` names a section of docs/troubleshooting/OPERATIONS.md, a command, or the remedy.
groups:
  - name: asterism-cluster
    rules:
      - alert: AsterismReplicaDown
        expr: up{job=~"asterism.*"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Controller {{ $labels.instance }} does not answer"
          action: "Run `asterctl controller status` and restart the controller; a cluster of three tolerates no second failure"
      - alert: AsterismNoLeader
        # Without any controller, only `up` is left.
        expr: (sum by (job) (asterism_leader_active) or sum by (job) (up{job=~"asterism.*"}) * 0) < 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "No controller leads: changes and repairs are impossible; networks keep working"
          action: "OPERATIONS: `no quorum`, or no leader"
      - alert: AsterismQuorumCritical
        expr: >-
          count by (job) (asterism_raft_leader > 0 unless on (job, instance) asterism_raft_role{role="learner"} == 1
          unless on (job, instance) asterism_disk_hangs == 1)
          <= floor(max by (job) (asterism_raft_voters > 2) / 2) + 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The quorum is lost if one more controller fails"
          action: "`asterctl check quorum-critical`"
      - alert: AsterismLeaderChanges
        expr: sum by (job) (increase(asterism_leaderships_total[15m])) > 3
        labels: { severity: warning }
        annotations:
          summary: "Leadership changed more than three times in 15 minutes"
          action: "Check the disk sync times and the network between controllers"
      - alert: AsterismReplicaBehind
        expr: max by (job, node) (asterism_raft_member_lag_entries) > 1000
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Controller {{ $labels.node }} is more than 1000 entries behind"
          action: "Run `asterctl controller status`; check the node's disk and network"
      - alert: AsterismReplicasDiverged
        expr: max by (job) (asterism_replicas_diverged) > 0
        labels: { severity: critical }
        annotations:
          summary: "The state of a controller differs from the majority's"
          action: "`asterctl check digest`; OPERATIONS: A controller's state differs"
      - alert: AsterismChangesLost
        expr: max by (job) (asterism_lost_changes_hosts) > 0
        labels: { severity: critical }
        annotations:
          summary: "The cluster lost acknowledged changes that {{ $value }} hosts still have; changes are blocked until an operator decides"
          action: "`asterctl doctor`; OPERATIONS: Acknowledged changes were lost"
      - alert: AsterismSlowDisk
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(asterism_raft_sync_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "One in a hundred syncs of {{ $labels.instance }} takes longer than 100 ms"
          action: "Give data_dir a disk of its own, or a faster one"
      - alert: AsterismDiskHangs
        expr: asterism_disk_hangs == 1
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} hangs, so that controller does not count for the quorum"
          action: "OPERATIONS: A controller's disk hangs"
      - alert: AsterismCannotStore
        # Disks hang, and the other voters are no majority. A leader may still be active.
        expr: >-
          sum by (job) (asterism_raft_role{role="learner"} == bool 0 unless on (job, instance) asterism_disk_hangs == 1
          or on (job, instance) asterism_disk_hangs * 0) <= floor(max by (job) (asterism_raft_voters) / 2)
          and on (job) max by (job) (asterism_disk_hangs) == 1
        labels: { severity: critical }
        annotations:
          summary: "No change can be stored, because disks of controllers hang; networks keep working"
          action: "OPERATIONS: A controller's disk hangs"
      - alert: AsterismDiskLow
        expr: asterism_disk_free_bytes < asterism_disk_free_min_bytes
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B left; a full disk stops the controller"
          action: "`asterctl check disk`"
      - alert: AsterismBackupOverdue
        expr: asterism_backup_overdue > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not written its scheduled backup"
          action: "`asterctl check backups`"
      - alert: AsterismCertificateEnds
        expr: asterism_certificate_end_timestamp_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.key }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          action: "`asterctl check certs`"
      - alert: AsterismMemory
        expr: process_resident_memory_bytes{job=~"asterism.*"} > 1e9
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanize1024 }}B of memory"
          action: "Run `asterctl support-bundle FILE` and attach the file to a bug report"
  - name: asterism-hosts
    rules:
      - alert: AsterismHostUnreachable
        expr: asterism_host_session_up == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The OVSDB of {{ $labels.host }} does not answer"
          action: "OPERATIONS: A host does not answer; `asterctl explain {{ $labels.host }}`"
      - alert: AsterismHostBlocked
        expr: asterism_host_blocked == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.host }} is held by another cluster or a newer leader"
          action: "OPERATIONS: A host is `blocked`"
      - alert: AsterismHostDiffers
        expr: asterism_host_pending_rows > 0 and on (job, host) asterism_host_session_up == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.host }} has had {{ $value }} rows that differ from its target for five minutes"
          action: "`asterctl explain {{ $labels.host }}`"
      - alert: AsterismFenced
        expr: sum by (job, host) (increase(asterism_host_transactions_total{outcome="fenced"}[10m])) > 0
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.host }} refused a write of a deposed leader"
          action: "None: the fence worked. If this happens often, find out why leaders are paused"
      - alert: AsterismTunnelsDown
        expr: asterism_host_tunnels - asterism_host_tunnels_up > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.host }} has {{ $value }} tunnels whose BFD is down"
          action: "`asterctl verify`"
      - alert: AsterismNetworksDetached
        expr: asterism_host_networks_detached > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} networks do not reach their shared tunnels on {{ $labels.host }}"
          action: "`asterctl verify` names them; OPERATIONS: Networks with shared tunnels"
      - alert: AsterismNetworksExposed
        expr: asterism_host_exposing_ports > 0
        labels: { severity: critical }
        annotations:
          summary: "A foreign port on {{ $labels.host }} can reach all networks in shared tunnels"
          action: "`asterctl verify` names them; OPERATIONS: Networks with shared tunnels"
      - alert: AsterismPoolUnreachable
        expr: asterism_pool_session_up == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The XAPI of pool {{ $labels.pool }} does not answer; its networks keep working"
          action: "OPERATIONS: An XCP-ng pool does not answer, or is refused"
      - alert: AsterismTunnelOrphaned
        expr: asterism_pool_orphaned_tunnels > 0
        labels: { severity: critical }
        annotations:
          summary: "Restart no host or toolstack of pool {{ $labels.pool }}: a tunnel has lost its transport"
          action: "XCP-NG: An orphaned tunnel"
  - name: asterism-networks
    rules:
      - alert: AsterismNoCenter
        expr: asterism_findings{kind="no_able_host"} > 0
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: "A pool of a network has no host that could be its center: its VMs are cut off"
          action: "`asterctl plan`, `asterctl verify`"
      - alert: AsterismNoStandby
        expr: asterism_findings{kind="no_standby"} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A pool of a dual network has no standby: a failure of its center interrupts traffic for seconds"
          action: "`asterctl plan`"
      - alert: AsterismNoDirectPath
        expr: >-
          asterism_network_pairs_disconnected > 0
          unless on (job, network) asterism_network_shares_tunnels
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Mesh {{ $labels.network }} has {{ $value }} pairs of hosts whose VMs can't reach each other"
          # Networks that share tunnels have one alert, under the name of the oldest.
          networks: &networks >-
            {{ $labels.network }}
            {{- range printf "asterism_network_shares_tunnels{job=%q,oldest=%q}" $labels.job $labels.network
            | query | sortByLabel "network" }}, {{ .Labels.network }}{{ end }}
          action: "`asterctl verify {{ $labels.network }}`"
      - alert: AsterismGatewayDown
        expr: sum by (job, network) (asterism_network_gateway_hosts{state=~"active|unknown"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Network {{ $labels.network }} does not reach its VLAN"
          action: "`asterctl verify {{ $labels.network }}`"
      - alert: AsterismGatewayHostDown
        expr: asterism_network_gateway_hosts{state="down"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The root or the standby of network {{ $labels.network }} lacks its VLAN"
          action: "`asterctl verify {{ $labels.network }}`"
      - alert: AsterismConversionStuck
        expr: >-
          asterism_network_converting == 1
          unless on (job, network) asterism_network_shares_tunnels
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Network {{ $labels.network }} has been changing its shape for ten minutes"
          networks: *networks
          action: "`asterctl network show {{ $labels.network }}`"
      - alert: AsterismNetworkDegraded
        expr: >-
          asterism_network_links - asterism_network_links_up > 0 unless asterism_network_pairs_disconnected > 0
          unless on (job, network) asterism_network_shares_tunnels
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Network {{ $labels.network }} has {{ $value }} links that are not up at both ends"
          networks: *networks
          action: "`asterctl verify {{ $labels.network }}`"
      - alert: AsterismFirewallOutdated
        expr: asterism_firewall_hosts_outdated > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} hosts have not confirmed the current firewall rules of network {{ $labels.network }}"
          action: "`asterctl firewall show {{ $labels.network }}`"
      - alert: AsterismFirewallTampered
        expr: increase(asterism_firewall_edits_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Other software has changed the flows of a firewall"
          action: "`asterctl events`"
      - alert: AsterismFirewallConnections
        expr: asterism_firewall_ports_flooding > 0
        labels: { severity: warning }
        annotations:
          summary: "A sender in network {{ $labels.network }} is filling the connection table of a host"
          action: "`asterctl verify {{ $labels.network }}`"
      - alert: AsterismChangesStuck
        expr: increase(asterism_receipts_overdue_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "A change was not verified within ten minutes"
          action: "`asterctl verify`, `asterctl plan`"
