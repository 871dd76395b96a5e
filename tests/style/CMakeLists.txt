# The checks of scripts/ as tests, and tests that each of them catches what it is for.

function(canopy_check name)
  add_test(NAME style.${name} COMMAND ${PROJECT_SOURCE_DIR}/scripts/check-${name} ${ARGN})
  set_tests_properties(style.${name} PROPERTIES TIMEOUT 600 LABELS style)
endfunction()

# check-headers compiles with what the targets compile with.
get_target_property(boost_includes Boost::headers INTERFACE_INCLUDE_DIRECTORIES)
get_target_property(boost_definitions canopy_boost INTERFACE_COMPILE_DEFINITIONS)
list(REMOVE_ITEM boost_includes /usr/include)
list(TRANSFORM boost_includes PREPEND "-isystem")
list(TRANSFORM boost_definitions PREPEND "-D")
list(JOIN boost_includes " " boost_includes)
list(JOIN boost_definitions " " boost_definitions)

canopy_check(layers)
canopy_check(format)
canopy_check(style)
set(header_options
  --compiler ${CMAKE_CXX_COMPILER}
  --scratch ${PROJECT_BINARY_DIR}/headers
  "--flags=-I${PROJECT_BINARY_DIR}/proto ${boost_includes} ${boost_definitions}")
canopy_check(headers --full-run-only ${header_options})
add_test(NAME style.public_headers
  COMMAND ${PROJECT_SOURCE_DIR}/scripts/check-headers --public ${header_options})
set_tests_properties(style.headers style.public_headers PROPERTIES
  TIMEOUT 3600 SKIP_RETURN_CODE 77 LABELS style RESOURCE_LOCK header_scratch)

# The high cost makes ctest start this long test first.
add_test(NAME style.lint
  COMMAND ${PROJECT_SOURCE_DIR}/scripts/lint --build ${PROJECT_BINARY_DIR} --jobs 1)
set_tests_properties(style.lint PROPERTIES TIMEOUT 1500 COST 1000 LABELS style)

canopy_tests(style)
