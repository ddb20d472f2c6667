# Prometheus rules that page by Asterism's own alarms. These follow the harm to VMs, are quiet during declared
# maintenance, and obey `asterctl alarm silence`.
#
# Use this file instead of alerts.yml, whose rules watch single components. That file shows how to scrape.
groups:
  - name: asterism-alarms
    rules:
      - alert: AsterismAlarm
        # The range bridges a change of leader. The label `severity` is the alarm's.
        expr: max by (job, id, alarm, severity) (max_over_time(asterism_alarm[1m])) > 0
        annotations:
          summary: "{{ $labels.id }}"
          action: "`asterctl doctor` names the VMs and the remedy"
      - alert: AsterismNoLeader
        # Only a leader reports alarms. Without any controller, only `up` is left.
        expr: (sum by (job) (asterism_leader_active) or sum by (job) (up{job=~"asterism.*"}) * 0) < 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "No controller leads: changes and repairs are impossible; networks keep working"
          action: "OPERATIONS: `no quorum`, or no leader"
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
