# CPack runs this after it has installed the components. It adds what only Debian packages have.

if(NOT CPACK_GENERATOR STREQUAL "DEB")
  return()
endif()

set(runtime ${CPACK_TEMPORARY_DIRECTORY}/runtime)
file(COPY ${CMAKE_CURRENT_LIST_DIR}/canopyd.toml DESTINATION ${runtime}/etc/canopy
  NO_SOURCE_PERMISSIONS)

string(TIMESTAMP date "%a, %d %b %Y %H:%M:%S +0000" UTC)
file(GLOB compressed ${runtime}/usr/share/man/*/*)
foreach(folder IN ITEMS runtime/usr/share/doc/canopy development/usr/share/doc/libcanopy-dev
    library/usr/share/doc/libcanopy1)
  set(changelog ${CPACK_TEMPORARY_DIRECTORY}/${folder}/changelog)
  file(WRITE ${changelog}
    "canopy (${CPACK_PACKAGE_VERSION}) unstable; urgency=medium\n\n"
    "  * See /usr/share/doc/canopy/CHANGELOG.md in the package canopy.\n\n"
    " -- ${CPACK_PACKAGE_CONTACT}  ${date}\n")
  file(CHMOD ${changelog} PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
  list(APPEND compressed ${changelog})
endforeach()
execute_process(COMMAND gzip -9n ${compressed} COMMAND_ERROR_IS_FATAL ANY)
