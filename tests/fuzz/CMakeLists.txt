# libFuzzer targets for the parsers of outside bytes: tests/fuzz/<layer>_<thing>.cpp. As a test of
# ctest each runs for a few seconds; by hand it runs as long as one likes:
# build/fuzz/bin/fuzz_<layer>_<thing> FOUND tests/fuzz/corpus/<layer>_<thing>. It starts from the
# valid inputs in the second folder, if there is one, and keeps what it finds in the first.

set(seconds 20)

file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cpp)
foreach(source IN LISTS sources)
  cmake_path(GET source STEM name)
  string(REGEX MATCH "^[a-z]+" layer ${name})
  if(NOT TARGET canopy_${layer})
    set(layer queue)
  endif()
  add_executable(fuzz_${name} ${source})
  target_link_libraries(fuzz_${name} PRIVATE canopy_${layer} canopy_options canopy_warnings)
  target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  set(found ${CMAKE_CURRENT_BINARY_DIR}/found/${name})
  file(MAKE_DIRECTORY ${found})
  set(corpus ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  if(NOT IS_DIRECTORY ${corpus})
    set(corpus "")
  endif()
  add_test(NAME fuzz.${name}
           COMMAND fuzz_${name} -max_total_time=${seconds} -rss_limit_mb=512 -timeout=5 ${found}
                   ${corpus})
  set_tests_properties(fuzz.${name} PROPERTIES TIMEOUT 120 LABELS fuzz)
endforeach()
