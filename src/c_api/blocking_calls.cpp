// The functions that start a call and wait for it.
#include <canopy/canopy.h>

int canopy_open(const char* const* options, int timeout_ms, canopy_node** node) {
  return canopy_start_open(options, timeout_ms, node, nullptr);
}

int canopy_close(canopy_node* node, int timeout_ms) {
  return canopy_start_close(node, timeout_ms, nullptr);
}

int canopy_inspect(canopy_node* node, const char* what, int timeout_ms, char** json) {
  return canopy_start_inspect(node, what, timeout_ms, json, nullptr);
}

int canopy_create(canopy_node* node, const char* group, const char* const* options,
                  int timeout_ms) {
  return canopy_start_create(node, group, options, timeout_ms, nullptr);
}

int canopy_request(canopy_node* node, const char* group, const void* data, size_t size,
                   const char* const* options, int timeout_ms, canopy_events** replies) {
  return canopy_start_request(node, group, data, size, options, timeout_ms, replies, nullptr);
}

int canopy_reply(const canopy_event* request, const void* data, size_t size,
                 const char* const* options, int timeout_ms) {
  return canopy_start_reply(request, data, size, options, timeout_ms, nullptr);
}

int canopy_publish_confirmed(canopy_node* node, const char* group, const void* data, size_t size,
                             const char* const* options, int timeout_ms, char** json) {
  return canopy_start_publish_confirmed(node, group, data, size, options, timeout_ms, json,
                                        nullptr);
}

int canopy_subscribe(canopy_node* node, const char* group, const char* const* options,
                     int timeout_ms, canopy_subscription** subscription) {
  return canopy_start_subscribe(node, group, options, timeout_ms, subscription, nullptr);
}

int canopy_commit(canopy_subscription* subscription, uint64_t epoch, uint64_t position,
                  int timeout_ms) {
  return canopy_start_commit(subscription, epoch, position, timeout_ms, nullptr);
}

int canopy_gateway_open(canopy_node* node, const char* const* options, char** url) {
  return canopy_start_gateway_open(node, options, url, nullptr);
}

int canopy_bridge_add(canopy_node* node, const char* group, const char* queue,
                      const char* const* options, int timeout_ms) {
  return canopy_start_bridge_add(node, group, queue, options, timeout_ms, nullptr);
}

int canopy_bridge_remove(canopy_node* node, const char* group, const char* queue,
                         const char* const* options, int timeout_ms) {
  return canopy_start_bridge_remove(node, group, queue, options, timeout_ms, nullptr);
}

int canopy_bridge_list(canopy_node* node, int timeout_ms, char** json) {
  return canopy_start_bridge_list(node, timeout_ms, json, nullptr);
}
