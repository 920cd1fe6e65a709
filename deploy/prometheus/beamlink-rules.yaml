# What to be woken by, for Prometheus. docs/MONITORING.md says what to do about each.
groups:
  - name: beamlink
    rules:
      - alert: BeamlinkDown
        # The second half knows beamlink's targets, whatever their job is called.
        expr: up == 0 and on (job, instance) last_over_time(beamlink_ready[1d])
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
      - alert: BeamlinkNotReady
        expr: beamlink_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has fewer peers than it should, or lost its EPMD"
      - alert: BeamlinkNotListed
        # A restart of the whole cluster, and the waits beside ExESDB, should not fire it.
        expr: beamlink_listed == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "No member of the cluster lists {{ $labels.instance }}: its /readyz says why"
      - alert: BeamlinkCookieMismatch
        expr: increase(dist_handshake_failures_total{reason="cookie_mismatch"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A node and {{ $labels.instance }} do not have the same cookie"
      - alert: BeamlinkPeerSilent
        # A peer ticks at least four times in net_ticktime (60 s), and is given up after 75 s.
        expr: dist_peer_silence_seconds > 30
        for: 15s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} has sent nothing for {{ $value | humanizeDuration }}: it hangs, or the network drops"
      - alert: BeamlinkGossipSilent
        # With --no-gossip it neither sends nor hears any, and nothing is wrong.
        expr: >-
          sum by (instance) (rate(gossip_heartbeats_total{result="heartbeat"}[5m])) == 0
          and sum by (instance) (rate(gossip_heartbeats_sent_total[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} hears no heartbeat: a new node would not be found"
      - alert: BeamlinkGossipSecretMismatch
        expr: sum by (instance, source) (increase(gossip_heartbeats_total{result=~"undecryptable|plain_but_secret|encrypted_but_no_secret"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Heartbeats from {{ $labels.source }} do not have the secret of {{ $labels.instance }}"
      - alert: BeamlinkOutboxGrows
        expr: erlang_vm_dist_node_queue_size_bytes > 1048576
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} does not take what is sent to it"
      - alert: BeamlinkMailboxLosesMessages
        expr: increase(beamlink_mailbox_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A process on {{ $labels.instance }} is slower than those who send to it"
