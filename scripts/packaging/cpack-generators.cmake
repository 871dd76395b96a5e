# CPack reads this file once for each generator.

unset(ENV{CANOPY_BUNDLE_LIBRARIES})
if(NOT CPACK_GENERATOR STREQUAL "DEB")
  set(ENV{CANOPY_BUNDLE_LIBRARIES} 1)  # for the install rules
  # All components go into one directory. The runtime comes last, because its install rules also
  # bundle the dependencies of the C library.
  list(SUBLIST CPACK_INSTALL_CMAKE_PROJECTS 0 2 project)
  set(CPACK_INSTALL_CMAKE_PROJECTS
    ${project} library / ${project} development / ${project} runtime /)
  return()
endif()

set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
if(NOT CPACK_DEBIAN_COMPRESSION_TYPE)
  set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
endif()
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_DEBIAN_RUNTIME_PACKAGE_NAME canopy)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SECTION net)
set(CPACK_DEBIAN_RUNTIME_DESCRIPTION "The canopyd daemon and the canopy command.")
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_DEPENDS passwd)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_RECOMMENDS ca-certificates)
file(GLOB CPACK_DEBIAN_RUNTIME_PACKAGE_CONTROL_EXTRA ${CMAKE_CURRENT_LIST_DIR}/debian/*)

set(CPACK_DEBIAN_LIBRARY_PACKAGE_NAME libcanopy1)
set(CPACK_DEBIAN_LIBRARY_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_LIBRARY_DESCRIPTION "The shared C library.")
set(CPACK_DEBIAN_LIBRARY_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY ">=")
set(CPACK_DEBIAN_LIBRARY_PACKAGE_CONTROL_EXTRA ${CMAKE_CURRENT_LIST_DIR}/debian-library/triggers)

set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME libcanopy-dev)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_DESCRIPTION
  "Headers, static libraries, and files for CMake and pkg-config.")
# Boost is named separately, because scripts/setup may have unpacked it without installing it.
execute_process(COMMAND dpkg-query --search ${CPACK_CANOPY_DEPENDENCY_FILES} OUTPUT_VARIABLE owners)
string(REGEX REPLACE ":[^\n]*\n" ";" owners "${owners}")
set(owners "libcanopy1 (= ${CPACK_PACKAGE_VERSION})" ${CPACK_CANOPY_BOOST_PACKAGE} ${owners})
list(REMOVE_DUPLICATES owners)
list(JOIN owners ", " CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS)
