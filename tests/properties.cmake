# The tests whose ctest properties differ from the defaults.

# These measure times, publish at a fixed rate, or keep the whole machine busy.
canopy_test_properties(RUN_SERIAL ON FILES
  compat/package_upgrade_test.py
  system/cluster/chaos_test.py
  system/cluster/daemon_test.cpp
  system/cluster/everyday_test.py
  system/cluster/front_ends_test.py
  system/cluster/ring_test.cpp
  system/cluster/secret_traffic_test.py
  system/groups/canopy_flow_test.py
  system/groups/slow_member_test.cpp
  system/packaging/procedures_test.py
  system/packaging/release_test.py
  system/scale/canopy_bench_test.py
  system/scale/short_outage_test.py)

# These may have to build a release first.
canopy_test_properties(TIMEOUT 2400 FILES
  compat/cluster_upgrade_test.py
  compat/package_upgrade_test.py
  compat/version_refusal_test.py)
# It repeats the tests of all examples, and compiles those in C++.
canopy_test_properties(TIMEOUT 2400 FILES compat/released_manual_test.py)

# These may have to make Debian roots first.
canopy_test_properties(TIMEOUT 2400 FILES
  embedding/wheel_test.py
  system/packaging/debian_build_test.py
  system/packaging/debian_service_test.py
  system/packaging/procedures_test.py
  system/packaging/release_test.py)

# A full run repeats most gateway tests.
canopy_test_properties(TIMEOUT 1800 FILES system/postgres/gateway_postgres_test.py)
# It runs six files twice.
canopy_test_properties(TIMEOUT 1800 FILES embedding/python_versions_test.py)
# A full run promotes 26 standbys.
canopy_test_properties(TIMEOUT 1800 FILES system/postgres/postgres_history_test.py)
# A full run has ten rings.
canopy_test_properties(TIMEOUT 1200 FILES system/scale/short_outage_test.py)
canopy_test_properties(TIMEOUT 7200 COST 500 FILES sim/fuzz_test.py sim/more_seeds_test.py)

if("$ENV{CANOPY_TEST_FULL}" STREQUAL "1")
  # These keep the whole machine busy.
  canopy_test_properties(RUN_SERIAL ON FILES
    system/scale/many_groups_test.py
    system/scale/many_queues_test.py)
  # The first builds the library from its sources. The second repeats tests that measure shares.
  canopy_test_properties(RUN_SERIAL ON FILES
    system/packaging/install_test.py
    system/http/canopy_remote_test.py)
endif()

# A new build has no record of times, and a long test that starts late would end alone.
canopy_test_properties(COST 40 FILES
  system/cluster/confirmed_changes_test.py
  compat/stored_data_test.py
  compat/stored_data_use_test.py
  embedding/client_test.py
  system/cluster/no_loss_test.py
  system/console/console_actions_test.py
  system/console/console_test.py
  system/console/diagnosis_postgres_test.py
  system/console/diagnosis_test.py
  system/durable/consumer_test.py
  system/durable/durable_restore_test.py
  system/durable/durable_test.py
  system/postgres/pools_test.py
  system/postgres/postgres_choice_test.py
  system/postgres/postgres_full_test.py
  system/postgres/postgres_history_test.py
  system/postgres/postgres_test.py
  system/queues/bridge_lifetime_test.py
  system/queues/bridge_pipeline_test.py
  system/queues/bridge_to_group_test.py
  system/queues/gateway_test.py
  system/scale/bench_transfers_test.py)
