# The checks of scripts/, and tests that each of them catches what it is for.

# canopy_check(<name> <script> <argument>...): runs only with `ctest -C Checks`, as in .ci/run.
function(canopy_check name script)
  add_test(NAME style.${name} CONFIGURATIONS Checks
    COMMAND ${PROJECT_SOURCE_DIR}/scripts/${script} ${ARGN})
  set_tests_properties(style.${name} PROPERTIES TIMEOUT 3600 SKIP_RETURN_CODE 77 LABELS check)
endfunction()

# check-headers compiles with what the targets compile with.
get_target_property(boost_includes Boost::headers INTERFACE_INCLUDE_DIRECTORIES)
get_target_property(boost_definitions canopy_boost INTERFACE_COMPILE_DEFINITIONS)
list(REMOVE_ITEM boost_includes /usr/include)
list(TRANSFORM boost_includes PREPEND "-isystem")
list(TRANSFORM boost_definitions PREPEND "-D")
list(JOIN boost_includes " " boost_includes)
list(JOIN boost_definitions " " boost_definitions)

set(header_options
  --compiler ${CMAKE_CXX_COMPILER}
  "--flags=-I${PROJECT_BINARY_DIR}/proto ${boost_includes} ${boost_definitions}")

canopy_check(lint lint --build ${PROJECT_BINARY_DIR})
canopy_check(layers check-layers --libraries ${PROJECT_BINARY_DIR}/src)
canopy_check(format check-format)
canopy_check(style check-style)
canopy_check(public_headers check-headers --public ${header_options})
canopy_check(headers check-headers --full-run-only ${header_options})

canopy_tests(style CHECKS)
