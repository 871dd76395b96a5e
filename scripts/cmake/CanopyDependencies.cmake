# Libraries from Debian packages; scripts/setup installs them.

# Where Debian 12's default Boost, 1.74, is installed, scripts/setup unpacks 1.81 here.
set(CANOPY_PRIVATE_BOOST ${PROJECT_SOURCE_DIR}/build/deps/boost/usr)
if(EXISTS ${CANOPY_PRIVATE_BOOST}/include/boost/version.hpp)
  list(PREPEND CMAKE_PREFIX_PATH ${CANOPY_PRIVATE_BOOST})
endif()

find_package(Boost 1.81 REQUIRED CONFIG)
find_package(OpenSSL 3.0 REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_package(Protobuf REQUIRED)
find_package(tomlplusplus REQUIRED)
find_package(CLI11 REQUIRED)
if(NOT CANOPY_GROUPS_ONLY)
  find_package(CURL 7.87 REQUIRED)
  # The CMake package of prometheus-cpp would also require its HTTP server and client.
  find_library(CANOPY_LIBPROMETHEUS prometheus-cpp-core REQUIRED)
  find_package(RocksDB REQUIRED)
  find_package(PostgreSQL REQUIRED)
  find_library(CANOPY_LIBDEFLATE deflate REQUIRED)  # for its hardware-accelerated CRC-32
endif()

# Lets <canopy/detail/boost_check.hpp> compare a program's Boost with this one.
set(CANOPY_GENERATED_HEADERS ${PROJECT_BINARY_DIR}/include)
math(EXPR boost_number "100000 + 100 * ${Boost_VERSION_MINOR} + ${Boost_VERSION_PATCH}")
file(CONFIGURE OUTPUT ${CANOPY_GENERATED_HEADERS}/canopy/detail/boost_version.hpp CONTENT [[
#pragma once
#define CANOPY_BOOST_VERSION @boost_number@
]])

# Debian's static RocksDB cannot go into a shared object.
set(CANOPY_ROCKSDB
  $<IF:$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>,RocksDB::rocksdb,RocksDB::rocksdb-shared>)

# Boost is used through its headers only. Asio and JSON are compiled once, in src/io/asio.cpp and
# src/base/boost_json.cpp.
add_library(canopy_boost INTERFACE)
target_link_libraries(canopy_boost INTERFACE Boost::headers Threads::Threads)
target_compile_features(canopy_boost INTERFACE cxx_std_23)
# Programs that link Canopy share that copy, so it must keep Asio's deprecated functions.
target_compile_definitions(canopy_boost INTERFACE BOOST_ASIO_SEPARATE_COMPILATION)
