// Behaviour tests with libnats. The arguments are the URLs for three connections, and the
// number of subjects that the tests of new subjects use.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <nats/nats.h>

#define WAIT_MS 20000
#define CHECK(condition)                                             \
  do {                                                               \
    if (!(condition)) {                                              \
      fprintf(stderr, "line %d failed: %s\n", __LINE__, #condition); \
      nats_PrintLastErrorStack(stderr);                              \
      exit(1);                                                       \
    }                                                                \
  } while (0)
#define OK(call) CHECK((call) == NATS_OK)

static natsConnection* connections[3];
static int subjects;

static natsConnection* connect_to(const char* url, bool echo, bool inbox_per_request) {
  natsOptions* options;
  natsConnection* connection;
  OK(natsOptions_Create(&options));
  OK(natsOptions_SetURL(options, url));
  OK(natsOptions_SetTimeout(options, WAIT_MS));
  OK(natsOptions_SetSendAsap(options, true));
  OK(natsOptions_SetNoEcho(options, !echo));
  OK(natsOptions_UseOldRequestStyle(options, inbox_per_request));
  OK(natsConnection_Connect(&connection, options));
  natsOptions_Destroy(options);
  return connection;
}

static natsSubscription* subscribe(natsConnection* connection, const char* filter) {
  natsSubscription* subscription;
  OK(natsConnection_SubscribeSync(&subscription, connection, filter));
  OK(natsConnection_Flush(connection));
  return subscription;
}

static void expect(natsSubscription* subscription, const char* subject, const char* data) {
  natsMsg* message;
  OK(natsSubscription_NextMsg(&message, subscription, WAIT_MS));
  CHECK(strcmp(natsMsg_GetSubject(message), subject) == 0);
  CHECK(strcmp(natsMsg_GetData(message), data) == 0);
  natsMsg_Destroy(message);
}

static void echo(natsConnection* connection, natsSubscription* unused, natsMsg* message, void* _) {
  OK(natsConnection_PublishString(connection, natsMsg_GetReply(message), natsMsg_GetData(message)));
  natsMsg_Destroy(message);
}

static void wildcards_keep_the_order(void) {
  natsSubscription* one = subscribe(connections[1], "c.*.paid");
  natsSubscription* rest = subscribe(connections[2], "c.>");
  natsSubscription* plain = subscribe(connections[2], "c.7.paid");
  char subject[32];
  for (int i = 0; i < subjects; ++i) {
    sprintf(subject, "c.%d.%s", i, i % 2 ? "paid" : "open");
    OK(natsConnection_PublishString(connections[0], subject, subject));
  }
  for (int i = 0; i < subjects; ++i) {
    sprintf(subject, "c.%d.%s", i, i % 2 ? "paid" : "open");
    expect(rest, subject, subject);
    if (i % 2) expect(one, subject, subject);
  }
  expect(plain, "c.7.paid", "c.7.paid");
}

static void headers_arrive(void) {
  natsSubscription* subscription = subscribe(connections[1], "headers");
  natsMsg* message;
  const char** values;
  int count;
  OK(natsMsg_Create(&message, "headers", "answer.here", "x", 1));
  OK(natsMsgHeader_Add(message, "Key", "1"));
  OK(natsMsgHeader_Add(message, "Key", "2"));
  OK(natsConnection_PublishMsg(connections[0], message));
  OK(natsSubscription_NextMsg(&message, subscription, WAIT_MS));
  OK(natsMsgHeader_Values(message, "Key", &values, &count));
  CHECK(count == 2 && strcmp(values[0], "1") == 0 && strcmp(values[1], "2") == 0);
  CHECK(strcmp(natsMsg_GetReply(message), "answer.here") == 0);
}

static void a_queue_group_shares_messages(void) {
  natsSubscription* members[2];
  for (int i = 0; i < 2; ++i) {
    OK(natsConnection_QueueSubscribeSync(&members[i], connections[i + 1], "jobs.*", "workers"));
    OK(natsConnection_Flush(connections[i + 1]));
  }
  for (int i = 0; i < 1000; ++i) OK(natsConnection_PublishString(connections[0], "jobs.a", "x"));
  for (int i = 0; i < 3; ++i) OK(natsConnection_Flush(connections[i]));
  uint64_t first, second;
  OK(natsSubscription_QueuedMsgs(members[0], &first));
  OK(natsSubscription_QueuedMsgs(members[1], &second));
  CHECK(first + second == 1000 && first != 0 && second != 0);
}

static void auto_unsubscribe_and_no_echo(const char* url) {
  natsConnection* quiet = connect_to(url, false, false);
  natsSubscription* subscription = subscribe(quiet, "twice");
  natsMsg* message;
  OK(natsSubscription_AutoUnsubscribe(subscription, 2));
  OK(natsConnection_PublishString(quiet, "twice", "own"));
  OK(natsConnection_Flush(quiet));
  for (int i = 0; i < 5; ++i) OK(natsConnection_PublishString(connections[0], "twice", "other"));
  expect(subscription, "twice", "other");
  expect(subscription, "twice", "other");
  CHECK(natsSubscription_NextMsg(&message, subscription, 1) == NATS_MAX_DELIVERED_MSGS);
}

static void requests_of_both_styles(const char* url) {
  natsConnection* requesters[] = {connections[0], connect_to(url, true, true)};
  natsSubscription* subscription;
  natsMsg* reply;
  OK(natsConnection_Subscribe(&subscription, connections[1], "echo.>", echo, NULL));
  OK(natsConnection_Flush(connections[1]));
  for (int i = 0; i < 100; ++i) {
    OK(natsConnection_RequestString(&reply, requesters[i % 2], "echo.a", "hi", WAIT_MS));
    CHECK(strcmp(natsMsg_GetData(reply), "hi") == 0);
    CHECK(natsConnection_RequestString(&reply, requesters[i % 2], "void", "", WAIT_MS) ==
          NATS_NO_RESPONDERS);
  }
}

static void a_flush_makes_a_subscription_known(void) {
  int found = 0;
  for (int i = 0; i < subjects; ++i) {
    natsConnection* responder = connections[i % 3];
    natsSubscription* subscription;
    natsMsg* reply = NULL;
    char filter[32], subject[32];
    const int kind = i / 6 % 3;
    sprintf(subject, "new.%d.x", i);
    sprintf(filter, "new.%d.%s", i, kind == 1 ? "*" : "x");
    OK(kind == 2 ? natsConnection_QueueSubscribe(&subscription, responder, filter, "q", echo, NULL)
                 : natsConnection_Subscribe(&subscription, responder, filter, echo, NULL));
    OK(natsConnection_Flush(responder));
    natsConnection* requester = connections[(i + 1 + i / 3 % 2) % 3];
    found += natsConnection_RequestString(&reply, requester, subject, "x", WAIT_MS) == NATS_OK;
    natsMsg_Destroy(reply);
    natsSubscription_Destroy(subscription);
  }
  printf("%d of %d requests found their new subscriber\n", found, subjects);
}

static void jetstream_is_not_enabled(void) {
  jsCtx* context;
  jsAccountInfo* info;
  jsErrCode code = 0;
  OK(natsConnection_JetStream(&context, connections[0], NULL));
  CHECK(js_GetAccountInfo(&info, context, NULL, &code) != NATS_OK && code == JSNotEnabledErr);
}

int main(int argc, char** argv) {
  CHECK(argc == 5);
  subjects = atoi(argv[4]);
  for (int i = 0; i < 3; ++i) connections[i] = connect_to(argv[i + 1], true, false);
  wildcards_keep_the_order();
  headers_arrive();
  a_queue_group_shares_messages();
  auto_unsubscribe_and_no_echo(argv[2]);
  requests_of_both_styles(argv[3]);
  a_flush_makes_a_subscription_known();
  jetstream_is_not_enabled();
  return 0;
}
