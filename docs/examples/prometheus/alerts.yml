# Example alerts for Canopy. They assume that the scrape job is named "canopy".
groups:
  - name: canopy-ring
    rules:
      - alert: CanopyDown
        expr: up{job="canopy"} == 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} cannot be scraped."}
      - alert: CanopyNotReady
        expr: canopy_ready == 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} is not ready. /readyz gives the reason."}
      - alert: CanopyPeerIsolated
        expr: canopy_ring_leaves == 0 and on (job) count by (job) (canopy_ring_leaves) > 1
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} sees no other peer. Check its network."}
      # A peer has lost others, or a ring has fewer peers than are scraped, or a name has two UUIDs.
      - alert: CanopyClusterSplit
        expr: >-
          canopy_findings{check="split", severity="error"} > 0
          or min by (cluster) (canopy_info * on (job, instance) group_left ()
            (canopy_ring_leaves < canopy_ring_leaves_max and canopy_ring_active == 1)) + 1
            < count by (cluster) (count by (cluster, peer)
              (canopy_info and on (job, instance) canopy_ring_active == 1))
          or count by (cluster) (count by (cluster, cluster_uuid) (canopy_info{cluster_uuid!=""})) > 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: >-
            The cluster is split, or peers are down ({{ or $labels.instance $labels.cluster }}).
            `canopy doctor` names them.
      - alert: CanopyPeerUnreachable
        expr: canopy_findings{check=~"inbound|outbound", severity="error"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Peers cannot connect to {{ $labels.instance }}, or it cannot connect to one."
      - alert: CanopyPeersFailing
        expr: increase(canopy_ring_evictions_total[15m]) > 3
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} keeps declaring peers dead."}
      - alert: CanopyCertificateExpiring
        expr: >-
          min by (instance) ({__name__=~"canopy_.+_certificate_expiry_timestamp_seconds"})
          - time() < 30 * 86400
          and on (instance) canopy_findings{check="certificate"} > 0
        labels: {severity: warning}
        annotations: {summary: "A certificate of {{ $labels.instance }} is due for renewal."}

  # The other findings of `canopy doctor`. Running without TLS is a choice, and raises no alert.
  - name: canopy-doctor
    rules:
      - alert: CanopyDoctorError
        expr: canopy_findings{severity="error", check!~"ring|split|inbound|outbound"} > 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "`canopy doctor` fails {{ $labels.check }} at {{ $labels.instance }}."}
      - alert: CanopyDoctorWarning
        expr: >-
          canopy_findings{severity="warning", check!~"loss|limit"} > 0
          unless (canopy_findings{check="certificate"}
            unless on (job, instance) canopy_tls_certificate_expiry_timestamp_seconds)
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "`canopy doctor` warns of {{ $labels.check }} at {{ $labels.instance }}."}
      - alert: CanopyLimitReached
        expr: canopy_findings{check="limit"} > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has reached a limit. Its log names it."}

  - name: canopy-groups
    rules:
      - alert: CanopyMessagesLost
        expr: >-
          increase(canopy_tree_multicasts_missed_total[5m]) > 0
          or increase(canopy_tree_order_gaps_total[5m]) > 0
          or increase(canopy_node_messages_lost_total[5m]) > 0
          or increase(canopy_bridge_lost_total[5m]) > 0
          or ignoring (check, severity) canopy_findings{check="loss"} > 0
        labels: {severity: warning}
        annotations: {summary: "Messages were lost at {{ $labels.instance }}. See `canopy doctor`."}
      - alert: CanopyConsumerMissedMessages
        expr: max by (group, consumer) (canopy_consumer_expired_messages) > 0
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $value }} messages of the durable group {{ $labels.group }} expired before the
            consumer {{ $labels.consumer }} read them.
      - alert: CanopyConsumerLagging
        expr: >-
          increase(canopy_flow_subscribers_lagging_total[5m]) > 0
          or increase(canopy_flow_peers_lagging_total[5m]) > 0
        labels: {severity: warning}
        annotations: {summary: "A consumer of {{ $labels.instance }} is lagging. The log names it."}
      - alert: CanopySubscriberBehind
        expr: canopy_subscribers_far_behind > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Subscribers at {{ $labels.instance }} are far behind. `canopy top` names them."
      - alert: CanopyConsumerBehind
        expr: max by (group, consumer) (canopy_consumer_lag_messages) > 10000
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            The consumer {{ $labels.consumer }} of the durable group {{ $labels.group }} is
            {{ $value }} messages behind. `canopy groups --all` lists all consumers.

  - name: canopy-queues
    rules:
      - alert: CanopyStoreFailing
        expr: canopy_store_healthy == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The queue store of {{ $labels.instance }} is failing."}
      - alert: CanopyPartitionsUnavailable
        expr: canopy_storage_partitions_unavailable > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} cannot reach {{ $value }} partitions."}
      - alert: CanopyDiskAlmostFull
        expr: canopy_store_disk_available_bytes / canopy_store_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The data disk of {{ $labels.instance }} is over 90% full."}
      - alert: CanopyQueueBacklog
        expr: >-
          max by (account, region, queue)
          (canopy_queue_oldest_message_age_seconds unless canopy_queue_dead_letters) > 1800
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A message has been in {{ $labels.queue }} for over 30 minutes."}
      - alert: CanopyDeadLetters
        expr: max by (account, region, queue) (canopy_queue_dead_letters) > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.queue }} holds {{ $value }} dead letters."}
      - alert: CanopyTopicDropping
        expr: increase(canopy_topic_dropped_total[5m]) > 0
        labels: {severity: warning}
        annotations: {summary: "Topics at {{ $labels.instance }} have dropped messages."}
      - alert: CanopySlowSends
        expr: >-
          histogram_quantile(0.99, sum by (instance, le)
          (rate(canopy_gateway_request_duration_seconds_bucket{action=~"SendMessage.*"}[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "One send in 100 takes over 250 ms at {{ $labels.instance }}."}
