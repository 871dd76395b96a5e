# With CANOPY_QUICK_BUILD, code that takes little of the programs' time is optimised less. Without
# it, these functions do nothing.

# canopy_optimise_less(<option> <target>...)
# -Og compiles as fast as -O0, which emits every inline function and needs its own precompiled
# headers.
function(canopy_optimise_less level)
  if(NOT CANOPY_QUICK_BUILD)
    return()
  endif()
  # These warnings depend on what the optimiser can prove.
  set(unsure stringop-overread format-truncation free-nonheap-object nonnull)
  list(TRANSFORM unsure PREPEND -Wno-error=)
  foreach(target IN LISTS ARGN)
    target_compile_options(${target} PRIVATE ${level} "$<$<CXX_COMPILER_ID:GNU>:${unsure}>")
  endforeach()
endfunction()

# canopy_link_first(<program> <library>...)
# The linker keeps the first copy of an inline function or template. This puts all of these
# libraries ahead of the program's own objects, so that they never call a less optimised copy.
function(canopy_link_first program)
  if(NOT CANOPY_QUICK_BUILD OR NOT TARGET ${program})
    return()
  endif()
  list(TRANSFORM ARGN PREPEND canopy_ OUTPUT_VARIABLE libraries)
  canopy_existing(libraries ${libraries})
  list(TRANSFORM libraries REPLACE "(.+)" "$<TARGET_FILE:\\1>")
  target_link_options(${program} PRIVATE -Wl,--whole-archive ${libraries} -Wl,--no-whole-archive)
endfunction()
