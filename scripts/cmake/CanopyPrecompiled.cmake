# Headers that take half of a compilation to parse, precompiled once for many targets. Nothing of
# the project's own is among them: a header must compile without (scripts/check-headers).

set(CANOPY_STD_HEADERS
  <algorithm> <chrono> <deque> <filesystem> <functional> <list> <map> <memory> <mutex> <optional>
  <set> <span> <sstream> <string> <unordered_map> <variant> <vector> <fmt/format.h>
  <boost/container/small_vector.hpp> <boost/endian/conversion.hpp> <boost/system/result.hpp>
  <boost/unordered/unordered_flat_map.hpp> <google/protobuf/extension_set.h>
  <google/protobuf/generated_message_util.h>)
set(CANOPY_ASIO_HEADERS
  ${CANOPY_STD_HEADERS} <future> <memory_resource> <boost/asio/any_completion_handler.hpp>
  <boost/asio/cancellation_signal.hpp> <boost/asio/generic/stream_protocol.hpp>
  <boost/asio/io_context.hpp> <boost/asio/ip/tcp.hpp> <boost/asio/posix/stream_descriptor.hpp>
  <boost/asio/post.hpp> <boost/asio/steady_timer.hpp> <boost/json/value.hpp>)

# canopy_precompile(<owner> HEADERS <header>... [OPTIONS <option>...] [LIBS <target>...])
# Precompiles in a target of its own: those that reuse a target's headers wait for all of it.
function(canopy_precompile owner)
  cmake_parse_arguments(arg "" "" "HEADERS;OPTIONS;LIBS" ${ARGN})
  add_library(${owner} OBJECT EXCLUDE_FROM_ALL ${CANOPY_EMPTY_SOURCE})
  target_link_libraries(${owner} PRIVATE canopy_boost fmt::fmt ${arg_LIBS} canopy_warnings)
  target_compile_options(${owner} PRIVATE ${arg_OPTIONS})
  target_precompile_headers(${owner} PRIVATE ${arg_HEADERS})
endfunction()

# canopy_reuse_precompiled(<owner> <target>...): those of the targets that exist use the owner's.
function(canopy_reuse_precompiled owner)
  canopy_existing(users ${ARGN})
  foreach(user IN LISTS users)
    get_target_property(disabled ${user} DISABLE_PRECOMPILE_HEADERS)
    if(NOT disabled)
      target_precompile_headers(${user} REUSE_FROM ${owner})
    endif()
  endforeach()
endfunction()

canopy_precompile(canopy_std_headers HEADERS ${CANOPY_STD_HEADERS})
canopy_precompile(canopy_asio_headers HEADERS ${CANOPY_ASIO_HEADERS})
