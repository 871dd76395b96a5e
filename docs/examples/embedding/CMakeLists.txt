cmake_minimum_required(VERSION 4.4)
project(canopy_examples LANGUAGES CXX)

if(NOT TARGET canopy::canopy)
  find_package(canopy 0.7 REQUIRED)
endif()

add_executable(publish_subscribe publish_subscribe.cpp)
target_link_libraries(publish_subscribe PRIVATE canopy::node)

add_executable(request_reply request_reply.cpp)
target_link_libraries(request_reply PRIVATE canopy::node)

add_executable(queue_gateway queue_gateway.cpp)
target_link_libraries(queue_gateway PRIVATE canopy::canopy)

add_executable(coroutines coroutines.cpp)
target_link_libraries(coroutines PRIVATE canopy::node)

add_executable(feature_flags feature_flags.cpp)
target_link_libraries(feature_flags PRIVATE canopy::node)
