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
        # Count the dropped peers, because a silent peer's own series often ends between scrapes.
        expr: increase(dist_tick_timeouts_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has dropped a silent peer, which its log names"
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
      # The alerts below need /metrics/cluster, as in prometheus.yaml.
      - alert: BeamlinkStoreErased
        # Do not wait long, because each write since the loss makes the restore harder.
        expr: beamlink_cluster_fault_seconds{code="store-erased"} > 25
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} finds that a store has lost its events: see its page"
      - alert: BeamlinkClusterFails
        # The cluster is split, or a store does not work. Wait, because a restart causes that, too.
        # The limits are just below whole minutes, so that jitter does not cost another scrape.
        expr: >-
          (beamlink_cluster_fault_seconds{code=~"partitioned|host-silent|mnesia-split|swarm-stuck"}
          or beamlink_cluster_fault_seconds{code=~"no-quorum|no-leader|store-stopped|disk-full"}
          or beamlink_cluster_fault_seconds{code=~"split-brain|members-differ|worker-hangs"}) > 175
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} finds {{ $labels.code }}: run beamlink doctor"
      - alert: BeamlinkClusterFault
        # Any other fault, such as one member that is down, or a store with only one member left.
        expr: >-
          beamlink_cluster_fault_seconds > 295
          unless on (job, instance, code) ALERTS{alertname="BeamlinkClusterFails"}
          unless on (job, instance, code) ALERTS{alertname="BeamlinkStoreErased"}
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} finds {{ $labels.code }}: see its page"
      - alert: BeamlinkClusterUnknown
        # The second half finds a scrape that fails although /metrics of the same node answers.
        expr: >-
          beamlink_cluster_examined == 0
          or (up == 0 and on (job, instance) last_over_time(beamlink_cluster_examined[1d])
          and on (instance) beamlink_ready)
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no member of the cluster, or of a store"
      # The alerts below need --backup.
      - alert: BeamlinkBackupOld
        # The age is +Inf until the first copy is complete. Wait, because a restart causes that.
        expr: beamlink_backup_age_seconds > 60
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "The backup on {{ $labels.instance }} gets no events: its /readyz says why"
      - alert: BeamlinkStoreLacksEvents
        expr: beamlink_backup_missing_events > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.store }} lacks saved events: run beamlink events restore"
      - alert: BeamlinkEventsOverwritten
        # Only warn, because an application whose writers race each other causes this regularly.
        expr: beamlink_backup_overwritten_events > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.store }} has overwritten saved events: see /readyz"
