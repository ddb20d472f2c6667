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
  - name: one disk of three hangs, and then a second
    interval: 1m
    input_series:
      - { series: 'asterism_raft_voters{job="asterism",instance="1"}', values: 3x5 }
      - { series: 'asterism_raft_role{job="asterism",instance="1",role="learner"}', values: 0x5 }
      - { series: 'asterism_raft_role{job="asterism",instance="2",role="learner"}', values: 0x5 }
      - { series: 'asterism_raft_role{job="asterism",instance="3",role="learner"}', values: 0x5 }
      - { series: 'asterism_disk_hangs{job="asterism",instance="1"}', values: 1x5 }
      - { series: 'asterism_disk_hangs{job="asterism",instance="2"}', values: 0x2 1x2 }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [{ labels: '{alertname="AsterismDiskHangs"}', value: 1 }] }
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="AsterismDiskHangs"}', value: 2 }
          - { labels: '{alertname="AsterismCannotStore"}', value: 1 }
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
  - name: networks that share tunnels have one alert, which names them
    interval: 1m
    input_series:
      - { series: 'asterism_network_links{job="asterism",network="blue"}', values: 3x5 }
      - { series: 'asterism_network_links_up{job="asterism",network="blue"}', values: 2x5 }
      - { series: 'asterism_network_links{job="asterism",network="green"}', values: 3x5 }
      - { series: 'asterism_network_links_up{job="asterism",network="green"}', values: 2x5 }
      - { series: 'asterism_network_links{job="asterism",network="red"}', values: 3x5 }
      - { series: 'asterism_network_links_up{job="asterism",network="red"}', values: 2x5 }
      - { series: 'asterism_network_shares_tunnels{job="asterism",network="green",oldest="blue"}', values: 1x5 }
      - { series: 'asterism_network_shares_tunnels{job="asterism",network="red",oldest="blue"}', values: 1x5 }
    alert_rule_test:
      - alertname: AsterismNetworkDegraded
        eval_time: 4m
        exp_alerts:
          - exp_labels: { job: asterism, network: blue, severity: warning }
            exp_annotations:
              summary: Network blue has 1 links that are not up at both ends
              networks: blue, green, red
              action: "`asterctl verify blue`"
  - name: a foreign port alerts at once, and detached networks get time
    interval: 1m
    input_series:
      - { series: 'asterism_host_exposing_ports{job="asterism",host="p/a"}', values: 1 1 0 0 }
      - { series: 'asterism_host_networks_detached{job="asterism",host="p/a"}', values: 100x3 }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [{ labels: '{alertname="AsterismNetworksExposed"}', value: 1 }] }
      - { expr: *firing, eval_time: 3m, exp_samples: [{ labels: '{alertname="AsterismNetworksDetached"}', value: 1 }] }
