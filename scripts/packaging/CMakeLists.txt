# Install rules, in the components development, library, runtime and tools, and packages of the
# first three.

include(CMakePackageConfigHelpers)
include(GNUInstallDirs)
include(CanopyExport)

canopy_export(node canopy_node node)
canopy_export(queues canopy_gateway canopy)
list(REMOVE_ITEM CANOPY_PACKAGES_node Boost)  # the configuration asks for its exact version
configure_file(canopy-config.cmake.in canopy-config.cmake @ONLY)
write_basic_package_version_file(canopy-config-version.cmake COMPATIBILITY SameMajorVersion)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME development)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/include/canopy TYPE INCLUDE)
install(DIRECTORY ${CANOPY_GENERATED_HEADERS}/canopy TYPE INCLUDE)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/canopy-config.cmake
              ${CMAKE_CURRENT_BINARY_DIR}/canopy-config-version.cmake
  DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/canopy)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs/examples/embedding/
  DESTINATION ${CMAKE_INSTALL_DATADIR}/canopy/examples)
install(FILES copyright DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/libcanopy-dev)

# A build of the programs alone can still be installed.
install(TARGETS canopy_c EXPORT canopy-c OPTIONAL
  LIBRARY COMPONENT library NAMELINK_COMPONENT development
  INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(EXPORT canopy-c NAMESPACE canopy:: DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/canopy)
install(FILES copyright DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/libcanopy1 COMPONENT library)
file(RELATIVE_PATH pkg_config_to_prefix /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
string(REGEX REPLACE "/$" "" pkg_config_to_prefix ${pkg_config_to_prefix})
configure_file(canopy.pc.in canopy.pc @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/canopy.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)

if(NOT CANOPY_TOOLS)
  return()
endif()

install(TARGETS canopy-sim canopy-bench COMPONENT tools OPTIONAL)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME runtime)
install(TARGETS canopyd canopy)
install(CODE "
  if(DEFINED ENV{CANOPY_BUNDLE_LIBRARIES})
    set(prefix \${CMAKE_INSTALL_PREFIX})
    file(GLOB users \${prefix}/bin/* \${prefix}/${CMAKE_INSTALL_LIBDIR}/libcanopy.so.1.*)
    execute_process(COMMAND [[${CMAKE_CURRENT_SOURCE_DIR}/bundle-libraries]] \${prefix}/lib/canopy
      \${prefix}/share/doc/canopy/bundled \${users} COMMAND_ERROR_IS_FATAL ANY)
  endif()")
install(FILES canopyd.service DESTINATION lib/systemd/system)
install(FILES canopy.sysusers DESTINATION lib/sysusers.d RENAME canopy.conf)
install(FILES canopyd.toml compose.yaml compose.auth.yaml kubernetes.yaml
  ${PROJECT_SOURCE_DIR}/docs/examples/prometheus/alerts.yml
  ${PROJECT_SOURCE_DIR}/docs/examples/prometheus/dashboard.json
  DESTINATION ${CMAKE_INSTALL_DATADIR}/canopy)
install(FILES copyright TYPE DOC)

# Man pages and completion come from the programs' help, so the programs must be able to run.
if(CMAKE_CROSSCOMPILING)
  install(FILES ${PROJECT_SOURCE_DIR}/README.md ${PROJECT_SOURCE_DIR}/CHANGELOG.md
                ${PROJECT_SOURCE_DIR}/LICENSE TYPE DOC)
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs TYPE DOC)
else()
  set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
  install(CODE "
    file(REMOVE_RECURSE [[${generated}]])
    execute_process(COMMAND python3 -B [[${PROJECT_SOURCE_DIR}/scripts/generate-manuals]]
      [[$<TARGET_FILE_DIR:canopy>]] [[${generated}]] COMMAND_ERROR_IS_FATAL ANY)")
  install(DIRECTORY ${generated}/doc/ TYPE DOC)
  install(DIRECTORY ${generated}/man/ TYPE MAN)
  install(DIRECTORY ${generated}/bash-completion TYPE DATA)
  install(CODE "file(REMOVE_RECURSE [[${generated}]])")  # after sudo it would belong to root
endif()

if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()

set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_GENERATOR DEB TGZ)
set(CPACK_COMPONENTS_ALL library runtime development)
set(CPACK_STRIP_FILES ON)
# Debian requires an address. Whoever distributes the packages puts theirs here.
set(CANOPY_MAINTAINER "Canopy maintainers <maintainers@canopy.invalid>"
  CACHE STRING "Maintainer of the Debian packages")
set(CPACK_PACKAGE_CONTACT ${CANOPY_MAINTAINER})
set(CPACK_PACKAGE_FILE_NAME canopy-${PROJECT_VERSION}-linux-${CMAKE_SYSTEM_PROCESSOR})
set(CPACK_PROJECT_CONFIG_FILE ${CMAKE_CURRENT_SOURCE_DIR}/cpack-generators.cmake)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_SOURCE_DIR}/cpack-stage.cmake)
set(CPACK_CANOPY_DEPENDENCY_FILES ${CANOPY_DEPENDENCY_FILES})
set(CPACK_CANOPY_BOOST_PACKAGE libboost${Boost_VERSION_MAJOR}.${Boost_VERSION_MINOR}-dev)
include(CPack)
