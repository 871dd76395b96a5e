"""The metrics that keep their names, types and labels from one release to the next.

They are those of the example alerts, the example dashboard and the guides. All others are
diagnostics. Removing a name from this list needs an upgrade step in the changelog.
"""

_SECTIONS = {
    "The daemon": """
        canopy_info canopy_ready canopy_findings canopy_uptime_seconds
        canopy_process_cpu_seconds_total canopy_process_resident_memory_bytes
        canopy_http_connections canopy_nats_connections
        canopy_tls_certificate_expiry_timestamp_seconds
        canopy_http_certificate_expiry_timestamp_seconds
        canopy_gateway_certificate_expiry_timestamp_seconds
        canopy_nats_certificate_expiry_timestamp_seconds""",
    "The ring": """
        canopy_ring_active canopy_ring_leaves canopy_ring_leaves_max canopy_ring_minority
        canopy_ring_evictions_total canopy_rights_may_be_stale canopy_link_bytes_in_total
        canopy_link_bytes_out_total""",
    "Groups": """
        canopy_groups canopy_subscriptions canopy_node_messages_lost_total
        canopy_tree_multicasts_missed_total canopy_tree_order_gaps_total
        canopy_flow_subscribers_lagging_total canopy_flow_peers_lagging_total
        canopy_subscribers_far_behind
        canopy_recovery_covered_seconds canopy_pattern_rounds_incomplete_total""",
    "Durable groups and bridges": """
        canopy_durable_group_bytes canopy_consumer_lag_messages canopy_consumer_expired_messages
        canopy_bridge_lost_total canopy_bridge_refused_total""",
    "Queues and topics": """
        canopy_queue_messages_visible canopy_queue_messages_in_flight
        canopy_queue_messages_sent_total canopy_queue_messages_deleted_total
        canopy_queue_oldest_message_age_seconds canopy_queue_dead_letters canopy_queues_truncated
        canopy_topic_messages_published_total canopy_topic_messages_delivered_total
        canopy_topic_dropped_total canopy_topics_truncated canopy_gateway_actions_total
        canopy_gateway_action_failures_total canopy_gateway_request_duration_seconds""",
    "Storage": """
        canopy_store_healthy canopy_store_disk_available_bytes canopy_store_disk_size_bytes
        canopy_storage_partitions_unavailable canopy_storage_slow_commits_total""",
}

STABLE_SECTIONS = {title: names.split() for title, names in _SECTIONS.items()}
STABLE = {name for names in STABLE_SECTIONS.values() for name in names}
