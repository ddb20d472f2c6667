# Cases for `promtool test rules`. Jobs `asterism` and `asterism-b` are two clusters.
rule_files: [../../cluster-config/monitoring/alerts.yml]
tests:
  - name: all replicas are down
    interval: 1m
    input_series:
      - { series: 'up{job="asterism",instance="1"}', values: 0x5 }
    promql_expr_test:
      - &critical
        expr: count by (alertname, job) (ALERTS{alertstate="firing",severity="critical"})
        eval_time: 4m
        exp_samples: [{ labels: '{alertname="AsterismNoLeader",job="asterism"}', value: 1 }]
  - name: one of two clusters has no leader
    interval: 1m
    input_series:
      - { series: 'asterism_leader_active{job="asterism"}', values: 0x5 }
      - { series: 'asterism_leader_active{job="asterism-b"}', values: 1x5 }
      - { series: 'up{job="asterism-b"}', values: 1x5 }
    promql_expr_test: [*critical]
  - name: a learner does not replace a voter until it votes
    interval: 1m
    input_series:
      - { series: 'asterism_raft_voters{job="asterism",instance="1"}', values: 3x9 }
      - { series: 'asterism_raft_leader{job="asterism",instance="1"}', values: 1x9 }
      - { series: 'asterism_raft_leader{job="asterism",instance="2"}', values: 1x9 }
      - { series: 'asterism_raft_leader{job="asterism",instance="4"}', values: 1x9 }
      - { series: 'asterism_raft_role{job="asterism",instance="4",role="learner"}', values: 1x4 0x4 }
    promql_expr_test:
      - expr: &firing count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{ labels: '{alertname="AsterismQuorumCritical"}', value: 1 }]
      - { expr: *firing, eval_time: 8m, exp_samples: [] }
  - name: the first fenced write, and an orphaned tunnel
    interval: 1m
    input_series:
      - { series: 'asterism_host_transactions_total{job="asterism",host="p/a",outcome="fenced"}', values: 0 0 1 1 }
      - { series: 'asterism_pool_orphaned_tunnels{job="asterism",pool="p"}', values: 0 0 1 1 }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="AsterismFenced"}', value: 1 }
          - { labels: '{alertname="AsterismTunnelOrphaned"}', value: 1 }
