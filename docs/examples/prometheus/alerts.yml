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
      - alert: CanopyClusterSplit
        expr: >-
          count by (cluster) (count by (cluster, cluster_uuid) (canopy_info{cluster_uuid!=""})) > 1
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "Several rings are named {{ $labels.cluster }}. Check --join."}
      - alert: CanopyPeersFailing
        expr: increase(canopy_ring_evictions_total[15m]) > 3
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} keeps declaring peers dead."}
      - alert: CanopyCertificateExpiring
        expr: >-
          min by (instance) ({__name__=~"canopy_.+_certificate_expiry_timestamp_seconds"})
          - time() < 14 * 86400
        labels: {severity: warning}
        annotations: {summary: "A certificate of {{ $labels.instance }} expires within 14 days."}

  - name: canopy-groups
    rules:
      - alert: CanopyMessagesLost
        expr: >-
          increase(canopy_tree_multicasts_missed_total[5m]) > 0
          or increase(canopy_tree_order_gaps_total[5m]) > 0
          or increase(canopy_node_messages_lost_total[5m]) > 0
          or increase(canopy_bridge_lost_total[5m]) > 0
        labels: {severity: warning}
        annotations: {summary: "Subscribers or bridges at {{ $labels.instance }} lost messages."}
      - alert: CanopyConsumerLagging
        expr: >-
          increase(canopy_flow_subscribers_lagging_total[5m]) > 0
          or increase(canopy_flow_peers_lagging_total[5m]) > 0
        labels: {severity: warning}
        annotations: {summary: "A consumer of {{ $labels.instance }} is lagging. The log names it."}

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
      - alert: CanopySlowSends
        expr: >-
          histogram_quantile(0.99, sum by (instance, le)
          (rate(canopy_gateway_request_duration_seconds_bucket{action=~"SendMessage.*"}[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "One send in 100 takes over 250 ms at {{ $labels.instance }}."}
