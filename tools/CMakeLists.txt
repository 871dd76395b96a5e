# The programs: each a thin main over a library. tools/common holds what several of them share.

# It takes longest to compile, so it comes first and in two units, which keeps both cores busy.
canopy_program(canopy DEPENDS clients LIBS canopy_tools_common)
set_target_properties(canopy PROPERTIES UNITY_BUILD_BATCH_SIZE 32)
# Beast and Asio's TLS stream compile slowly.
set_source_files_properties(canopy/remote/tunnel.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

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
  canopy_program(canopy-bench DEPENDS aws LIBS ${shared})
endif()

# With their own copy of fmt and spdlog, the packaged programs also run on later Debian releases.
add_library(canopy_static OBJECT static/fmt_and_spdlog.cpp)
target_link_libraries(canopy_static PRIVATE canopy_options spdlog::spdlog)
foreach(program IN ITEMS canopyd canopy)
  target_link_libraries(${program} PRIVATE canopy_static)
  target_link_options(${program} PRIVATE LINKER:--as-needed)
endforeach()

canopy_reuse_precompiled(canopy_base canopy_tools_common canopy-sim canopy-bench)
canopy_reuse_precompiled(canopy_io canopyd canopy)

if(PROJECT_IS_TOP_LEVEL)
  canopy_program(delay-router)
  add_subdirectory(bench-fanout EXCLUDE_FROM_ALL)
endif()
