# Records the test files in test-files.tsv of the build directory, for `scripts/test PATH`. A row
# has the file, the prefix of its tests' names, and the targets that they need.

# canopy_register_test_files(<prefix> FILES <file>... [TARGETS <target>...])
function(canopy_register_test_files prefix)
  cmake_parse_arguments(arg "" "" "FILES;TARGETS" ${ARGN})
  list(FILTER arg_FILES INCLUDE REGEX "_test\\.(cpp|py)$")
  list(JOIN arg_TARGETS " " targets)
  set_property(GLOBAL APPEND PROPERTY CANOPY_TEST_FILES ${arg_FILES})
  foreach(file IN LISTS arg_FILES)
    file(REAL_PATH ${file} file)
    set_property(GLOBAL APPEND_STRING PROPERTY CANOPY_TEST_ROWS "${file}\t${prefix}\t${targets}\n")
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
  file(GLOB_RECURSE missing ${folder}/*_test.cpp ${folder}/*_test.py)
  get_property(registered GLOBAL PROPERTY CANOPY_TEST_FILES)
  list(REMOVE_ITEM missing ${registered})
  if(missing)
    list(JOIN missing "\n  " missing)
    message(FATAL_ERROR "These test files would never run:\n  ${missing}\n"
      "Move them to a folder that tests/CMakeLists.txt passes to canopy_tests.")
  endif()
endfunction()
