# Records the test files in test-files.tsv of the build directory, for `scripts/test PATH`. A row
# has the file, the name of its test, and the targets that it needs. The functions take paths below
# tests/.

# canopy_test_name(<out> <file>): an unknown file is an error.
function(canopy_test_name out file)
  if(NOT EXISTS ${PROJECT_SOURCE_DIR}/tests/${file} OR NOT file MATCHES "^(.*_test)\\.(cpp|py)$")
    message(FATAL_ERROR "There is no test tests/${file}.")
  endif()
  string(REPLACE / . name ${CMAKE_MATCH_1})
  set(${out} ${name} PARENT_SCOPE)
endfunction()

# canopy_register_test_file(<file> <target>...)
function(canopy_register_test_file file)
  canopy_test_name(name ${file})
  list(JOIN ARGN " " targets)
  set_property(GLOBAL APPEND PROPERTY CANOPY_TEST_FILES ${PROJECT_SOURCE_DIR}/tests/${file})
  file(REAL_PATH ${PROJECT_SOURCE_DIR}/tests/${file} path)
  set_property(GLOBAL APPEND_STRING PROPERTY CANOPY_TEST_ROWS "${path}\t${name}\t${targets}\n")
endfunction()

# canopy_test_properties(<property> <value>... FILES <file>...)
# Sets ctest properties of those tests that this build has.
function(canopy_test_properties)
  cmake_parse_arguments(arg "" "" "FILES" ${ARGN})
  foreach(file IN LISTS arg_FILES)
    canopy_test_name(test ${file})
    if(TEST ${test})
      set_tests_properties(${test} PROPERTIES ${arg_UNPARSED_ARGUMENTS})
    endif()
  endforeach()
endfunction()

# canopy_finish_test_files(<folder>)
# Writes the table. In a build with all tests, a test file that is not in it is an error.
function(canopy_finish_test_files folder)
  get_property(rows GLOBAL PROPERTY CANOPY_TEST_ROWS)
  file(WRITE ${PROJECT_BINARY_DIR}/test-files.tsv "${rows}")
  if(CANOPY_TEST_FOLDERS OR NOT CANOPY_STYLE_CHECKS)
    return()
  endif()
  file(GLOB_RECURSE missing CONFIGURE_DEPENDS ${folder}/*_test.cpp ${folder}/*_test.py)
  get_property(registered GLOBAL PROPERTY CANOPY_TEST_FILES)
  list(REMOVE_ITEM missing ${registered})
  if(missing)
    list(JOIN missing "\n  " missing)
    message(FATAL_ERROR "These test files would never run:\n  ${missing}\n"
      "Move them to a folder that tests/CMakeLists.txt passes to canopy_tests.")
  endif()
endfunction()
