# Scheduling of the C++ system tests. ctest reads this file after it has discovered them.

# canopy_schedule(<regex> <property> <value>...)
function(canopy_schedule pattern)
  foreach(test IN LISTS system_test_TESTS)
    if(test MATCHES "^system\\.(${pattern})")
      set_tests_properties("${test}" PROPERTIES ${ARGN})
    endif()
  endforeach()
endfunction()

# These load many daemons, which miss their deadlines if several such tests overlap.
canopy_schedule("SlowMemberTest" RESOURCE_LOCK heavy_load PROCESSORS 2 COST 50)
# These need all cores, or measure a short time.
canopy_schedule("Ring.OfFifty|Ring.OfAHundred|Daemon.IsUpWithin" RUN_SERIAL ON)

if(NOT "$ENV{CANOPY_TEST_FULL}" STREQUAL "1")
  canopy_schedule("Ring.OfAHundred" DISABLED ON)
  # tests/sim/cluster has these in virtual time, except for their bound on resident memory.
  canopy_schedule("SlowMemberTest.ALeaf|SlowMemberTest.AForwarder" DISABLED ON)
endif()
