/* Uses all of the C library, rightly and wrongly. c_library_test.py compiles it against the
 * released header and the present one, and runs it with and without AddressSanitizer. */
#define _POSIX_C_SOURCE 200809L
#include <sys/wait.h>

#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <canopy/canopy.h>

/* The released header lacks it. */
int canopy_take_failures(canopy_node* node, uint64_t* failures);

/* AddressSanitizer's allocator can deadlock in the child of a program with threads. */
#ifdef __SANITIZE_ADDRESS__
#define MAY_FORK 0
#else
#define MAY_FORK 1
#endif
#define WAIT 30000
#define OPTIONS(...) ((const char* const[]){__VA_ARGS__, NULL})
#define EXPECT(code, call) expect(code, call, #call)
#define OK(call) EXPECT(CANOPY_OK, call)
#define TRUE(condition) expect(1, !!(condition), #condition)
#define SAYS(text) TRUE(strstr(canopy_error_message(), text))

static void expect(int wanted, int got, const char* what) {
  if (got == wanted) return;
  printf("%s gave %d instead of %d: %s\n", what, got, wanted, canopy_error_message());
  fflush(stdout);
  _exit(1);
}

static void check_layout(void) {
  TRUE(offsetof(canopy_event, flags) == 4 && offsetof(canopy_event, group) == 8);
  TRUE(offsetof(canopy_event, data) == 16 && offsetof(canopy_event, size) == 24);
  TRUE(offsetof(canopy_event, headers) == 32 && offsetof(canopy_event, header_count) == 40);
  TRUE(offsetof(canopy_event, epoch) == 48 && offsetof(canopy_event, position) == 56);
  TRUE(offsetof(canopy_event, count) == 64 && offsetof(canopy_event, code) == 72);
  TRUE(offsetof(canopy_event, text) == 80 && offsetof(canopy_event, internal) == 88);
  TRUE(sizeof(canopy_header) == 32 && offsetof(canopy_header, name_size) == 8);
  TRUE(offsetof(canopy_header, value) == 16 && offsetof(canopy_header, value_size) == 24);
  TRUE(offsetof(canopy_events, count) == 0 && offsetof(canopy_events, items) == 8);
}

/* Every call on these handles must fail with this code. */
static void expect_all(int code, canopy_node* node, canopy_subscription* subscription,
                       canopy_job* job, const canopy_event* request) {
  canopy_subscription* no_subscription = subscription;
  canopy_events* no_events;
  canopy_job* no_job = job;
  char* no_text;
  int fd;
  EXPECT(code, canopy_inspect(node, "status", WAIT, &no_text));
  EXPECT(code, canopy_create(node, "g", NULL, WAIT));
  EXPECT(code, canopy_publish(node, "g", "x", 1, NULL, WAIT));
  EXPECT(code, canopy_flush(node, NULL, WAIT, NULL));
  EXPECT(code, canopy_subscribe(node, "g", NULL, WAIT, &no_subscription));
  EXPECT(code, canopy_receive(subscription, 1, WAIT, &no_events));
  EXPECT(code, canopy_subscription_fd(subscription, &fd));
  EXPECT(code, canopy_unsubscribe(subscription));
  EXPECT(code, canopy_request(node, "g", "x", 1, NULL, WAIT, &no_events));
  EXPECT(code, canopy_reply(request, "x", 1, NULL, WAIT));
  EXPECT(code, canopy_send_files(node, "g", OPTIONS("x"), NULL, &no_job));
  EXPECT(code, canopy_receive_files(node, "g", "x", NULL, &no_job));
  EXPECT(code, canopy_activate_files(node, "g", NULL, NULL, &no_job));
  EXPECT(code, canopy_withdraw_files(node, "g", "x", NULL, &no_job));
  EXPECT(code, canopy_check_files(node, "g", NULL, &no_job));
  EXPECT(code, canopy_job_wait(job, WAIT, &no_text));
  EXPECT(code, canopy_job_cancel(job));
  EXPECT(code, canopy_gateway_open(node, NULL, &no_text));
  EXPECT(code, canopy_bridge_add(node, "g", "q", NULL, WAIT));
  EXPECT(code, canopy_close(node, WAIT));
  TRUE(canopy_commit(subscription, 1, 1, WAIT) != CANOPY_OK);
  TRUE(!no_subscription && !no_events && !no_job && !no_text && fd == -1);
}

static void check_bad_arguments(canopy_node* node) {
  canopy_node* other;
  canopy_subscription* subscription;
  canopy_events* events;
  canopy_job* job;
  char* text;
  expect_all(CANOPY_INVALID, NULL, NULL, NULL, NULL);
  EXPECT(CANOPY_INVALID, canopy_open(NULL, WAIT, NULL));
  EXPECT(CANOPY_INVALID, canopy_open(OPTIONS("jion=127.0.0.1:1"), WAIT, &other));
  SAYS("join");
  EXPECT(CANOPY_INVALID, canopy_open(OPTIONS("control=x"), WAIT, &other));
  EXPECT(CANOPY_INVALID, canopy_open(OPTIONS("", "=", "leaf-set=3"), WAIT, &other));
  EXPECT(CANOPY_CANNOT_START, canopy_open(OPTIONS("data=/dev/null/x"), WAIT, &other));
  EXPECT(CANOPY_INVALID, canopy_inspect(node, NULL, WAIT, &text));
  EXPECT(CANOPY_INVALID, canopy_inspect(node, "status", WAIT, NULL));
  EXPECT(CANOPY_INVALID, canopy_create(node, "g", OPTIONS("mode=fast"), WAIT));
  EXPECT(CANOPY_INVALID, canopy_create(node, "g", OPTIONS("max-age=1h"), WAIT));
  EXPECT(CANOPY_INVALID, canopy_publish(node, NULL, "x", 1, NULL, WAIT));
  EXPECT(CANOPY_INVALID, canopy_publish(node, "g", NULL, 1, NULL, WAIT));
  EXPECT(CANOPY_INVALID, canopy_publish(node, "g", "x", 1, OPTIONS("kee=1"), WAIT));
  SAYS("'kee': this call takes header, key");
  EXPECT(CANOPY_INVALID, canopy_publish(node, "g", "x", 1, OPTIONS("key=1", "key=2"), WAIT));
  EXPECT(CANOPY_BAD_NAME, canopy_publish(node, "", "x", 1, NULL, WAIT));
  EXPECT(CANOPY_TOO_LARGE, canopy_publish(node, "g", "x", (size_t)-1, NULL, WAIT));
  EXPECT(CANOPY_INVALID, canopy_subscribe(node, NULL, NULL, WAIT, &subscription));
  EXPECT(CANOPY_INVALID, canopy_subscribe(node, "g", NULL, WAIT, NULL));
  EXPECT(CANOPY_INVALID, canopy_subscribe(node, "g", OPTIONS("from=soon"), WAIT, &subscription));
  EXPECT(CANOPY_INVALID, canopy_request(node, "g", "x", 1, NULL, WAIT, NULL));
  EXPECT(CANOPY_INVALID, canopy_request(node, "g", "x", 1, OPTIONS("all=2"), WAIT, &events));
  EXPECT(CANOPY_INVALID, canopy_send_files(node, "g", NULL, NULL, &job));
  EXPECT(CANOPY_INVALID, canopy_receive_files(node, "g", NULL, NULL, &job));
  EXPECT(CANOPY_INVALID, canopy_withdraw_files(node, "g", NULL, NULL, &job));
  EXPECT(CANOPY_INVALID, canopy_check_files(node, "g", NULL, NULL));
  EXPECT(CANOPY_INVALID, canopy_gateway_open(node, OPTIONS("queu=x"), &text));
  EXPECT(CANOPY_INVALID, canopy_bridge_add(node, "g", "q", NULL, WAIT));
  EXPECT(CANOPY_INVALID, canopy_set_logger(NULL, NULL, 0));
  canopy_free(NULL);
  canopy_node_free(NULL);
  canopy_subscription_free(NULL);
  canopy_events_free(NULL);
  canopy_job_free(NULL);
}

static void check_messages(canopy_node* node) {
  canopy_subscription* subscription;
  canopy_events* events;
  uint64_t failures;
  struct pollfd watch = {-1, POLLIN, 0};
  OK(canopy_subscribe(node, "news.*", OPTIONS("pattern"), WAIT, &subscription));
  OK(canopy_subscription_fd(subscription, &watch.fd));
  EXPECT(CANOPY_TIMED_OUT, canopy_receive(subscription, 1, 1, &events));
  EXPECT(CANOPY_INVALID, canopy_receive(subscription, 0, 0, &events));
  TRUE(poll(&watch, 1, 0) == 0);
  OK(canopy_publish(node, "news.a", "a\0b", 3, OPTIONS("header=k=v=w"), WAIT));
  OK(canopy_publish(node, "news.a", NULL, 0, NULL, WAIT));
  OK(canopy_flush(node, NULL, WAIT, &failures));
  for (size_t size = 3; size <= 3; size -= 3) {
    TRUE(poll(&watch, 1, WAIT) == 1);
    OK(canopy_receive(subscription, 1, WAIT, &events));
    const canopy_event* event = events->items[0];
    TRUE(events->count == 1 && event->kind == CANOPY_EVENT_MESSAGE &&
         !strcmp(event->group, "news.a"));
    TRUE(event->size == size && !memcmp(event->data, "a\0b", size));
    TRUE(size ? !strcmp(event->headers[0].value, "v=w") : !event->header_count);
    EXPECT(CANOPY_INVALID, canopy_reply(event, "x", 1, NULL, WAIT));
    canopy_events_free(events);
  }
  TRUE(poll(&watch, 1, 0) == 0);
  OK(canopy_unsubscribe(subscription));
  TRUE(poll(&watch, 1, 0) == 1);
  EXPECT(CANOPY_NOT_JOINED, canopy_receive(subscription, 1, WAIT, &events));
  canopy_subscription_free(subscription);

  for (int i = 0; i < 3; ++i) OK(canopy_publish(node, "nobody", "x", 1, NULL, WAIT));
  OK(canopy_publish(node, "nobody", "x", 1, OPTIONS("allow-empty"), WAIT));
  EXPECT(CANOPY_NO_SUCH_GROUP, canopy_flush(node, NULL, WAIT, &failures));
  TRUE(failures == 3);
  EXPECT(CANOPY_NO_SUCH_GROUP, canopy_take_failures(node, NULL));
  OK(canopy_flush(node, NULL, WAIT, NULL));
}

static void* ask(void* node) {
  canopy_events* replies;
  TRUE(canopy_request(node, "service", "question", 8, NULL, WAIT, &replies) != CANOPY_OK);
  return NULL;
}

static void* wait_for_ever(void* subscription) {
  canopy_events* events;
  EXPECT(CANOPY_SHUTTING_DOWN, canopy_receive(subscription, 1, -1, &events));
  return NULL;
}

/* `order` chooses one of the 24 orders of freeing. */
static void check_ending(int order) {
  canopy_node* node;
  canopy_subscription* subscription;
  canopy_events* events;
  canopy_job* job;
  pthread_t asker, waiter;
  int left[] = {0, 1, 2, 3}, status = -1;
  OK(canopy_open(NULL, WAIT, &node));
  OK(canopy_subscribe(node, "service", OPTIONS("requests=1"), WAIT, &subscription));
  OK(canopy_receive_files(node, "files", "into", NULL, &job));
  pthread_create(&asker, NULL, ask, node);
  OK(canopy_receive(subscription, 1, WAIT, &events));
  TRUE(events->items[0]->flags & CANOPY_FLAG_REQUEST);
  const pid_t child = MAY_FORK ? fork() : 1;
  if (child != 0) {
    TRUE(!MAY_FORK || (waitpid(child, &status, 0) == child && status == 0));
    EXPECT(CANOPY_BUSY, canopy_job_wait(job, 0, NULL));
    pthread_create(&waiter, NULL, wait_for_ever, subscription);
    OK(canopy_close(node, WAIT));
    pthread_join(asker, NULL);
    pthread_join(waiter, NULL);
  }
  expect_all(CANOPY_SHUTTING_DOWN, node, subscription, job, events->items[0]);
  TRUE(!memcmp(events->items[0]->data, "question", 8));
  for (int count = 4; count > 0; order /= count--) {
    const int next = left[order % count];
    left[order % count] = left[count - 1];
    if (next == 0) canopy_node_free(node);
    if (next == 1) canopy_subscription_free(subscription);
    if (next == 2) canopy_events_free(events);
    if (next == 3) canopy_job_free(job);
  }
  if (child == 0) _exit(0);
}

static void count_line(void* lines, int level, const char* text) {
  if (level == CANOPY_LOG_INFO && strstr(text, "active in the ring"))
    TRUE(write(*(int*)lines, "", 1) == 1);
}

static void check_lost_files(canopy_node* node) {
  canopy_job *receiver = NULL, *sender = NULL;
  char* text = NULL;
  TRUE(!system("rm -rf host && mkdir -p app host/app && touch app/version host/app/own"));
  OK(canopy_receive_files(node, "releases", "host", OPTIONS("allow-replace"), &receiver));
  OK(canopy_send_files(node, "releases", OPTIONS("app"), OPTIONS("replace", "discard-changes"),
                       &sender));
  OK(canopy_job_wait(sender, WAIT, &text));
  TRUE(strstr(text, "\"lost_count\":1,\"lost\":[\"app/own\"]"));
  canopy_free(text);
  canopy_job_free(sender);
  canopy_job_free(receiver);
}

int main(void) {
  canopy_node* node;
  canopy_subscription* outliving;
  canopy_job* job;
  char* text;
  int lines[2];
  check_layout();
  TRUE(pipe(lines) == 0);
  OK(canopy_set_logger(count_line, &lines[1], CANOPY_LOG_INFO));
  OK(canopy_open(OPTIONS("data=data"), WAIT, &node));
  TRUE(read(lines[0], &text, 1) == 1);
  OK(canopy_set_logger(NULL, NULL, CANOPY_LOG_ERROR));
  check_bad_arguments(node);
  check_messages(node);
  check_lost_files(node);
  OK(canopy_gateway_open(node, OPTIONS("gateway=127.0.0.1:0", "allow-anonymous", "queue=q"),
                         &text));
  TRUE(!strncmp(text, "http://127.0.0.1:", 17));
  canopy_free(text);
  EXPECT(CANOPY_BUSY, canopy_gateway_open(node, NULL, NULL));
  OK(canopy_bridge_add(node, "g", "q", NULL, WAIT));
  EXPECT(CANOPY_NO_SUCH_QUEUE, canopy_bridge_add(node, "g", "none", NULL, WAIT));
  OK(canopy_send_files(node, "g", OPTIONS("missing"), NULL, &job));
  EXPECT(CANOPY_UNAVAILABLE, canopy_job_wait(job, WAIT, &text));
  SAYS("cannot read");
  canopy_free(text);
  canopy_job_free(job);
  /* Freeing an open node closes it. */
  OK(canopy_subscribe(node, "g", NULL, WAIT, &outliving));
  OK(canopy_receive_files(node, "files", "into", NULL, &job));
  canopy_node_free(node);
  EXPECT(CANOPY_SHUTTING_DOWN, canopy_unsubscribe(outliving));
  canopy_subscription_free(outliving);
  canopy_job_free(job);
  for (int order = 0; order < 24; ++order) check_ending(order);
  printf("ok %s\n", canopy_version());
  return 0;
}
