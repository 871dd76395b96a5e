# The layers, in order: each may include only those above it (scripts/check-layers).

canopy_protobuf(canopy_proto)
canopy_existing(canopy_proto_lib canopy_proto)

canopy_layer(base LIBS fmt::fmt OpenSSL::Crypto tomlplusplus::tomlplusplus)
canopy_layer(wire DEPENDS base LIBS ${canopy_proto_lib})
canopy_layer(pastry DEPENDS base wire)
canopy_layer(scribe DEPENDS base wire pastry)
canopy_layer(store DEPENDS base LIBS RocksDB::rocksdb ${CANOPY_LIBDEFLATE})
canopy_layer(queue DEPENDS base store)
canopy_layer(net DEPENDS base wire LIBS spdlog::spdlog OpenSSL::SSL)
canopy_layer(gateway DEPENDS base queue net LIBS OpenSSL::SSL)
canopy_layer(node WITH runtime DEPENDS base wire pastry scribe store net)
canopy_layer(service DEPENDS node queue gateway)
canopy_layer(daemon WITH control DEPENDS service)
canopy_layer(sim DEPENDS base wire pastry scribe)

# For programs that embed a node or a gateway: add_subdirectory(), then this target.
add_library(canopy::canopy ALIAS canopy_service)

target_precompile_headers(canopy_base PRIVATE ${CANOPY_STD_HEADERS})
canopy_reuse_precompiled(canopy_base canopy_wire canopy_pastry canopy_scribe canopy_store
  canopy_queue canopy_sim)
target_precompile_headers(canopy_net PRIVATE ${CANOPY_ASIO_HEADERS})
canopy_reuse_precompiled(canopy_net canopy_gateway canopy_node canopy_service canopy_daemon)
