# canopy-sim-planted: canopy-sim with bugs planted in the protocol, which scenarios and checkers must
# catch. Those sources that know of planted bugs are compiled anew and take precedence over their
# layers' libraries; everything else is that of canopy-sim.
function(canopy_sim_with_planted_bugs)
  set(planted)
  foreach(layer IN LISTS ARGN)
    set_target_properties(canopy_${layer} PROPERTIES UNITY_BUILD_MODE GROUP)
    get_target_property(sources canopy_${layer} SOURCES)
    foreach(source IN LISTS sources)
      file(STRINGS ${source} mentions REGEX "planted_bug")
      if(mentions)
        list(APPEND planted ${source})
        set(unit planted)
      else()
        set(unit other)
      endif()
      # An object that is replaced must hold nothing else, or both versions would be linked.
      set_source_files_properties(${source} TARGET_DIRECTORY canopy_${layer}
        PROPERTIES UNITY_GROUP ${unit})
    endforeach()
  endforeach()
  canopy_existing(shared canopy_tools_common)
  add_executable(canopy-sim-planted
    planted/planted_bugs.cpp $<TARGET_OBJECTS:canopy-sim> ${planted})
  target_include_directories(canopy-sim-planted PRIVATE ${PROJECT_SOURCE_DIR}/src)
  target_compile_definitions(canopy-sim-planted PRIVATE CANOPY_PLANTED_BUGS)
  target_link_libraries(canopy-sim-planted PRIVATE
    canopy_sim ${shared} canopy_options canopy_warnings)
  canopy_reuse_precompiled(canopy_base canopy-sim-planted)
endfunction()

if(TARGET canopy-sim)
  canopy_sim_with_planted_bugs(pastry scribe)
endif()
