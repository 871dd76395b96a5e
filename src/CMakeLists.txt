# The libraries. Several layers share one, because each unity unit instantiates the same templates
# again. scripts/check-layers enforces the order of the layers.

canopy_protobuf(canopy_proto)
canopy_existing(canopy_proto_lib canopy_proto)

canopy_layer(base WITH files LIBS fmt::fmt OpenSSL::Crypto tomlplusplus::tomlplusplus)
canopy_layer(wire DEPENDS base LIBS ${canopy_proto_lib})
canopy_layer(pastry DEPENDS base wire)
canopy_layer(scribe WITH pattern durable DEPENDS base wire pastry)
canopy_layer(store DEPENDS base LIBS RocksDB::rocksdb ${CANOPY_LIBDEFLATE})
canopy_layer(queue WITH topic placement DEPENDS base store)
canopy_layer(net DEPENDS base wire LIBS spdlog::spdlog OpenSSL::SSL)
canopy_layer(gateway DEPENDS base queue net LIBS OpenSSL::SSL)
canopy_layer(node WITH runtime DEPENDS base wire pastry scribe net)
canopy_layer(service WITH journal postgres webhook routing DEPENDS node queue gateway
  LIBS PostgreSQL::PostgreSQL CURL::libcurl)
canopy_layer(web DEPENDS service LIBS ${CANOPY_LIBPROMETHEUS})
canopy_layer(daemon WITH control DEPENDS service web)
canopy_layer(sim DEPENDS base wire pastry scribe)

# The canopy command needs these files, and would link all of the daemon with their unity unit.
set_source_files_properties(control/control_path.cpp control/control_values.cpp pattern/syntax.cpp
  node/convert/replay_text.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# For programs that embed Canopy: pub-sub alone, or with queues.
add_library(canopy::node ALIAS canopy_node)
add_library(canopy::canopy ALIAS canopy_service)

target_precompile_headers(canopy_base PRIVATE ${CANOPY_STD_HEADERS})
canopy_reuse_precompiled(canopy_base canopy_wire canopy_pastry canopy_scribe canopy_store
  canopy_queue canopy_sim)
target_precompile_headers(canopy_net PRIVATE ${CANOPY_ASIO_HEADERS})
canopy_reuse_precompiled(canopy_net canopy_gateway canopy_node canopy_service canopy_daemon)

# The console's files are compiled into the daemon. Beast and Asio's TLS stream compile slowly, so
# they stay out of the unity build.
file(GLOB assets CONFIGURE_DEPENDS web/assets/*)
set(embed ${PROJECT_SOURCE_DIR}/scripts/cmake/EmbedAssets.cmake)
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/web_assets.cpp)
add_custom_command(OUTPUT ${embedded}
  COMMAND ${CMAKE_COMMAND} -DDIRECTORY=${CMAKE_CURRENT_SOURCE_DIR}/web/assets -DOUTPUT=${embedded}
          -P ${embed}
  DEPENDS ${assets} ${embed} VERBATIM)
target_sources(canopy_web PRIVATE ${embedded})
set_source_files_properties(${embedded} web/transport/connection.cpp web/transport/websocket.cpp
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
set_source_files_properties(${embedded} PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
canopy_reuse_precompiled(canopy_net canopy_web)
