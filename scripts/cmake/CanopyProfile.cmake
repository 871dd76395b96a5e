# Profile-guided and link-time optimisation of the packages. scripts/package builds twice in one
# directory: first with CANOPY_PROFILE=generate, and after running harness.training with
# CANOPY_PROFILE=use. The profile of an object file lies beside it.

set(CANOPY_PROFILE "" CACHE STRING "The step of a profile-guided build with GCC: generate or use")

# canopy_profile(<target>...): lets the profile guide the optimisation of those targets that exist.
function(canopy_profile)
  canopy_existing(targets ${ARGN})
  foreach(target IN LISTS targets)
    if(CANOPY_PROFILE STREQUAL "generate")
      target_compile_options(${target} PRIVATE -fprofile-generate -fprofile-update=single)
      target_compile_definitions(${target} PRIVATE CANOPY_WRITES_PROFILE)
      target_link_options(${target} INTERFACE -fprofile-generate)
    elseif(CANOPY_PROFILE STREQUAL "use")
      # The training has no failures, so code that it has not run is optimised as usual. Threads
      # race on the counters, which makes them slightly inconsistent. The first step has shown the
      # warnings, and further ones would depend on the profile, which differs in each run.
      target_compile_options(${target} PRIVATE
        -fprofile-use -fprofile-partial-training -fprofile-correction -w)
      set_property(TARGET ${target} PROPERTY INTERPROCEDURAL_OPTIMIZATION ON)
      # LLD cannot read GCC's intermediate code.
      target_link_options(${target} INTERFACE -flto=auto -fuse-ld=bfd -w)
    elseif(CANOPY_PROFILE)
      message(FATAL_ERROR "CANOPY_PROFILE must be generate or use.")
    endif()
  endforeach()
endfunction()
