# promtool test rules beamlink-rules.test.yaml
rule_files: [beamlink-rules.yaml]
evaluation_interval: 1m
tests:
  - name: silent is who sends heartbeats and hears none, not who does without gossip
    interval: 1m
    input_series:
      - {series: 'gossip_heartbeats_total{instance="deaf",result="heartbeat"}', values: '7x30'}
      - {series: 'gossip_heartbeats_sent_total{instance="deaf",result="sent"}', values: '0+24x30'}
      - {series: 'gossip_heartbeats_total{instance="hears",result="heartbeat"}', values: '0+24x30'}
      - {series: 'gossip_heartbeats_sent_total{instance="hears",result="sent"}', values: '0+24x30'}
      - {series: 'gossip_heartbeats_total{instance="without",result="heartbeat"}', values: '0x30'}
      - {series: 'gossip_heartbeats_sent_total{instance="without",result="sent"}', values: '0x30'}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="BeamlinkGossipSilent", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{instance="deaf"}', value: 1}]
  - name: down is a target that was a beamlink
    interval: 1m
    input_series:
      - {series: 'up{job="j",instance="dead"}', values: '1x5 0x60'}
      - {series: 'beamlink_ready{job="j",instance="dead"}', values: '1x5 stale'}
      - {series: 'up{job="j",instance="alive"}', values: '1x65'}
      - {series: 'beamlink_ready{job="j",instance="alive"}', values: '1x65'}
      - {series: 'up{job="j",instance="another program"}', values: '0x65'}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="BeamlinkDown", alertstate="firing"})
        eval_time: 60m
        exp_samples: [{labels: '{instance="dead"}', value: 1}]
  - name: a node that no member lists fires although it is ready, but not for a short gap
    interval: 1m
    input_series:
      - {series: 'beamlink_listed{instance="lost"}', values: '1x4 0x10'}
      - {series: 'beamlink_ready{instance="lost"}', values: '1x15'}
      - {series: 'beamlink_listed{instance="never"}', values: '0x15'}
      - {series: 'beamlink_listed{instance="gap"}', values: '1x4 0 0 1x8'}
      - {series: 'beamlink_listed{instance="listed"}', values: '1x15'}
    promql_expr_test:
      - expr: count by (alertname, instance) (last_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="BeamlinkNotListed", instance="lost"}', value: 1}
          - {labels: '{alertname="BeamlinkNotListed", instance="never"}', value: 1}
  - name: a dropped peer fires although no scrape has seen its silence
    interval: 1m
    input_series:
      - {series: 'dist_tick_timeouts_total{instance="dropped"}', values: '0x4 1x4'}
      - {series: 'dist_tick_timeouts_total{instance="restarted"}', values: '3x4 0x4'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="BeamlinkPeerSilent", instance="dropped"}', value: 1}]
  - name: a fault fires only if it lasts, and a finding about a node that has left never does
    interval: 1m
    input_series:
      - series: 'beamlink_cluster_fault_seconds{instance="lasts",code="no-quorum"}'
        values: '0+60x10'
      - series: 'beamlink_cluster_fault_seconds{instance="lasts",code="member-down"}'
        values: '0+60x10'
      - series: 'beamlink_cluster_fault_seconds{instance="restarts",code="no-leader"}'
        values: '0+60x2 0+60x2 0+60x2 stale'
      - series: 'beamlink_cluster_findings{instance="smaller",code="partitioned",severity="fault"}'
        values: '1x10'
    promql_expr_test:
      - expr: count by (instance, code, severity) (last_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 10m
        exp_samples:
          - {labels: '{instance="lasts", code="no-quorum", severity="critical"}', value: 1}
          - {labels: '{instance="lasts", code="member-down", severity="warning"}', value: 1}
  - name: an erased store fires at its second scrape, and hanging workers if they last
    interval: 1m
    input_series:
      - series: 'beamlink_cluster_fault_seconds{instance="erased",code="store-erased"}'
        values: '0+60x10'
      - series: 'beamlink_cluster_fault_seconds{instance="once",code="store-erased"}'
        values: '0 stale'
      - series: 'beamlink_cluster_fault_seconds{instance="hangs",code="worker-hangs"}'
        values: '0+60x10'
      - series: 'beamlink_cluster_fault_seconds{instance="pause",code="worker-hangs"}'
        values: '0 60 stale'
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples: [{labels: '{alertname="BeamlinkStoreErased", instance="erased"}', value: 1}]
      - expr: count by (alertname, instance) (last_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="BeamlinkStoreErased", instance="erased"}', value: 1}
          - {labels: '{alertname="BeamlinkClusterFails", instance="hangs"}', value: 1}
  - name: the cluster is unknown if no member answers, or if only its scrape fails
    interval: 1m
    input_series:
      - {series: 'beamlink_cluster_examined{job="c",instance="dead"}', values: '1 0x9'}
      - {series: 'beamlink_cluster_examined{job="c",instance="restarts"}', values: '1 0 0 1x7'}
      - {series: 'beamlink_cluster_examined{job="c",instance="slow"}', values: '1 stale'}
      - {series: 'up{job="c",instance="slow"}', values: '1 0x9'}
      - {series: 'beamlink_ready{job="j",instance="slow"}', values: '1x10'}
      - {series: 'beamlink_cluster_examined{job="c",instance="stopped"}', values: '1 stale'}
      - {series: 'up{job="c",instance="stopped"}', values: '1 0x9'}
    promql_expr_test:
      - expr: >-
          count by (instance)
          (last_over_time(ALERTS{alertname="BeamlinkClusterUnknown", alertstate="firing"}[15m]))
        eval_time: 10m
        exp_samples:
          - {labels: '{instance="dead"}', value: 1}
          - {labels: '{instance="slow"}', value: 1}
  - name: a backup that stays old, and saved events that stay missing
    interval: 1m
    input_series:
      - {series: 'beamlink_backup_age_seconds{instance="stopped"}', values: '0+60x10'}
      - {series: 'beamlink_backup_age_seconds{instance="never"}', values: 'Inf Inf Inf Inf Inf'}
      - {series: 'beamlink_backup_age_seconds{instance="restarts"}', values: '0 Inf Inf 0x7'}
      - {series: 'beamlink_backup_missing_events{instance="erased"}', values: '0 0 9x8'}
      - {series: 'beamlink_backup_missing_events{instance="restarts"}', values: '0 9 0x8'}
    promql_expr_test:
      - expr: count by (instance) (last_over_time(ALERTS{alertstate="firing"}[15m]))
        eval_time: 10m
        exp_samples:
          - {labels: '{instance="stopped"}', value: 1}
          - {labels: '{instance="never"}', value: 1}
          - {labels: '{instance="erased"}', value: 1}
  - name: overwritten events only warn
    interval: 1m
    input_series:
      - {series: 'beamlink_backup_overwritten_events{instance="races"}', values: '0 0 2 4 900x6'}
      - {series: 'beamlink_backup_overwritten_events{instance="none"}', values: '0x10'}
    promql_expr_test:
      - expr: count by (alertname, instance, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - labels: '{alertname="BeamlinkEventsOverwritten", instance="races", severity="warning"}'
            value: 1
