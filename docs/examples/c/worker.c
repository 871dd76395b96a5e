/* A worker that shares the group "jobs" with others, and publishes each job's size to "results".
 *
 *   cc worker.c $(pkg-config --cflags --libs canopy) -o worker
 *   ./worker server=http://127.0.0.1:7480 server-token-file=app.token
 *
 * The token needs the rights work and publish. */
#include <stdio.h>

#include <canopy/canopy.h>

enum { TIMEOUT_MS = 30000 };

static int handle(canopy_node* node, const canopy_event* event) {
  const char* const options[] = {"allow-empty", NULL};
  char result[32];
  if (event->kind == CANOPY_EVENT_LOST) fprintf(stderr, "jobs were lost: %s\n", event->text);
  if (event->kind == CANOPY_EVENT_END) fprintf(stderr, "no more jobs: %s\n", event->text);
  if (event->kind != CANOPY_EVENT_MESSAGE) return CANOPY_OK;
  const int size = snprintf(result, sizeof result, "%zu bytes", event->size);
  return canopy_publish_confirmed(node, "results", result, (size_t)size, options, TIMEOUT_MS, NULL);
}

int main(int argc, char** argv) {
  const char* const options[] = {"queue-group=workers", "prefetch=1", NULL};
  canopy_node* node = NULL;
  canopy_subscription* jobs = NULL;

  int error = canopy_open(argc > 1 ? (const char* const*)argv + 1 : NULL, TIMEOUT_MS, &node);
  if (!error) error = canopy_subscribe(node, "jobs", options, TIMEOUT_MS, &jobs);
  if (!error) fprintf(stderr, "waiting for jobs\n");
  while (!error) {
    /* Asking for the next job confirms the previous one. */
    canopy_events* events = NULL;
    error = canopy_receive(jobs, 1, -1, &events);
    if (!error) error = handle(node, events->items[0]);
    canopy_events_free(events);
  }
  fprintf(stderr, "%s\n", canopy_error_message());
  return 1; /* Closing would confirm the job that has failed. This way, the daemon passes it on. */
}
