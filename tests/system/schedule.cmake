# Scheduling of the C++ system tests. ctest reads this file after it has discovered them.

# canopy_schedule(<prefix>[|<prefix>...] <property> <value>...)
function(canopy_schedule names)
  string(REPLACE "|" ";" prefixes "${names}")
  foreach(prefix IN LISTS prefixes)
    set(tests "${system_test_TESTS}")
    list(FILTER tests INCLUDE REGEX "^system\\.${prefix}")
    if(tests)
      set_tests_properties(${tests} PROPERTIES ${ARGN})
    elseif(system_test_TESTS)
      message(FATAL_ERROR "No system test starts with ${prefix}.")
    endif()
  endforeach()
endfunction()

# These load many daemons, which miss their deadlines if several such tests overlap.
canopy_schedule("SlowMemberTest" RESOURCE_LOCK heavy_load PROCESSORS 2 COST 50)
# These need all cores, or measure a short time.
canopy_schedule("Ring.OfFifty|Ring.OfAHundred|Daemon.IsUpWithin" RUN_SERIAL ON)

if(NOT "$ENV{CANOPY_TEST_FULL}" STREQUAL "1")
  canopy_schedule("Ring.OfAHundred" DISABLED ON)
  # Beside other tests, its 16 partly optimised daemons fall seconds behind the load.
  canopy_schedule("SlowMemberTest.AClient" RUN_SERIAL ON)
  # tests/sim/cluster has these in virtual time, except for their bound on resident memory.
  canopy_schedule("SlowMemberTest.ALeaf|SlowMemberTest.AForwarder" DISABLED ON)
endif()
