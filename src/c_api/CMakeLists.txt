# libcanopy.so.1, the C library. It links the same static libraries as the programs.

canopy_sources(sources src FOLDERS c_api PATTERNS *.cpp)
add_library(canopy_c SHARED ${sources})
add_library(canopy::c ALIAS canopy_c)
set(exports ${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
set_target_properties(canopy_c PROPERTIES
  OUTPUT_NAME canopy EXPORT_NAME c SOVERSION 1
  VERSION 1.${PROJECT_VERSION_MINOR}.${PROJECT_VERSION_PATCH}
  LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib
  DEFINE_SYMBOL "" UNITY_BUILD_BATCH_SIZE 0 LINK_DEPENDS ${exports})
if(NOT CANOPY_TOOLS AND NOT CANOPY_TESTS AND NOT CANOPY_INSTALL)
  set_target_properties(canopy_c PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
target_include_directories(canopy_c PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>)

# canopy_static gives it its own fmt and spdlog.
canopy_existing(below canopy_daemon canopy_gateway)
target_link_libraries(canopy_c PRIVATE ${below} canopy_static canopy_options canopy_warnings)
if(CANOPY_GROUPS_ONLY)
  target_compile_definitions(canopy_c PRIVATE CANOPY_GROUPS_ONLY)
endif()
# Its threads and its handler for fork() cannot be unloaded.
target_link_options(canopy_c PRIVATE
  LINKER:--version-script=${exports},-z,nodelete,--as-needed,--gc-sections)
if(CANOPY_PRIVATE_RUNTIME)
  target_link_options(canopy_c PRIVATE -static-libstdc++)
endif()
if(NOT CANOPY_SANITIZE)
  target_link_options(canopy_c PRIVATE LINKER:--no-undefined)
endif()
canopy_reuse_precompiled(canopy_asio_headers canopy_c)
canopy_link_first(canopy_c common overlay node storage gateway)
