/* Canopy's C library: a client or a peer, a gateway and file transfers in any program. C99.
 *
 * Errors. A function returns 0, or one of the codes below. canopy_error_message() then gives the
 * cause and the remedy. Null arguments are errors, unless they are called optional.
 *
 * Options are an optional, null-terminated array of "name=value". A bare "name" means true, and
 * some names may repeat. An unknown name is an error. docs/c.md lists them.
 *
 * Threads. Every function is thread-safe, but a handle must not be freed while it is in use.
 * Whatever waits takes `timeout_ms`. 0 does not wait, and a negative value sets no limit.
 *
 * Ownership. Arguments are copied before a call returns. Each result has a function that frees it
 * and accepts null, and results may be freed in any order. After canopy_close(), and in the child
 * of a fork(), handles fail with CANOPY_SHUTTING_DOWN. Freeing them there leaves the parent alone.
 */
#ifndef CANOPY_CANOPY_H
#define CANOPY_CANOPY_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Codes below 100 are those of canopy::errc. Later versions may add more. */
enum {
  CANOPY_OK = 0,
  CANOPY_NOT_ACTIVE = 1,
  CANOPY_TIMED_OUT = 2,
  CANOPY_SHUTTING_DOWN = 3,
  CANOPY_NAME_CONFLICT = 4,
  CANOPY_NO_SUCH_GROUP = 5,
  CANOPY_NO_MEMBER = 6,
  CANOPY_TOO_LARGE = 7,
  CANOPY_QUEUE_FULL = 8,
  CANOPY_NOT_JOINED = 9,
  CANOPY_BAD_NAME = 10,
  CANOPY_UNREACHABLE = 11,
  CANOPY_PROTOCOL = 12,
  CANOPY_WRONG_CLUSTER = 13,
  CANOPY_WRONG_VERSION = 14,
  CANOPY_LIMIT = 15,
  CANOPY_DENIED = 16,
  CANOPY_CANCELLED = 17,
  CANOPY_LOST_ROOT = 18,
  CANOPY_BUSY = 19,
  CANOPY_UNSUPPORTED = 20,
  CANOPY_NO_SUCH_QUEUE = 21,
  CANOPY_NO_SUCH_BRIDGE = 22,
  CANOPY_UNAVAILABLE = 23,
  CANOPY_MODE_CONFLICT = 24,
  CANOPY_NOT_AWAITED = 25,
  CANOPY_LOST_MEMBER = 26,
  CANOPY_CONFLICT = 29,
  CANOPY_UNCONFIRMED = 30,
  CANOPY_CHAIN_BROKEN = 31,
  CANOPY_NO_STORAGE = 32,
  CANOPY_BAD_POSITION = 33,
  CANOPY_INVALID = 100,      /* an argument or an option is wrong */
  CANOPY_CANNOT_START = 101, /* a port, a directory or a file cannot be used */
  CANOPY_PENDING = 102       /* a started call has not ended yet */
};

typedef struct canopy_node canopy_node;
typedef struct canopy_subscription canopy_subscription;
typedef struct canopy_job canopy_job;
typedef struct canopy_call canopy_call;
typedef struct canopy_poller canopy_poller;

/* --- The library --- */

const char* canopy_version(void);
/* Of this thread's latest failure. It is valid until the next one. */
const char* canopy_error_message(void);
/* For the texts that functions return through a `char**`. */
void canopy_free(char* text);

enum { CANOPY_LOG_DEBUG = 1, CANOPY_LOG_INFO = 2, CANOPY_LOG_WARNING = 3, CANOPY_LOG_ERROR = 4 };
typedef void (*canopy_logger)(void* context, int level, const char* text);
/* Passes lines of at least `level` to `logger`, on a thread of its own. With null they go to
 * standard error, as warnings and errors do at first. Once this has returned, the earlier logger is
 * no longer called. Beyond 4,096 waiting lines, further ones are dropped and counted. */
int canopy_set_logger(canopy_logger logger, void* context, int level);

/* --- Nodes --- */

/* With the option "server" or "control", this connects to a daemon as its client. Otherwise it
 * starts a peer with canopyd's options, and waits until that is a member of its cluster. */
int canopy_open(const char* const* options, int timeout_ms, canopy_node** node);
/* Flushes, ends the node's jobs, gateway and subscriptions, and leaves the cluster. It reports the
 * failed publishes of all threads. The handover may take a second beyond the timeout, and a job
 * that is installing files finishes that first. */
int canopy_close(canopy_node* node, int timeout_ms);
/* If the node is still open, this closes it within 5 s, and logs any failure. */
void canopy_node_free(canopy_node* node);
/* `what` is "status" or "doctor", which a client asks its daemon, or "self" for the node's own name
 * and addresses. */
int canopy_inspect(canopy_node* node, const char* what, int timeout_ms, char** json);

/* --- Sending --- */

int canopy_create(canopy_node* node, const char* group, const char* const* options, int timeout_ms);
/* Returns when the message is queued. It waits while 16,384 messages or 16 MiB are unacknowledged,
 * and then fails with CANOPY_QUEUE_FULL. `data` may be null if `size` is 0. */
int canopy_publish(canopy_node* node, const char* group, const void* data, size_t size,
                   const char* const* options, int timeout_ms);
/* Publishes a message, and waits for its own result, which no flush reports. The optional `json`
 * gets its receipt. A timeout withdraws a message that is still waiting for a daemon, and the
 * error's text says so. Otherwise the message may still arrive. */
int canopy_publish_confirmed(canopy_node* node, const char* group, const void* data, size_t size,
                             const char* const* options, int timeout_ms, char** json);
/* Waits for the acknowledgements of all earlier publishes, except those of batches. Once one has
 * failed, every flush returns the first failure, until canopy_take_failures() is called. Their
 * number goes to the optional `failures`. To wait in slices, pass an optional `mark` that is 0 at
 * first. Calls with the same mark do not wait for what has been published since the first. */
int canopy_flush(canopy_node* node, uint64_t* mark, int timeout_ms, uint64_t* failures);
/* Returns the failures so far like canopy_flush(), but without waiting, and forgets them. */
int canopy_take_failures(canopy_node* node, uint64_t* failures);
/* Gives a task its own handle of the node, whose flush also takes its own failures.
 * canopy_node_free() frees it, and the node then inherits any others. */
int canopy_publisher_open(canopy_node* node, canopy_node** publisher);
/* Opens a handle of the node that any thread may publish through. Its flush waits for exactly those
 * messages, and fails if and only if one of them has. No other flush reports them. Free it with
 * canopy_node_free(), after which its failures are only logged. */
int canopy_batch_open(canopy_node* node, canopy_node** batch);
/* If the process exits with 0, it gets this status instead, and skips its remaining exit handlers.
 * This is for a language binding whose last flush fails after the program has chosen its status. */
int canopy_fail_at_exit(int status);
/* Like canopy_node_free(). If closing the node fails, it also calls canopy_fail_at_exit(). */
void canopy_node_free_checked(int status, canopy_node* node);

/* --- Receiving --- */

/* Ignore kinds that you do not know. */
enum {
  CANOPY_EVENT_MESSAGE = 1,
  CANOPY_EVENT_LOST = 2,     /* `count` messages, or 0 if unknown; `text`: cause; `data`: advice */
  CANOPY_EVENT_NO_LAST = 3,  /* the option "last" has found no message */
  CANOPY_EVENT_PRESENCE = 4, /* the group has `count` members */
  CANOPY_EVENT_END = 5,      /* the last event; `code` is 0 or an error, which `text` explains */
  CANOPY_EVENT_REPLY = 6,    /* from the peer `text`, with the status `code` */
  CANOPY_EVENT_SYNC = 7      /* `code` is one of the states below, and `text` its name */
};

/* A subscription is current from its start and from each CANOPY_SYNC_CAUGHT_UP, until any other
 * state. With the option "last", a group with "keep-last" first gives the last message of each
 * name, and is current only after that. */
enum {
  CANOPY_SYNC_CAUGHT_UP = 1,
  CANOPY_SYNC_RESET = 2,  /* the names that do not come again until it has caught up are gone */
  CANOPY_SYNC_BEHIND = 3, /* changes have expired, so only the last of each name follows */
  CANOPY_SYNC_DAEMON_UNREACHABLE = 4,
  CANOPY_SYNC_LOG_UNREACHABLE = 5,
  CANOPY_SYNC_NO_MAJORITY = 6 /* its peer cannot reach most of the cluster */
};

enum {
  CANOPY_FLAG_REQUEST = 1, /* the sender waits for canopy_reply() */
  CANOPY_FLAG_LAST = 2,    /* it was published before this subscription began */
  CANOPY_FLAG_TO_ONE = 4,  /* no other subscriber has it */
  CANOPY_FLAG_REMOVAL = 8  /* it was published with the option "remove" */
};

/* Names and values are null-terminated, but may also contain null bytes. */
typedef struct canopy_header {
  const char* name;
  size_t name_size;
  const char* value;
  size_t value_size;
} canopy_header;

/* It grows only at its end. `group`, `data` and `text` are never null, and `data` is not
 * null-terminated. */
typedef struct canopy_event {
  int32_t kind;
  uint32_t flags;
  const char* group;
  const void* data;
  size_t size;
  const canopy_header* headers;
  size_t header_count;
  uint64_t epoch; /* with `position`, the place in an ordered or durable group; otherwise 0 */
  uint64_t position;
  uint64_t count;
  int64_t code;
  const char* text;
  void* internal;
  uint64_t stored_at_ms; /* Unix time of a message that was read from a log; otherwise 0 */
  /* These three are a message's id, which stays the same when it is delivered again. */
  uint64_t incarnation;
  uint64_t sequence;
  unsigned char publisher[20];
} canopy_event;

/* Everything in it stays valid until canopy_events_free(), also after canopy_close(). */
typedef struct canopy_events {
  size_t count;
  const canopy_event* const* items;
} canopy_events;

/* Returns once whatever is published from then on will arrive. */
int canopy_subscribe(canopy_node* node, const char* group, const char* const* options,
                     int timeout_ms, canopy_subscription** subscription);
/* Takes from 1 to `max_events` events. It fails with CANOPY_TIMED_OUT if there is none, and with
 * CANOPY_NOT_JOINED after the last. */
int canopy_receive(canopy_subscription* subscription, size_t max_events, int timeout_ms,
                   canopy_events** events);
/* Finishes a job of a subscription with the option "confirm". `job` is the `count` of its event,
 * which is 0 for other messages. Unconfirmed jobs go to other members when the subscription ends.
 * A job is done only after the node's earlier canopy_publish() calls have succeeded. If there is a
 * failure that has not been taken, the subscription ends with CANOPY_UNCONFIRMED instead. */
int canopy_confirm(canopy_subscription* subscription, uint64_t job);
/* Does both in one step, so that no new job takes the place of those that are finished. */
int canopy_confirm_and_unsubscribe(canopy_subscription* subscription, const uint64_t* jobs,
                                   size_t count);
/* Requests without a reply then go to another member. */
void canopy_events_free(canopy_events* events);
/* A descriptor for poll() or an event loop. It is readable while canopy_receive() has something to
 * return, and occasionally when it has not. Do not read or close it. */
int canopy_subscription_fd(canopy_subscription* subscription, int* fd);
/* Stores that the subscription's "consumer" has processed everything up to this event's place. */
int canopy_commit(canopy_subscription* subscription, uint64_t epoch, uint64_t position,
                  int timeout_ms);
/* Ends the subscription, and wakes those who wait for it. A queue group's messages that it has not
 * yet received go to other members. */
int canopy_unsubscribe(canopy_subscription* subscription);
/* It also unsubscribes. */
void canopy_subscription_free(canopy_subscription* subscription);

/* --- Requests --- */

/* Asks one member, or with the option "all" every member. The timeout is also the time that they
 * have; without a limit it is 10 s. With "all", it succeeds if any reply has come by then. */
int canopy_request(canopy_node* node, const char* group, const void* data, size_t size,
                   const char* const* options, int timeout_ms, canopy_events** replies);
/* `request` is an event of canopy_receive() with CANOPY_FLAG_REQUEST. */
int canopy_reply(const canopy_event* request, const void* data, size_t size,
                 const char* const* options, int timeout_ms);

/* --- Files ---
 * These start a job like the commands below `canopy file`, with their options. `paths` is
 * null-terminated, and `version` is optional. */

int canopy_send_files(canopy_node* node, const char* group, const char* const* paths,
                      const char* const* options, canopy_job** job);
int canopy_receive_files(canopy_node* node, const char* group, const char* into,
                         const char* const* options, canopy_job** job);
int canopy_activate_files(canopy_node* node, const char* group, const char* version,
                          const char* const* options, canopy_job** job);
int canopy_withdraw_files(canopy_node* node, const char* group, const char* transfer,
                          const char* const* options, canopy_job** job);
int canopy_check_files(canopy_node* node, const char* group, const char* const* options,
                       canopy_job** job);
/* Waits until the job has ended, and returns its result. While it is running, this returns
 * CANOPY_BUSY at the timeout, or earlier if a receiver has news. In both cases, the optional `json`
 * gets its progress. */
int canopy_job_wait(canopy_job* job, int timeout_ms, char** json);
/* Makes the job end soon, with CANOPY_CANCELLED. */
int canopy_job_cancel(canopy_job* job);
/* It also cancels, and does not wait. */
void canopy_job_free(canopy_job* job);

/* --- The gateway --- */

/* Serves the Amazon SQS and SNS APIs until the node is closed. The options are canopyd's, and the
 * optional `url` gets the endpoint. A node has one gateway. */
int canopy_gateway_open(canopy_node* node, const char* const* options, char** url);
/* Feeds a queue, or "topic:NAME", from a group. With the option "to-group", the queue feeds the
 * group instead. The gateway stores the bridge with its queues. */
int canopy_bridge_add(canopy_node* node, const char* group, const char* queue,
                      const char* const* options, int timeout_ms);
/* It first stores the bridge's backlog, and fails if it cannot, unless it has the option "force".
 */
int canopy_bridge_remove(canopy_node* node, const char* group, const char* queue,
                         const char* const* options, int timeout_ms);
/* `json` gets the bridges with their losses and other counts, as in `canopy bridge list --json`. */
int canopy_bridge_list(canopy_node* node, int timeout_ms, char** json);

/* --- Calls that do not block ---
 * canopy_start_NAME() starts what canopy_NAME() does, and returns. The place for the result must
 * stay valid until canopy_call_wait() has filled it. With a null `call`, the function blocks. */

int canopy_start_open(const char* const* options, int timeout_ms, canopy_node** node,
                      canopy_call** call);
int canopy_start_close(canopy_node* node, int timeout_ms, canopy_call** call);
int canopy_start_inspect(canopy_node* node, const char* what, int timeout_ms, char** json,
                         canopy_call** call);
int canopy_start_create(canopy_node* node, const char* group, const char* const* options,
                        int timeout_ms, canopy_call** call);
int canopy_start_request(canopy_node* node, const char* group, const void* data, size_t size,
                         const char* const* options, int timeout_ms, canopy_events** replies,
                         canopy_call** call);
int canopy_start_reply(const canopy_event* request, const void* data, size_t size,
                       const char* const* options, int timeout_ms, canopy_call** call);
int canopy_start_publish_confirmed(canopy_node* node, const char* group, const void* data,
                                   size_t size, const char* const* options, int timeout_ms,
                                   char** json, canopy_call** call);
int canopy_start_subscribe(canopy_node* node, const char* group, const char* const* options,
                           int timeout_ms, canopy_subscription** subscription, canopy_call** call);
int canopy_start_commit(canopy_subscription* subscription, uint64_t epoch, uint64_t position,
                        int timeout_ms, canopy_call** call);
int canopy_start_gateway_open(canopy_node* node, const char* const* options, char** url,
                              canopy_call** call);
int canopy_start_bridge_add(canopy_node* node, const char* group, const char* queue,
                            const char* const* options, int timeout_ms, canopy_call** call);
int canopy_start_bridge_remove(canopy_node* node, const char* group, const char* queue,
                               const char* const* options, int timeout_ms, canopy_call** call);
int canopy_start_bridge_list(canopy_node* node, int timeout_ms, char** json, canopy_call** call);
/* If the call is cancelled or times out, the next flush reports the failures. */
int canopy_start_flush(canopy_node* node, int timeout_ms, uint64_t* failures, canopy_call** call);
/* After CANOPY_QUEUE_FULL, this call succeeds when publishing is worth another try, or at the
 * timeout. */
int canopy_start_await_room(canopy_node* node, int timeout_ms, canopy_call** call);
/* Returns CANOPY_PENDING at this timeout. Otherwise it stores the call's result and returns its
 * code, which it does only once. */
int canopy_call_wait(canopy_call* call, int timeout_ms);
/* It also cancels the call, and releases a result that was not taken. Opening, subscribing and
 * requests are undone, and an unsent publish is withdrawn. Other calls may still take effect. */
void canopy_call_free(canopy_call* call);

/* A poller tells an event loop which calls have ended. `fd` is readable while canopy_poller_take()
 * has a tag to return. Do not read or close it. */
int canopy_poller_open(canopy_poller** poller, int* fd);
/* The poller gets `tag` when the call ends or is freed. Add a call only once. */
int canopy_poller_add(canopy_poller* poller, canopy_call* call, uint64_t tag);
/* Returns CANOPY_PENDING if it has no tag. */
int canopy_poller_take(canopy_poller* poller, uint64_t* tag);
void canopy_poller_free(canopy_poller* poller);

#ifdef __cplusplus
}
#endif

#endif
