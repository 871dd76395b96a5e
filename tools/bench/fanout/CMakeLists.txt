# The workers of `scripts/bench fanout`, `links` and `values`. Build the target fanout-workers.

add_library(fanout_harness STATIC line_pipe.cpp message_source.cpp tally.cpp worker.cpp)
target_include_directories(fanout_harness PUBLIC ${PROJECT_SOURCE_DIR}/tools)
target_link_libraries(fanout_harness PUBLIC fmt::fmt canopy_options canopy_warnings)

function(fanout_worker name)
  add_executable(fanout-${name} ${name}_worker.cpp)
  target_link_libraries(fanout-${name} PRIVATE fanout_harness ${ARGN})
endfunction()

fanout_worker(canopy canopy::node)
canopy_optimise(fanout_harness fanout-canopy)
canopy_profile(fanout_harness)
# The other workers do not link Asio, which the precompiled header needs.
set_property(TARGET fanout_harness PROPERTY DISABLE_PRECOMPILE_HEADERS ON)
canopy_link_first(fanout-canopy common overlay node)
fanout_worker(watch_canopy canopy::node)
add_custom_target(fanout-workers DEPENDS fanout-canopy fanout-watch_canopy)

# fanout_optional_worker(<name> <header> <library>): a worker, if its client library is installed.
function(fanout_optional_worker name header library)
  set(prefix ${PROJECT_SOURCE_DIR}/build/deps/${name})
  find_path(CANOPY_${name}_INCLUDE ${header} HINTS ${prefix}/include)
  find_library(CANOPY_${name}_LIBRARY ${library} HINTS ${prefix}/lib)
  if(CANOPY_${name}_INCLUDE AND CANOPY_${name}_LIBRARY)
    fanout_worker(${name} ${CANOPY_${name}_LIBRARY})
    target_include_directories(fanout-${name} SYSTEM PRIVATE ${CANOPY_${name}_INCLUDE})
    add_dependencies(fanout-workers fanout-${name})
  endif()
endfunction()

fanout_optional_worker(nats nats/nats.h nats)
fanout_optional_worker(watch_nats nats/nats.h nats)
fanout_optional_worker(zenoh zenoh.h zenohc)
