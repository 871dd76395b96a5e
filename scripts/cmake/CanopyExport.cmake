# Installs libraries as parts of the CMake package. Their dependencies are read from the link graph,
# so a new layer or third-party library needs no entry here.

# canopy_link_closure(<out> <target>): the target and all that the project's own targets link.
function(canopy_link_closure out root)
  set(seen)
  set(pending ${root})
  while(pending)
    list(POP_FRONT pending item)
    string(REGEX REPLACE "^\\$<LINK_ONLY:(.*)>$" "\\1" item "${item}")
    if(item IN_LIST seen OR item MATCHES "^(\\$<|::@)")
      continue()
    endif()
    list(APPEND seen ${item})
    if(item MATCHES "^canopy_")
      get_property(links TARGET ${item} PROPERTY INTERFACE_LINK_LIBRARIES)
      list(APPEND pending ${links})
    endif()
  endwhile()
  set(${out} ${seen} PARENT_SCOPE)
endfunction()

# canopy_package_of(<out> <Package::target>): the name under which find_package() found it.
function(canopy_package_of out target)
  get_property(packages GLOBAL PROPERTY PACKAGES_FOUND)
  string(TOLOWER ${target} wanted)
  foreach(package IN LISTS packages)
    string(TOLOWER ${package} prefix)
    if(wanted MATCHES "^${prefix}::")
      set(${out} ${package} PARENT_SCOPE)
      return()
    endif()
  endforeach()
  message(FATAL_ERROR "${target} does not come from a find_package() of the same name")
endfunction()

# canopy_export(<part> <target> <name>)
# Installs the target as canopy::<name>, with those of its libraries that no earlier part has.
# Sets CANOPY_PACKAGES_<part> to the packages that users must find, and appends a development file
# of each dependency to CANOPY_DEPENDENCY_FILES.
function(canopy_export part root name)
  canopy_link_closure(items ${root})
  list(REMOVE_ITEM items ${CANOPY_EXPORTED})
  list(APPEND CANOPY_EXPORTED ${items})
  foreach(item IN LISTS items)
    if(item MATCHES "^canopy_(.*)")
      set_target_properties(${item} PROPERTIES EXPORT_NAME detail_${CMAKE_MATCH_1})
      install(TARGETS ${item} EXPORT canopy-${part} COMPONENT development
        INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
    elseif(TARGET ${item})
      canopy_package_of(package ${item})
      list(APPEND CANOPY_PACKAGES_${part} ${package})
      get_property(library TARGET ${item} PROPERTY IMPORTED_LOCATION)
      list(APPEND CANOPY_DEPENDENCY_FILES ${${package}_CONFIG} ${library})
    elseif(IS_ABSOLUTE ${item})
      list(APPEND CANOPY_DEPENDENCY_FILES ${item})
    endif()
  endforeach()
  set_target_properties(${root} PROPERTIES EXPORT_NAME ${name})
  install(EXPORT canopy-${part} NAMESPACE canopy:: COMPONENT development
    DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/canopy)
  list(REMOVE_DUPLICATES CANOPY_PACKAGES_${part})
  return(PROPAGATE CANOPY_EXPORTED CANOPY_PACKAGES_${part} CANOPY_DEPENDENCY_FILES)
endfunction()
