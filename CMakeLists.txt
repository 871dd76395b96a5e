cmake_minimum_required(VERSION 4.4)

project(canopy VERSION 0.7.0 LANGUAGES CXX
        DESCRIPTION "Peer-to-peer publish-subscribe overlay with durable queues")

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16 OR
   CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 22)
  message(FATAL_ERROR "Canopy needs GCC 16 or Clang 22, but ${CMAKE_CXX_COMPILER} is version "
                      "${CMAKE_CXX_COMPILER_VERSION}.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
# Canopy has no modules, and CMake leaves scanned files out of unity builds.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "Kind of build" FORCE)
endif()
# One unit for each library compiles several times as fast as one for each file. A project that
# embeds Canopy gets that too, unless it has made its own choice.
if(NOT PROJECT_IS_TOP_LEVEL AND NOT DEFINED CMAKE_UNITY_BUILD)
  set(CMAKE_UNITY_BUILD ON)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 32)
endif()

list(PREPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/scripts/cmake)
include(CanopyOptions)
include(CanopyDependencies)
include(CanopyTargets)
include(CanopyTestFiles)
include(CanopyPrecompiled)
include(CanopyQuickBuild)
include(CanopyProfile)

enable_testing()
if(CANOPY_TOOLS OR CANOPY_TESTS OR CANOPY_INSTALL)
  add_subdirectory(src)
else()
  add_subdirectory(src EXCLUDE_FROM_ALL)
endif()
if(CANOPY_TOOLS OR CANOPY_TESTS)
  add_subdirectory(tools)
else()
  add_subdirectory(tools EXCLUDE_FROM_ALL)
endif()
add_subdirectory(src/c_api)
if(CANOPY_INSTALL)
  add_subdirectory(scripts/packaging)
endif()
if(CANOPY_TESTS)
  add_subdirectory(tests)
endif()
if(CANOPY_FUZZERS)
  add_subdirectory(tests/fuzz)
endif()
canopy_separate_edited_sources()
