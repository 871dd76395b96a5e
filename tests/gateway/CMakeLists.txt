# A gateway with a service in memory, which the Python tests start.
if(TARGET canopy_aws)
  add_executable(gateway_test_server server/main.cpp aws/fake_service.cpp)
  target_link_libraries(gateway_test_server PRIVATE canopy_aws canopy_options canopy_warnings)
  target_compile_options(gateway_test_server PRIVATE ${CANOPY_TEST_OPTIONS})
endif()
