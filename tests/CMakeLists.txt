# Tests mirror src/: tests/<layer>/<thing>_test.cpp tests src/<layer>/<thing>. tests/system has
# the tests of real programs, by feature.

find_package(GTest REQUIRED)
find_package(Python3 REQUIRED COMPONENTS Interpreter)

# What was found may be the wrapper of a version manager, which would slow every start.
execute_process(COMMAND ${Python3_EXECUTABLE} -c "import sys; print(sys.executable, end='')"
  OUTPUT_VARIABLE Python3_EXECUTABLE COMMAND_ERROR_IS_FATAL ANY)

# Each unit instantiates the same templates again, and a larger one would need too much memory.
set(CMAKE_UNITY_BUILD_BATCH_SIZE 48)
if(CANOPY_QUICK_BUILD)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 64)
endif()

# The disks, logs and stores in tests/support, which inject faults.
file(GLOB support CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/support/*.cpp)
add_library(canopy_test_support STATIC ${support})
target_include_directories(canopy_test_support PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(canopy_test_support PRIVATE canopy_store canopy_warnings)
target_compile_options(canopy_test_support PRIVATE ${CANOPY_TEST_OPTIONS})

add_library(canopy_test_main STATIC support/runner/main.cpp)
target_link_libraries(canopy_test_main PUBLIC GTest::gtest PRIVATE canopy_warnings)
target_compile_options(canopy_test_main PRIVATE ${CANOPY_TEST_OPTIONS})

include(tiers.cmake)
include(timers.cmake)
foreach(file IN LISTS CANOPY_FIRST_TIER CANOPY_LONG_SIMULATIONS CANOPY_FAILURE_DETECTION_TESTS)
  canopy_test_name(unused ${file})
endforeach()
# What a plain `scripts/test` builds.
add_custom_target(first_tier)
add_subdirectory(sim)

# What `scripts/test PATH` builds for the Python tests of each folder. A subfolder adds to its
# parent's list.
set(CANOPY_SCRIPT_TARGETS_compat canopyd canopy canopy_c)
set(CANOPY_SCRIPT_TARGETS_embedding canopyd canopy canopy_c guest coroutines_example
  embedding_example feature_flags_example)
set(CANOPY_SCRIPT_TARGETS_gateway canopyd canopy gateway_test_server)
canopy_existing(CANOPY_SCRIPT_TARGETS_sim canopy-sim canopy-sim-planted)
set(CANOPY_SCRIPT_TARGETS_system canopyd canopy canopy_c)
set(CANOPY_SCRIPT_TARGETS_system.groups canopy-sim)
set(CANOPY_SCRIPT_TARGETS_system.http option_client)
set(CANOPY_SCRIPT_TARGETS_system.packaging canopy-bench canopy-sim embedding_example)
set(CANOPY_SCRIPT_TARGETS_system.scale canopy-bench delay-router gateway_test_server)

get_property(libraries GLOBAL PROPERTY CANOPY_LIBRARIES)
foreach(library IN LISTS libraries)
  canopy_tests(${library} DEPENDS ${library})
endforeach()
canopy_existing(with_faults store_test storage_test)
foreach(program IN LISTS with_faults)
  target_link_libraries(${program} PRIVATE canopy_test_support)
endforeach()
if(TARGET files_test)
  target_link_libraries(files_test PRIVATE canopy_node)
endif()
if(TARGET client_test)
  target_sources(client_test PRIVATE support/cluster/client.cpp support/cluster/cluster.cpp
    support/cluster/process.cpp)
  target_link_libraries(client_test PRIVATE canopy_node)
  add_dependencies(client_test canopyd)
endif()
add_subdirectory(gateway)
canopy_existing(tools_common canopy_tools_common)
canopy_tests(tools FOLDERS tools/* tools/*/* tools/*/*/* DEPENDS web LIBS ${tools_common})
canopy_tests(system FOLDERS system/* support/cluster DEPENDS web PROGRAMS canopyd canopy)
canopy_tests(compat DEPENDS web)
canopy_tests(embedding)
if(TEST embedding.guest_test)
  add_executable(guest embedding/programs/guest.cpp)
  add_executable(coroutines_example ${PROJECT_SOURCE_DIR}/docs/examples/embedding/coroutines.cpp)
  add_executable(feature_flags_example
    ${PROJECT_SOURCE_DIR}/docs/examples/embedding/feature_flags.cpp)
  foreach(program IN ITEMS guest coroutines_example feature_flags_example)
    target_compile_options(${program} PRIVATE ${CANOPY_TEST_OPTIONS})
    target_link_libraries(${program} PRIVATE canopy::canopy canopy_options)
  endforeach()
endif()
if(TEST system.http.options_test)
  add_executable(option_client system/http/programs/option_client.cpp)
  target_compile_options(option_client PRIVATE ${CANOPY_TEST_OPTIONS})
  target_link_libraries(option_client PRIVATE canopy::node canopy_options)
endif()
if(TEST system.packaging.manual_test)
  # The test runs the program that the manual shows.
  set(page ${PROJECT_SOURCE_DIR}/docs/embedding.md)
  add_custom_command(OUTPUT embedding_example.cpp
    COMMAND sed -e "1,/^...cpp$/d" -e "/^}$/q" ${page} > embedding_example.cpp
    DEPENDS ${page} VERBATIM)
  add_executable(embedding_example ${CMAKE_CURRENT_BINARY_DIR}/embedding_example.cpp)
  target_compile_options(embedding_example PRIVATE ${CANOPY_TEST_OPTIONS})
  target_link_libraries(embedding_example PRIVATE canopy::canopy canopy_options)
endif()
if(NOT TARGET sim_test AND NOT TEST system.scale.canopy_bench_test)
  set_target_properties(canopy_sim ${CANOPY_SCRIPT_TARGETS_sim} canopy-bench
    PROPERTIES EXCLUDE_FROM_ALL ON)
endif()

canopy_precompile(canopy_test_std_headers HEADERS ${CANOPY_STD_HEADERS} <gtest/gtest.h>
  OPTIONS ${CANOPY_TEST_OPTIONS} LIBS GTest::gtest)
canopy_reuse_precompiled(canopy_test_std_headers base_test wire_test pastry_test scribe_test
  store_test queue_test aws_test http_test nats_test connection_test sim_test files_test
  canopy_test_main canopy_test_support)
canopy_precompile(canopy_test_asio_headers HEADERS ${CANOPY_ASIO_HEADERS} <gtest/gtest.h>
  OPTIONS ${CANOPY_TEST_OPTIONS} LIBS GTest::gtest)
canopy_reuse_precompiled(canopy_test_asio_headers io_test links_test node_test storage_test
  gateway_test gateway_test_server clients_test tools_test system_test
  compat_test web_test client_test)

# These compute for minutes.
if(CANOPY_QUICK_BUILD)
  set_source_files_properties(overlay/scribe/mini_net.cpp PROPERTIES
    COMPILE_OPTIONS ${CANOPY_QUICK_OPTIMISATION} SKIP_PRECOMPILE_HEADERS ON)
endif()
canopy_link_first(scribe_test common overlay simulation)
canopy_link_first(sim_test common overlay simulation)
canopy_link_first(pastry_test common overlay simulation)
canopy_link_first(queue_test common storage)

canopy_existing(programs ${CANOPY_FIRST_TIER_PROGRAMS})
add_dependencies(first_tier ${programs})

if(CANOPY_STYLE_CHECKS)
  add_subdirectory(style)
endif()
include(properties.cmake)
canopy_finish_test_files(${CMAKE_CURRENT_SOURCE_DIR})
