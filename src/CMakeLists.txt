# The libraries. Several layers share one, because each unity unit instantiates the same templates
# again. scripts/check-layers enforces the order of the layers.

canopy_protobuf(canopy_proto)
canopy_existing(canopy_proto_lib canopy_proto)

canopy_library(base FOLDERS base base/* LIBS fmt::fmt OpenSSL::Crypto tomlplusplus::tomlplusplus)
canopy_library(io FOLDERS io DEPENDS base LIBS spdlog::spdlog OpenSSL::SSL)

canopy_library(wire FOLDERS overlay/wire DEPENDS base LIBS ${canopy_proto_lib})
canopy_library(pastry FOLDERS overlay/pastry overlay/pastry/* DEPENDS wire)
canopy_library(scribe FOLDERS overlay/scribe overlay/scribe/* overlay/interest
  overlay/channel overlay/delivery overlay/calls overlay/durable overlay/peer overlay/peer/*
  DEPENDS pastry)
canopy_library(links FOLDERS node/links node/links/* DEPENDS io wire)
canopy_library(files FOLDERS files files/* DEPENDS io wire)
canopy_library(connection FOLDERS node/client/connection DEPENDS links)
canopy_library(client FOLDERS node/convert node/client DEPENDS scribe connection files)
canopy_library(node FOLDERS node node/disk node/bootstrap node/diagnostics
  DEPENDS client files)

canopy_library(clients FOLDERS clients/options clients/session clients/control DEPENDS node)
canopy_library(daemon FOLDERS daemon DEPENDS clients)
canopy_library(sim FOLDERS sim/* DEPENDS clients)

# The simulator compiles the logic of durable logs itself, so that it needs no storage library and
# is the same in a build for groups only. No program may link it together with the gateway.
canopy_sources(log_logic src FOLDERS gateway/durable PATTERNS *.cpp)
list(FILTER log_logic EXCLUDE REGEX "/shelf.cpp$")
target_sources(canopy_sim PRIVATE ${log_logic} storage/queue/api/error.cpp)

# The canopy command needs these files, and would link all of the daemon with their unity unit.
set_source_files_properties(clients/control/control_path.cpp
  clients/options/call_options.cpp clients/options/option_reader.cpp
  clients/session/rights.cpp clients/session/transfer_json.cpp overlay/interest/syntax.cpp
  overlay/peer/common/values.cpp overlay/peer/subscriptions/dropped_events.cpp
  overlay/peer/subscriptions/message_run.cpp overlay/peer/subscriptions/subscription_state.cpp
  overlay/peer/subscriptions/subscription_work.cpp
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# Beast compiles slowly.
set_source_files_properties(node/client/connection/tunnel.cpp
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# Programs that send no files need not link their code.
set_source_files_properties(node/file_jobs.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# For programs that embed Canopy with pub-sub alone.
add_library(canopy::node ALIAS canopy_node)

canopy_separate_planted_sources(canopy_pastry canopy_scribe)

canopy_merge(common base io wire links files connection)
canopy_merge(overlay pastry scribe)
canopy_merge(node client node clients daemon)

if(CANOPY_QUICK_BUILD)
  # Simulations spend their time all over the overlay, so they get an optimised copy of the rest.
  get_target_property(rest canopy_overlay_plain SOURCES)
  canopy_static_library(canopy_simulation_optimised ${rest})
  target_link_libraries(canopy_simulation_optimised PUBLIC canopy_scribe)
  # As one unit, it would need too much memory.
  set_target_properties(canopy_simulation_optimised PROPERTIES UNITY_BUILD_BATCH_SIZE 132)
  # The tests need that copy anyway, so they save compiling the plain one.
  if(CANOPY_OPTIMISE_OVERLAY)
    set_target_properties(canopy_overlay_plain PROPERTIES SOURCES ${CANOPY_EMPTY_SOURCE})
    target_link_libraries(canopy_overlay_plain PUBLIC canopy_simulation_optimised)
  endif()
endif()

# Asio's headers refer to symbols of canopy_io, which the overlay does not link.
canopy_reuse_precompiled(canopy_std_headers canopy_base canopy_proto canopy_wire canopy_pastry
  canopy_scribe)
canopy_reuse_precompiled(canopy_asio_headers canopy_io canopy_links canopy_files
  canopy_node canopy_clients canopy_daemon canopy_connection canopy_client canopy_sim)

canopy_profile(canopy_base canopy_io canopy_proto canopy_wire canopy_pastry canopy_scribe
  canopy_links canopy_connection canopy_client canopy_node canopy_clients)

canopy_optimise(canopy_sim canopy_simulation_optimised)

if(CANOPY_GROUPS_ONLY)
  return()
endif()

canopy_library(http FOLDERS io/http DEPENDS io)
canopy_library(store FOLDERS storage/store DEPENDS io LIBS ${CANOPY_ROCKSDB} ${CANOPY_LIBDEFLATE})
canopy_library(queue
  FOLDERS storage/queue storage/queue/* storage/topic storage/topic/* storage/placement
  DEPENDS store)
canopy_library(storage FOLDERS storage/postgres storage/partition storage/dispatch DEPENDS queue
  LIBS PostgreSQL::PostgreSQL)
canopy_library(aws FOLDERS gateway/aws DEPENDS queue http)
canopy_library(gateway
  FOLDERS gateway gateway/cluster gateway/bridges gateway/topics gateway/durable
  DEPENDS node storage aws LIBS CURL::libcurl)
canopy_library(nats FOLDERS clients/nats DEPENDS clients http)
canopy_library(web FOLDERS clients/queues clients/web clients/web/* daemon/modules
  DEPENDS daemon gateway nats LIBS ${CANOPY_LIBPROMETHEUS})

canopy_profile(canopy_http canopy_nats canopy_web)

# For programs that embed Canopy with queues.
add_library(canopy::canopy ALIAS canopy_gateway)

# The console's files are compiled into the daemon. They have their own library, because one with a
# generated source starts to compile only when all that it links has been built.
file(GLOB assets CONFIGURE_DEPENDS clients/web/assets/*)
set(embed ${PROJECT_SOURCE_DIR}/scripts/cmake/EmbedAssets.cmake)
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/web_assets.cpp)
add_custom_command(OUTPUT ${embedded}
  COMMAND ${CMAKE_COMMAND} -DDIRECTORY=${CMAKE_CURRENT_SOURCE_DIR}/clients/web/assets
    -DOUTPUT=${embedded}
          -P ${embed}
  DEPENDS ${assets} ${embed} VERBATIM)
canopy_static_library(canopy_web_assets ${embedded})
target_link_libraries(canopy_web PRIVATE canopy_web_assets)

# Beast and Asio's TLS stream compile slowly, so they stay out of the unity build.
set_source_files_properties(io/http/connection.cpp clients/web/transport/websocket.cpp
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

canopy_merge(storage store queue storage)
canopy_merge(gateway http aws gateway nats web)

canopy_reuse_precompiled(canopy_std_headers canopy_store canopy_queue)
canopy_reuse_precompiled(canopy_asio_headers canopy_http canopy_storage canopy_aws canopy_gateway
  canopy_nats canopy_web)
