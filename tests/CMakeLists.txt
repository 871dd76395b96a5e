# Tests mirror src/: tests/<layer>/<thing>_test.cpp tests src/<layer>/<thing>.

find_package(GTest REQUIRED)
find_package(Python3 REQUIRED COMPONENTS Interpreter)
include(GoogleTest)

# Test files reuse many local names, which would clash in larger batches.
set(CMAKE_UNITY_BUILD_BATCH_SIZE 12)

# tests/support: helpers that tests of several layers share, included as "support/<name>.hpp".
file(GLOB support CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/support/*.cpp)
add_library(canopy_test_support STATIC ${support})
target_include_directories(canopy_test_support PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(canopy_test_support PRIVATE canopy_store canopy_warnings)
target_compile_options(canopy_test_support PRIVATE ${CANOPY_TEST_OPTIONS})

# What `scripts/test PATH` builds for the Python tests of each folder.
set(CANOPY_SCRIPT_TARGETS_compat canopyd canopy canopy_c canopy-sim canopy-bench client_test)
set(CANOPY_SCRIPT_TARGETS_embedding canopyd canopy canopy_c guest coroutines_example
  embedding_example)
set(CANOPY_SCRIPT_TARGETS_gateway canopyd canopy gateway_test_server)
set(CANOPY_SCRIPT_TARGETS_nats canopyd canopy)
set(CANOPY_SCRIPT_TARGETS_sim canopy-sim canopy-sim-planted)
set(CANOPY_SCRIPT_TARGETS_system canopyd canopy canopy_c canopy-bench delay-router)
set(CANOPY_SCRIPT_TARGETS_tools ${CANOPY_SCRIPT_TARGETS_system} canopy-sim embedding_example
  gateway_test_server)
set(CANOPY_SCRIPT_TARGETS_web canopyd canopy canopy_c option_client)

get_property(libraries GLOBAL PROPERTY CANOPY_LIBRARIES)
foreach(library IN LISTS libraries)
  canopy_tests(${library} DEPENDS ${library})
endforeach()
if(TARGET files_test)
  target_link_libraries(files_test PRIVATE canopy_node)
endif()
if(TARGET client_test)
  target_sources(client_test PRIVATE system/lib/client.cpp system/lib/cluster.cpp
    system/lib/process.cpp)
  target_link_libraries(client_test PRIVATE canopy_node)
  add_dependencies(client_test canopyd)
endif()
add_subdirectory(sim)
add_subdirectory(gateway)
canopy_existing(tools_common canopy_tools_common)
canopy_tests(tools SERIAL SERIAL_SCRIPTS canopy_bench_test canopy_flow_test
  DEPENDS web LIBS ${tools_common})
canopy_tests(system SERIAL_SCRIPTS chaos_test everyday_test front_ends_test procedures_test
  release_test DEPENDS web PROGRAMS canopyd canopy)
canopy_tests(compat SERIAL_SCRIPTS mixed_gateways_test mixed_interest_test mixed_ring_test
  mixed_stream_test package_upgrade_test DEPENDS web)
canopy_tests(embedding)
if(TEST embedding.guest_test)
  add_executable(guest embedding/programs/guest.cpp)
  add_executable(coroutines_example ${PROJECT_SOURCE_DIR}/docs/examples/embedding/coroutines.cpp)
  foreach(program IN ITEMS guest coroutines_example)
    target_compile_options(${program} PRIVATE ${CANOPY_TEST_OPTIONS})
    target_link_libraries(${program} PRIVATE canopy::canopy canopy_options)
  endforeach()
  # A full run makes two Debian roots, and builds the library again.
  set_tests_properties(embedding.wheel_test PROPERTIES TIMEOUT 2400)
endif()
set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES
  ${CMAKE_CURRENT_LIST_DIR}/system/schedule.cmake)

if(TEST web.options_test)
  add_executable(option_client web/programs/option_client.cpp)
  target_compile_options(option_client PRIVATE ${CANOPY_TEST_OPTIONS})
  target_link_libraries(option_client PRIVATE canopy::node canopy_options)
endif()
if(TEST compat.mixed_ring_test)
  # These tests may have to build the releases first.
  set_tests_properties(compat.mixed_files_test compat.mixed_gateways_test compat.mixed_interest_test
    compat.mixed_client_test compat.mixed_ring_test compat.mixed_stream_test compat.package_upgrade_test
    compat.released_daemon_client_test
    compat.replaced_hosts_test compat.rolling_restart_test PROPERTIES TIMEOUT 2400)
endif()
if(TEST system.procedures_test)
  # These tests may have to make a Debian root first.
  set_tests_properties(system.debian_build_test system.debian_service_test system.procedures_test
    system.release_test PROPERTIES TIMEOUT 2400)
endif()
if(TEST system.gateway_postgres_test)
  # A full run repeats most gateway tests.
  set_tests_properties(system.gateway_postgres_test PROPERTIES TIMEOUT 1800)
endif()
if(TEST system.short_outage_test)
  # A full run has ten rings.
  set_tests_properties(system.short_outage_test PROPERTIES TIMEOUT 1200)
endif()
if(TEST system.postgres_history_test)
  # A full run promotes 26 standbys.
  set_tests_properties(system.postgres_history_test PROPERTIES TIMEOUT 1800)
endif()
if(TEST tools.install_test AND "$ENV{CANOPY_TEST_FULL}" STREQUAL "1")
  # The first builds the library from its sources. The second repeats tests that measure shares.
  set_tests_properties(tools.install_test tools.canopy_remote_test PROPERTIES RUN_SERIAL ON)
  set_tests_properties(tools.install_test tools.canopy_file_replace_test PROPERTIES TIMEOUT 1800)
endif()
if(TEST tools.manual_test)
  # The test runs the program that the manual shows.
  set(page ${PROJECT_SOURCE_DIR}/docs/embedding.md)
  add_custom_command(OUTPUT embedding_example.cpp
    COMMAND sed -e "1,/^...cpp$/d" -e "/^}$/q" ${page} > embedding_example.cpp
    DEPENDS ${page} VERBATIM)
  add_executable(embedding_example ${CMAKE_CURRENT_BINARY_DIR}/embedding_example.cpp)
  target_compile_options(embedding_example PRIVATE ${CANOPY_TEST_OPTIONS})
  target_link_libraries(embedding_example PRIVATE canopy::canopy canopy_options)
endif()
# A new build has no record of times, and a long test that starts late would end alone.
foreach(test IN ITEMS compat.stored_data system.consumer system.durable system.durable_restore
    system.gateway system.pools system.postgres system.postgres_choice system.postgres_full
    system.postgres_history tools.bench_transfers web.console web.console_actions web.diagnosis
    web.diagnosis_postgres system.bridge_lifetime system.bridge_pipeline)
  if(TEST ${test}_test)
    set_tests_properties(${test}_test PROPERTIES COST 40)
  endif()
endforeach()
if(TEST sim.fuzz_test)
  set_tests_properties(sim.fuzz_test PROPERTIES TIMEOUT 7200 COST 500)
endif()
if(NOT TARGET sim_test AND NOT TEST tools.canopy_bench_test)
  set_target_properties(canopy_sim canopy-sim canopy-sim-planted canopy-bench
    PROPERTIES EXCLUDE_FROM_ALL ON)
endif()

# canopy_test_headers(<name> HEADERS <header>... TESTS <program>...)
# Precompiles in a target of its own: those that reuse a target's headers wait for all of it.
function(canopy_test_headers name)
  cmake_parse_arguments(arg "" "" "HEADERS;TESTS" ${ARGN})
  file(CONFIGURE OUTPUT precompiled.cpp CONTENT "")
  add_library(${name} OBJECT ${CMAKE_CURRENT_BINARY_DIR}/precompiled.cpp)
  target_link_libraries(${name} PRIVATE canopy_base GTest::gtest canopy_warnings)
  target_compile_options(${name} PRIVATE ${CANOPY_TEST_OPTIONS})
  target_precompile_headers(${name} PRIVATE ${arg_HEADERS} <gtest/gtest.h>)
  canopy_reuse_precompiled(${name} ${arg_TESTS})
endfunction()

canopy_test_headers(canopy_test_std_headers
  HEADERS ${CANOPY_STD_HEADERS}
  TESTS base_test wire_test pastry_test scribe_test store_test queue_test aws_test http_test
    nats_test connection_test sim_test files_test)
canopy_test_headers(canopy_test_asio_headers
  HEADERS ${CANOPY_ASIO_HEADERS}
  TESTS io_test links_test node_test storage_test gateway_test clients_test tools_test system_test
    compat_test web_test client_test)

# These compute for minutes.
canopy_link_first(scribe_test base proto wire pastry scribe)
canopy_link_first(sim_test base proto wire pastry scribe sim)
canopy_link_first(queue_test base io store queue)

if(CANOPY_STYLE_CHECKS)
  add_subdirectory(style)
endif()
canopy_finish_test_files(${CMAKE_CURRENT_SOURCE_DIR})
