/* Uses publishers, started calls and a poller. c_library_test.py runs it with AddressSanitizer. */
#include <assert.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include <canopy/canopy.h>

enum { WAIT = 30000 };

static void check_publishers(canopy_node* node) {
  canopy_node *good, *bad;
  uint64_t failures;
  assert(!canopy_publisher_open(node, &good) && !canopy_publisher_open(node, &bad));
  assert(!canopy_publish(bad, "nobody", "", 0, NULL, WAIT));
  assert(!canopy_publish(good, "g", "", 0, NULL, WAIT));
  assert(!canopy_flush(good, NULL, WAIT, NULL));
  assert(canopy_flush(bad, NULL, WAIT, &failures) == CANOPY_NO_SUCH_GROUP && failures == 1);

  assert(!canopy_publish(bad, "nobody", "", 0, NULL, WAIT));
  assert(!canopy_publish(good, "g", "", 0, NULL, WAIT));
  canopy_node_free(bad);
  assert(canopy_flush(good, NULL, WAIT, &failures) == CANOPY_NO_SUCH_GROUP && failures == 1);
  canopy_node_free(good);
  assert(canopy_take_failures(node, NULL) == CANOPY_NO_SUCH_GROUP);
}

static void* publish_to_nobody(void* node) {
  assert(!canopy_publish(node, "nobody", "", 0, NULL, WAIT));
  return NULL;
}

static void check_taken_failures(canopy_node* node) {
  pthread_t helper;
  uint64_t failures;
  assert(!canopy_take_failures(node, &failures) && failures == 0);
  assert(!pthread_create(&helper, NULL, publish_to_nobody, node) && !pthread_join(helper, NULL));
  assert(canopy_flush(node, NULL, WAIT, NULL) == CANOPY_NO_SUCH_GROUP);
  assert(canopy_flush(node, NULL, WAIT, &failures) == CANOPY_NO_SUCH_GROUP && failures == 1);
  assert(canopy_take_failures(node, &failures) == CANOPY_NO_SUCH_GROUP && failures == 1);
  assert(!canopy_flush(node, NULL, WAIT, NULL));
  assert(canopy_take_failures(NULL, NULL) == CANOPY_INVALID);
}

static int result_of(canopy_call* call) {
  canopy_poller* poller;
  struct pollfd watch = {-1, POLLIN, 0};
  uint64_t tag;
  assert(!canopy_poller_open(&poller, &watch.fd) && !canopy_poller_add(poller, call, 7));
  assert(poll(&watch, 1, WAIT) == 1 && !canopy_poller_take(poller, &tag) && tag == 7);
  assert(poll(&watch, 1, 0) == 0 && canopy_poller_take(poller, &tag) == CANOPY_PENDING);
  canopy_poller_free(poller);
  const int code = canopy_call_wait(call, 0);
  assert(canopy_call_wait(call, 0) == CANOPY_INVALID);
  canopy_call_free(call);
  return code;
}

int main(void) {
  const char* const answering[] = {"requests=1", NULL};
  canopy_node* node;
  canopy_call *call, *outliving;
  canopy_subscription* silent;
  canopy_events* replies;
  char* receipt;
  assert(!canopy_start_open(NULL, WAIT, &node, &call) && !result_of(call));
  assert(canopy_start_create(node, "", NULL, WAIT, &call) == CANOPY_BAD_NAME && !call);
  assert(canopy_call_wait(NULL, 0) == CANOPY_INVALID);
  assert(!canopy_start_subscribe(node, "g", answering, WAIT, &silent, &call) && !result_of(call));
  check_publishers(node);
  check_taken_failures(node);
  assert(!canopy_publish_confirmed(node, "g", "", 0, NULL, WAIT, &receipt));
  assert(strstr(receipt, "\"persisted\":false"));
  canopy_free(receipt);

  assert(!canopy_start_request(node, "g", "", 0, NULL, WAIT, &replies, &outliving));
  assert(!canopy_start_request(node, "g", "", 0, NULL, WAIT, &replies, &call));
  assert(canopy_call_wait(call, 1) == CANOPY_PENDING);
  canopy_call_free(call);
  assert(!canopy_start_close(node, WAIT, &call) && !result_of(call));
  canopy_node_free(node);
  canopy_subscription_free(silent);
  assert(result_of(outliving) != CANOPY_OK && !replies);
  puts("ok");
  return 0;
}
