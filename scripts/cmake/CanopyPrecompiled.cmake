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

# canopy_reuse_precompiled(<owner> <target>...): those of the targets that exist use the owner's.
function(canopy_reuse_precompiled owner)
  canopy_existing(users ${ARGN})
  foreach(user IN LISTS users)
    target_precompile_headers(${user} REUSE_FROM ${owner})
  endforeach()
endfunction()
