# canopy-sim-planted: canopy-sim with bugs planted in the protocol, which scenarios and checkers must
# catch. Those sources that know of planted bugs are compiled anew and take precedence over their
# layers' libraries; everything else is that of canopy-sim.
function(canopy_sim_with_planted_bugs)
  get_property(planted GLOBAL PROPERTY CANOPY_PLANTED_SOURCES)
  canopy_existing(shared canopy_tools_common)
  add_executable(canopy-sim-planted
    planted/planted_bugs.cpp $<TARGET_OBJECTS:canopy-sim> ${planted})
  target_include_directories(canopy-sim-planted PRIVATE ${PROJECT_SOURCE_DIR}/src)
  target_compile_definitions(canopy-sim-planted PRIVATE CANOPY_PLANTED_BUGS)
  target_link_libraries(canopy-sim-planted PRIVATE
    canopy_sim ${shared} canopy_options canopy_warnings)
  canopy_reuse_precompiled(canopy_std_headers canopy-sim-planted)
endfunction()

# The quick build merges those sources with others, so they cannot be replaced there.
if(TARGET canopy-sim AND NOT CANOPY_QUICK_BUILD)
  canopy_sim_with_planted_bugs()
endif()
