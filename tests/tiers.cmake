# Which tests a plain `scripts/test` runs. The others need `scripts/test --all`, as in .ci/run.

# A test of real programs, in system/ or in Python, runs only if it is listed here. These cover the
# protocols, the manual's examples, and each feature and promise once. They may use only what
# `scripts/setup` installs without --all.
set(CANOPY_FIRST_TIER
  compat/stored_data_test.py
  embedding/c_library_test.py
  embedding/client_test.py
  embedding/examples_test.py
  embedding/resuming_clients_test.py
  embedding/safe_defaults_test.py
  embedding/workers_test.py
  gateway/clients_test.py
  gateway/http_test.py
  system/cluster/bootstrap_test.py
  system/cluster/cut_short_test.py
  system/cluster/no_loss_test.py
  system/cluster/peer_tls_test.py
  system/cluster/protocol_version_test.py
  system/cluster/secret_test.py
  system/cluster/user_input_test.py
  system/cluster/without_data_test.py
  system/console/console_api_test.py
  system/console/data_paths_test.py
  system/durable/durable_test.py
  system/durable/restricted_subjects_test.py
  system/files/canopy_file_test.py
  system/groups/canopy_members_test.py
  system/groups/canopy_pattern_test.py
  system/groups/canopy_protocol_test.py
  system/groups/canopy_queue_group_test.py
  system/groups/canopy_request_test.py
  system/groups/canopy_status_test.py
  system/groups/canopy_test.py
  system/groups/canopy_tree_test.py
  system/groups/canopy_usage_test.py
  system/groups/create_conflict_test.py
  system/http/exposed_listeners_test.py
  system/http/http_access_test.py
  system/http/http_api_test.py
  system/http/http_durable_test.py
  system/http/remote_cli_test.py
  system/http/resume_test.py
  system/http/rights_test.py
  system/http/verbs_test.py
  system/http/websocket_test.py
  system/nats/behaviour_test.py
  system/packaging/local_ring_test.py
  system/packaging/manual_test.py
  system/packaging/readme_cluster_test.py
  system/packaging/walk_through_test.py
  system/postgres/gateway_postgres_test.py
  system/queues/bridge_test.py
  system/queues/canopy_backup_test.py
  system/queues/canopy_queue_test.py
  system/queues/canopy_queue_work_test.py
  system/queues/crash_test.py
  system/queues/gateway_access_test.py
  system/queues/gateway_answers_test.py
  system/queues/gateway_clients_test.py
  system/queues/gateway_defaults_test.py
  system/queues/gateway_errors_test.py
  system/topics/topic_api_test.py
  system/topics/topic_delivery_test.py
  system/topics/topic_http_test.py)
# The programs that they and the simulator's tests start.
set(CANOPY_FIRST_TIER_PROGRAMS canopyd canopy canopy_c canopy-sim coroutines_example
  embedding_example gateway_test_server)

# All other tests run, except for these. They simulate large rings or saturated links, try further
# seeds, compare compilers, or check that a simulation finds a missing safeguard.
set(CANOPY_LONG_SIMULATIONS
  gateway/cluster/failover_safeguards_test.cpp
  sim/churn_test.py
  sim/compilers_test.py
  sim/disaster_test.py
  sim/experiments/distant_links_test.cpp
  sim/experiments/many_names_test.cpp
  sim/links_test.py
  sim/more_seeds_test.py
  sim/ring_test.py
  sim/scribe_test.py
  sim/subscriptions_test.py)
