# The programs: each a thin main over a library. tools/common holds what several of them share.

# The command has two units: what `publish --lines` and `join` run for each message, and the rest.
canopy_program(canopy DEPENDS clients LIBS canopy_tools_common)
set(hot
  commands/join/consumer_position commands/join/join
  commands/join/join_delivery commands/join/join_printer commands/join/subscriber_output
  commands/publish/publish commands/publish/publish_report
  daemon/client input/input output/line_tally output/output output/payload_format output/values
  process/stop_signals)
list(TRANSFORM hot REPLACE "(.+)" "${PROJECT_SOURCE_DIR}/tools/canopy/\\1.cpp")
get_target_property(cold canopy SOURCES)
list(REMOVE_ITEM cold ${hot})
set_target_properties(canopy PROPERTIES SOURCES "${hot}")
add_library(canopy_commands STATIC ${cold})
set_target_properties(canopy_commands PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
target_link_libraries(canopy_commands PRIVATE canopy_clients canopy_tools_common canopy_warnings)
# Commands register themselves, so nothing refers to their objects.
target_link_libraries(canopy PRIVATE -Wl,--whole-archive canopy_commands -Wl,--no-whole-archive)

file(GLOB common CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tools/common/*.cpp)
if(common)
  canopy_existing(below canopy_base)
  add_library(canopy_tools_common STATIC ${common})
  target_include_directories(canopy_tools_common PUBLIC
    ${PROJECT_SOURCE_DIR}/tools ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/include)
  target_link_libraries(canopy_tools_common
    PUBLIC canopy_options canopy_boost ${below}
    PRIVATE CLI11::CLI11 canopy_warnings)
endif()
canopy_existing(shared canopy_tools_common)

canopy_program(canopyd DEPENDS daemon web LIBS ${shared})
canopy_program(canopy-sim DEPENDS sim LIBS ${shared})
if(CANOPY_GROUPS_ONLY)
  target_compile_definitions(canopyd PRIVATE CANOPY_GROUPS_ONLY)
else()
  canopy_program(bench/canopy-bench DEPENDS aws LIBS ${shared})
endif()

# With their own copy of fmt and spdlog, the packaged programs also run on later Debian releases.
# They need their own C++ runtime because Debian's is older than the compiler's.
add_library(canopy_static OBJECT EXCLUDE_FROM_ALL static/fmt_and_spdlog.cpp)
target_link_libraries(canopy_static PRIVATE canopy_options spdlog::spdlog)
foreach(program IN ITEMS canopyd canopy)
  if(CANOPY_PRIVATE_RUNTIME)
    target_link_libraries(${program} PRIVATE canopy_static)
    target_link_options(${program} PRIVATE -static-libstdc++)
  endif()
  target_link_options(${program} PRIVATE LINKER:--as-needed)
endforeach()

canopy_reuse_precompiled(canopy_std_headers canopy_tools_common canopy-sim canopy-bench)
canopy_reuse_precompiled(canopy_asio_headers canopyd canopy canopy_commands)

# Unoptimised, the parser of the command line would triple the time that a program takes to start.
canopy_optimise(canopy canopy_tools_common)
canopy_link_first(canopy common overlay node)
canopy_link_first(canopy-sim common overlay simulation)
canopy_link_first(canopyd common overlay node storage gateway)

if(PROJECT_IS_TOP_LEVEL)
  canopy_program(bench/delay-router)
  add_subdirectory(bench/fanout EXCLUDE_FROM_ALL)
endif()

# The tests start the command many thousand times, and loading these would take two fifths of a run.
if(CANOPY_QUICK_BUILD)
  target_link_options(canopy PRIVATE -l:libssl.a -l:libcrypto.a -l:libprotobuf-lite.a)
endif()
# Symbol lookup is a quarter of the command's start-up, and most lookups end in these libraries.
target_link_options(canopy PRIVATE
  $<$<NOT:$<BOOL:${CANOPY_QUICK_BUILD}>>:$<TARGET_FILE:OpenSSL::Crypto>>
  $<$<NOT:$<BOOL:${CANOPY_PRIVATE_RUNTIME}>>:-lstdc++>)
