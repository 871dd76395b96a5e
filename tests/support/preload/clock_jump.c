// When preloaded, puts the wall clock an hour ahead while the file $CLOCK_JUMP_TRIGGER exists.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec* time) {
  const int result = (int)syscall(SYS_clock_gettime, clock, time);
  const char* trigger = clock == CLOCK_REALTIME ? getenv("CLOCK_JUMP_TRIGGER") : NULL;
  if (result == 0 && trigger && access(trigger, F_OK) == 0) time->tv_sec += 3600;
  return result;
}
