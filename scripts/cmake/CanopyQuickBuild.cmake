# The quick build (CANOPY_QUICK_BUILD), which saves compile time in two ways:
#
# - Only the sources that optimised-sources.txt lists are optimised.
# - The libraries are merged into a few parts, because each unity unit instantiates the same
#   templates again. A part has one optimised unit, and one plain unit for its other sources.
#
# In other builds, these functions do nothing.

set(CANOPY_QUICK_OPTIMISATION -O1)
set(CANOPY_OPTIMISED_SOURCES)
if(CANOPY_QUICK_BUILD)
  set(listing ${CMAKE_CURRENT_LIST_DIR}/optimised-sources.txt)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${listing})
  file(STRINGS ${listing} patterns REGEX "^[^#]")
  foreach(pattern IN LISTS patterns)
    file(GLOB found CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/${pattern})
    if(NOT found)
      message(FATAL_ERROR "${listing} lists ${pattern}, which does not exist.")
    endif()
    list(APPEND CANOPY_OPTIMISED_SOURCES ${found})
  endforeach()
  # Clang accepts a precompiled header only at the level of optimisation that it was made for.
  canopy_precompile(canopy_optimised_headers HEADERS ${CANOPY_ASIO_HEADERS}
    OPTIONS ${CANOPY_QUICK_OPTIMISATION})
endif()

# canopy_optimise(<target>...): optimises all sources of those targets that exist.
function(canopy_optimise)
  canopy_existing(targets ${ARGN})
  if(NOT CANOPY_QUICK_BUILD)
    return()
  endif()
  foreach(target IN LISTS targets)
    target_compile_options(${target} PRIVATE ${CANOPY_QUICK_OPTIMISATION})
    set_property(TARGET ${target} PROPERTY PRECOMPILE_HEADERS_REUSE_FROM canopy_optimised_headers)
  endforeach()
endfunction()

# canopy_merge(<part> <library>...)
# Moves the sources of those libraries that exist into canopy_<part>_optimised and
# canopy_<part>_plain. The libraries remain as names to link.
function(canopy_merge part)
  list(TRANSFORM ARGN PREPEND canopy_ OUTPUT_VARIABLE libraries)
  canopy_existing(libraries ${libraries})
  if(NOT CANOPY_QUICK_BUILD OR NOT libraries)
    return()
  endif()
  set(sources)
  foreach(library IN LISTS libraries)
    get_target_property(own ${library} SOURCES)
    list(APPEND sources ${own})
    set_target_properties(${library} PROPERTIES SOURCES ${CANOPY_EMPTY_SOURCE}
      DISABLE_PRECOMPILE_HEADERS ON)
    target_link_libraries(${library} PUBLIC canopy_${part}_optimised canopy_${part}_plain)
  endforeach()
  set_source_files_properties(${sources} PROPERTIES SKIP_UNITY_BUILD_INCLUSION OFF)

  set(plain ${sources})
  list(REMOVE_ITEM plain ${CANOPY_OPTIMISED_SOURCES})
  set(optimised ${sources})
  list(REMOVE_ITEM optimised ${plain})
  foreach(unit IN ITEMS optimised plain)
    canopy_static_library(canopy_${part}_${unit} ${CANOPY_EMPTY_SOURCE} ${${unit}})
    target_link_libraries(canopy_${part}_${unit} PUBLIC ${libraries})
  endforeach()
  canopy_reuse_precompiled(canopy_asio_headers canopy_${part}_plain)
  canopy_optimise(canopy_${part}_optimised)
endfunction()

# canopy_link_first(<program> <part>...)
# The linker keeps the first copy of an inline function or template. This puts the optimised units
# of these parts ahead of everything else, so that they never call an unoptimised copy.
function(canopy_link_first program)
  if(CANOPY_OPTIMISE_OVERLAY AND "overlay" IN_LIST ARGN AND NOT "simulation" IN_LIST ARGN)
    list(APPEND ARGN simulation)
  endif()
  list(TRANSFORM ARGN REPLACE "(.+)" "canopy_\\1_optimised" OUTPUT_VARIABLE libraries)
  canopy_existing(libraries ${libraries})
  if(NOT libraries OR NOT TARGET ${program})
    return()
  endif()
  target_link_libraries(${program} PRIVATE ${libraries})
  list(TRANSFORM libraries REPLACE "(.+)" "$<TARGET_FILE:\\1>")
  # With the standard library early, a call of std::string does not pull in a unit that has a copy.
  target_link_options(${program} PRIVATE
    -Wl,--whole-archive ${libraries} -Wl,--no-whole-archive -lstdc++)
endfunction()
