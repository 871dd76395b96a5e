# Functions that turn folders into targets. A folder without sources yields no target, silently, so
# that a layer, a program or a test can be added by adding files alone.

# For targets that have no code of their own.
set(CANOPY_EMPTY_SOURCE ${PROJECT_BINARY_DIR}/empty.cpp)
file(CONFIGURE OUTPUT ${CANOPY_EMPTY_SOURCE} CONTENT "")

# canopy_existing(<out> <target>...): those of the targets that exist.
function(canopy_existing out)
  set(found)
  foreach(target IN LISTS ARGN)
    if(TARGET ${target})
      list(APPEND found ${target})
    endif()
  endforeach()
  set(${out} ${found} PARENT_SCOPE)
endfunction()

# canopy_sources(<out> <root> FOLDERS <folder>... PATTERNS <glob>...)
# The matching files, sorted by file name so that moving one does not regroup the unity units.
function(canopy_sources out root)
  cmake_parse_arguments(arg "" "" "FOLDERS;PATTERNS" ${ARGN})
  set(sources)
  foreach(folder IN LISTS arg_FOLDERS)
    list(TRANSFORM arg_PATTERNS PREPEND ${PROJECT_SOURCE_DIR}/${root}/${folder}/
         OUTPUT_VARIABLE patterns)
    file(GLOB found CONFIGURE_DEPENDS ${patterns})
    list(APPEND sources ${found})
  endforeach()
  list(SORT sources COMPARE FILE_BASENAME)
  set(${out} ${sources} PARENT_SCOPE)
endfunction()

# canopy_static_library(<target> <source>...)
function(canopy_static_library target)
  add_library(${target} STATIC ${ARGN})
  # Each further unity unit would instantiate the same templates again.
  set_target_properties(${target} PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
  target_include_directories(${target} PUBLIC
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include> $<BUILD_INTERFACE:${CANOPY_GENERATED_HEADERS}>)
  target_link_libraries(${target} PUBLIC canopy_boost
    PRIVATE $<BUILD_INTERFACE:canopy_options> $<BUILD_INTERFACE:canopy_warnings>)
endfunction()

# canopy_library(<name> FOLDERS <glob>... [DEPENDS <library>...] [LIBS <target>...])
# The sources in these folders of src/ -> static library canopy_<name>.
function(canopy_library name)
  cmake_parse_arguments(arg "" "" "FOLDERS;DEPENDS;LIBS" ${ARGN})
  set_property(GLOBAL APPEND PROPERTY CANOPY_LIBRARIES ${name})
  set_property(GLOBAL PROPERTY CANOPY_FOLDERS_${name} ${arg_FOLDERS})
  canopy_sources(sources src FOLDERS ${arg_FOLDERS} PATTERNS *.cpp)
  list(TRANSFORM arg_DEPENDS PREPEND canopy_)
  canopy_existing(below ${arg_DEPENDS})
  canopy_static_library(canopy_${name} ${sources})
  target_link_libraries(canopy_${name} PUBLIC ${below} ${arg_LIBS})
endfunction()

# canopy_separate_planted_sources(<target>...)
# Gives the sources that know of planted bugs their own unity unit, and lists them in the global
# property CANOPY_PLANTED_SOURCES. Builds without tests do so too, and thus have the same objects.
function(canopy_separate_planted_sources)
  foreach(target IN LISTS ARGN)
    set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
    get_target_property(sources ${target} SOURCES)
    foreach(source IN LISTS sources)
      file(STRINGS ${source} mentions REGEX "planted_bug")
      set(unit other)
      if(source MATCHES "overlay/(interest|channel|delivery|peer)/")
        set(unit upper)
      endif()
      if(source MATCHES "scribe/direct/")
        set(unit direct)
      endif()
      if(mentions)
        set_property(GLOBAL APPEND PROPERTY CANOPY_PLANTED_SOURCES ${source})
        set(unit planted)
      endif()
      # An object that is replaced must hold nothing else, or both versions would be linked.
      set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${unit})
    endforeach()
  endforeach()
endfunction()

# canopy_protobuf(<target>)
# proto/**/*.proto -> static library of generated code, included as "<path below proto>.pb.h".
function(canopy_protobuf target)
  file(GLOB_RECURSE protos CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}/proto
       ${PROJECT_SOURCE_DIR}/proto/*.proto)
  if(NOT protos)
    return()
  endif()
  set(out ${PROJECT_BINARY_DIR}/proto)
  file(MAKE_DIRECTORY ${out})
  set(generated)
  foreach(proto IN LISTS protos)
    string(REGEX REPLACE "\\.proto$" "" stem ${proto})
    add_custom_command(
      OUTPUT ${out}/${stem}.pb.cc ${out}/${stem}.pb.h
      COMMAND protobuf::protoc --proto_path=${PROJECT_SOURCE_DIR}/proto --cpp_out=${out} ${proto}
      DEPENDS ${PROJECT_SOURCE_DIR}/proto/${proto} protobuf::protoc
      COMMENT "Generating ${stem}.pb.cc"
      VERBATIM)
    list(APPEND generated ${out}/${stem}.pb.cc ${out}/${stem}.pb.h)
  endforeach()
  add_library(${target} STATIC ${generated})
  target_include_directories(${target} SYSTEM PUBLIC $<BUILD_INTERFACE:${out}>)
  target_link_libraries(${target}
    PUBLIC protobuf::libprotobuf-lite
    PRIVATE canopy_boost fmt::fmt $<BUILD_INTERFACE:canopy_options>)
endfunction()

# canopy_program(<folder> [DEPENDS <layer>...] [LIBS <target>...])
# The sources below tools/<folder> -> a program with the name of that folder.
function(canopy_program folder)
  get_filename_component(name ${folder} NAME)
  cmake_parse_arguments(arg "" "" "DEPENDS;LIBS" ${ARGN})
  canopy_sources(sources tools FOLDERS ${folder} ${folder}/* ${folder}/*/* PATTERNS *.cpp)
  if(NOT sources)
    return()
  endif()
  list(TRANSFORM arg_DEPENDS PREPEND canopy_)
  canopy_existing(below ${arg_DEPENDS})
  add_executable(${name} ${sources})
  set_target_properties(${name} PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR}/tools ${PROJECT_SOURCE_DIR}/src
                             ${PROJECT_SOURCE_DIR}/include)
  target_link_libraries(${name} PRIVATE ${below} ${arg_LIBS} canopy_options canopy_warnings)
endfunction()

# Tests need not run fast, and compile a quarter faster so.
set(CANOPY_TEST_OPTIONS "$<$<CONFIG:Release>:-O1;-g0>" CACHE STRING "Compiler options for tests")

# The time limit of a test file, in seconds. scripts/test configures before every run.
set(CANOPY_TEST_TIMEOUT 600)
if(CANOPY_SANITIZE OR "$ENV{CANOPY_TEST_FULL}" STREQUAL "1")
  set(CANOPY_TEST_TIMEOUT 1800)
endif()

# Tests in these folders depend on real clocks. scripts/test gives them priority over the others.
set(CANOPY_REALTIME_FOLDERS io http store links aws node storage gateway clients nats web tools
  system compat embedding client)
# Each of them has a private network, except for these, which download packages.
set(CANOPY_ONLINE_TESTS debian_build_test debian_service_test package_upgrade_test procedures_test
  release_test wheel_test)

# canopy_add_test(<file> <label> COMMAND <word>... [TARGETS <target>...])
# Registers a file of tests/ as one test, which is named by its path and needs these targets.
# tests/tiers.cmake decides whether it needs `ctest -C All`. The label `check` needs `-C Checks`.
function(canopy_add_test file label)
  cmake_parse_arguments(arg "" "" "COMMAND;TARGETS" ${ARGN})
  canopy_test_name(name ${file})
  canopy_register_test_file(${file} ${arg_TARGETS})
  set(environment
    PYTHONPATH=${PROJECT_SOURCE_DIR}/scripts:${PROJECT_SOURCE_DIR}/tests
    CANOPY_BIN_DIR=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}
    CANOPY_SOURCE_DIR=${PROJECT_SOURCE_DIR}
    CANOPY_BUILD_DIR=${PROJECT_BINARY_DIR}
    CANOPY_SANITIZE=${CANOPY_SANITIZE})
  # The other tests have a low priority, and may get almost no time until the real-time tests end.
  set(timeout 1800)
  set(needs_listing OFF)
  if(label MATCHES "^realtime")
    set(timeout ${CANOPY_TEST_TIMEOUT})
    cmake_path(GET file STEM stem)
    if(NOT stem IN_LIST CANOPY_ONLINE_TESTS)
      list(PREPEND arg_COMMAND ${PROJECT_SOURCE_DIR}/tests/support/private_network.sh)
    endif()
    if(NOT file IN_LIST CANOPY_FAILURE_DETECTION_TESTS)
      list(APPEND environment ${CANOPY_PATIENT_TIMERS})
    endif()
    if(file MATCHES "^system/|\\.py$")
      set(needs_listing ON)
    endif()
  endif()
  set(configurations "")
  if(label STREQUAL "check")
    set(configurations CONFIGURATIONS Checks)
  elseif(file IN_LIST CANOPY_LONG_SIMULATIONS OR
         (needs_listing AND NOT file IN_LIST CANOPY_FIRST_TIER))
    set(configurations CONFIGURATIONS All Checks)
  elseif(file MATCHES "\\.cpp$")
    add_dependencies(first_tier ${arg_TARGETS})
  endif()
  add_test(NAME ${name} ${configurations} COMMAND ${arg_COMMAND})
  set_tests_properties(${name} PROPERTIES
    TIMEOUT ${timeout} SKIP_RETURN_CODE 77 LABELS ${label} ENVIRONMENT "${environment}")
endfunction()

# canopy_tests(<folder> [FOLDERS <glob>...] [DEPENDS <layer>...] [LIBS <target>...]
#              [PROGRAMS <target>...] [CHECKS])
# Takes FOLDERS of tests/: by default those that mirror the library of this name, or else <folder>.
# Their *.cpp files become the program <folder>_test, which starts PROGRAMS. Each *_test.cpp and
# *_test.py is one test. With CHECKS, they run with the style checks of .ci/run, and not in
# scripts/test.
function(canopy_tests folder)
  cmake_parse_arguments(arg "CHECKS" "" "FOLDERS;DEPENDS;LIBS;PROGRAMS" ${ARGN})
  if(CANOPY_TEST_FOLDERS AND NOT folder IN_LIST CANOPY_TEST_FOLDERS)
    return()
  endif()
  set(label ${folder})
  if(arg_CHECKS)
    set(label check)
  elseif(folder IN_LIST CANOPY_REALTIME_FOLDERS)
    set(label realtime-${folder})
  endif()
  get_property(folders GLOBAL PROPERTY CANOPY_FOLDERS_${folder})
  if(arg_FOLDERS)
    set(folders ${arg_FOLDERS})
  elseif(NOT folders)
    set(folders ${folder})
  endif()
  canopy_sources(sources tests FOLDERS ${folders} PATTERNS *.cpp)
  list(FILTER sources EXCLUDE REGEX /planted/)
  if(sources)
    list(TRANSFORM arg_DEPENDS PREPEND canopy_)
    canopy_existing(below ${arg_DEPENDS})
    add_executable(${folder}_test ${sources})
    target_include_directories(${folder}_test PRIVATE ${PROJECT_SOURCE_DIR}/tests
                               ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/include)
    target_compile_definitions(${folder}_test PRIVATE
      CANOPY_TEST_DATA_DIR="${PROJECT_SOURCE_DIR}/tests/data"
      CANOPY_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
    target_link_libraries(${folder}_test PRIVATE
      ${below} ${arg_LIBS} canopy_test_main canopy_options canopy_warnings)
    target_compile_options(${folder}_test PRIVATE ${CANOPY_TEST_OPTIONS})
    canopy_existing(programs ${arg_PROGRAMS})
    if(programs)
      add_dependencies(${folder}_test ${programs})
    endif()
  endif()
  list(FILTER sources INCLUDE REGEX "_test\\.cpp$")
  foreach(source IN LISTS sources)
    cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR}/tests OUTPUT_VARIABLE file)
    canopy_add_test(${file} ${label} TARGETS ${folder}_test
      COMMAND $<TARGET_FILE:${folder}_test> --file tests/${file})
  endforeach()

  canopy_sources(scripts tests FOLDERS ${folder} ${folders} PATTERNS *_test.py)
  list(REMOVE_DUPLICATES scripts)
  foreach(script IN LISTS scripts)
    cmake_path(RELATIVE_PATH script BASE_DIRECTORY ${PROJECT_SOURCE_DIR}/tests OUTPUT_VARIABLE file)
    cmake_path(GET file PARENT_PATH subfolder)
    string(REPLACE / . subfolder ${subfolder})
    canopy_add_test(${file} ${label} COMMAND ${Python3_EXECUTABLE} ${script}
      TARGETS ${CANOPY_SCRIPT_TARGETS_${folder}} ${CANOPY_SCRIPT_TARGETS_${subfolder}})
    canopy_test_properties(COST 10 FILES ${file})
  endforeach()
endfunction()

# Compiles the files that edited-sources.txt in the build directory lists outside their unity
# units, so that another edit recompiles only that file. `scripts/test PATH` maintains the list.
function(canopy_separate_edited_sources)
  if(NOT EXISTS ${PROJECT_BINARY_DIR}/edited-sources.txt)
    return()
  endif()
  file(STRINGS ${PROJECT_BINARY_DIR}/edited-sources.txt edited)
  list(TRANSFORM edited PREPEND ${PROJECT_SOURCE_DIR}/)
  get_directory_property(directories SUBDIRECTORIES)
  if(edited)
    set_source_files_properties(${edited} DIRECTORY ${directories}
      PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  endif()
endfunction()
