# The timers of the daemons that tests start.
#
# By default, a daemon that is silent for 1.5 s counts as dead, and a busy machine can keep a
# healthy one waiting for as long. Tests therefore get these variables, which allow it about 10 s.
# They change no setting that peers must agree on, and a daemon's own options take precedence.
set(CANOPY_PATIENT_TIMERS
  CANOPY_PASTRY_PROBE_TIMEOUT=1s CANOPY_PASTRY_PROBE_RETRIES=10 CANOPY_SCRIBE_HEARTBEATS_MISSED=10)

# These test how daemons notice a silent peer, so they keep the default timers.
set(CANOPY_FAILURE_DETECTION_TESTS
  embedding/moving_client_test.py
  system/cluster/bootstrap_network_test.py
  system/cluster/chaos_test.py
  system/cluster/confirmed_changes_test.py
  system/cluster/created_names_cut_test.py
  system/cluster/created_names_test.py
  system/cluster/front_ends_test.py
  system/cluster/identity_test.cpp
  system/cluster/life_cycle_test.py
  system/cluster/minority_test.py
  system/cluster/ring_test.cpp
  system/cluster/single_failure_test.py
  system/cluster/turnover_test.py
  system/cluster/turnover_traffic_test.py
  system/console/diagnosis_network_test.py
  system/console/diagnosis_test.py
  system/durable/durable_split_test.py
  system/groups/access_test.cpp
  system/groups/canopy_members_test.py
  system/groups/presence_test.cpp
  system/groups/slow_member_test.cpp
  system/groups/tracked_test.cpp
  system/http/cluster_lists_test.py
  system/nats/outage_test.py
  system/queues/broken_link_test.py
  system/scale/short_outage_test.py)
