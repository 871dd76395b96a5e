# With CANOPY_QUICK_BUILD, code that takes little of the programs' time is optimised less. Without
# it, these functions do nothing.

# Nearly all of the gain from -O2 comes from inlining. These passes take a quarter of GCC's time.
set(CANOPY_SLOW_PASSES)
if(CANOPY_QUICK_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  set(passes code-hoisting expensive-optimizations gcse ipa-cp ipa-icf ipa-modref ipa-sra
    partial-inlining schedule-insns2 thread-jumps tree-pre tree-pta tree-vrp)
  list(TRANSFORM passes PREPEND -f OUTPUT_VARIABLE CANOPY_SLOW_PASSES)
  list(TRANSFORM passes PREPEND -fno-)
  # These warnings depend on what the optimiser can prove.
  set(unsure stringop-overread format-truncation free-nonheap-object nonnull)
  list(TRANSFORM unsure PREPEND -Wno-)
  target_compile_options(canopy_options INTERFACE ${passes})
  target_compile_options(canopy_warnings INTERFACE ${unsure})
endif()

# canopy_optimise_fully(<source>...): for the loops that run for every message of a batch.
function(canopy_optimise_fully)
  if(CANOPY_SLOW_PASSES)
    # GCC 12 crashes on a precompiled header that was made without those passes.
    set_source_files_properties(${ARGN} PROPERTIES COMPILE_OPTIONS "${CANOPY_SLOW_PASSES}"
      SKIP_PRECOMPILE_HEADERS ON)
  endif()
endfunction()

# canopy_optimise_less(<option> <target>...)
# -Og compiles as fast as -O0, which emits every inline function and needs its own precompiled
# headers.
function(canopy_optimise_less level)
  if(NOT CANOPY_QUICK_BUILD)
    return()
  endif()
  foreach(target IN LISTS ARGN)
    target_compile_options(${target} PRIVATE ${level})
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
