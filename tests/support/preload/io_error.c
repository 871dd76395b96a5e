// A preloaded library that fails one file operation with EIO.
//
// A test arms it by creating the symbolic link $IO_ERROR_TRIGGER with the target
// "OPERATION PATTERN". The first such operation on a matching path removes the link and fails.
// With $IO_ERROR_SLOW_SYNCS, each fsync takes 0.1 s longer.
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <sys/uio.h>

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

// The file is named by `path`, or by `descriptor` if the path is null.
static int should_fail(const char* operation, int descriptor, const char* path) {
  char rule[256] = {0};
  char resolved[PATH_MAX] = {0};
  const char* trigger = getenv("IO_ERROR_TRIGGER");
  const int saved_errno = errno;
  const int armed = trigger != NULL && readlink(trigger, rule, sizeof rule - 1) > 0;
  errno = saved_errno;
  const size_t length = strlen(operation);
  if (!armed || strncmp(rule, operation, length) != 0 || rule[length] != ' ') return 0;
  if (path == NULL) {
    char link[64];
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    if (readlink(link, resolved, sizeof resolved - 1) < 0) return 0;
    path = resolved;
  }
  if (fnmatch(rule + length + 1, path, 0) != 0) return 0;
  if (syscall(SYS_unlinkat, AT_FDCWD, trigger, 0) != 0) return 0;
  errno = EIO;
  return 1;
}

#define FORWARD(name, descriptor, path, ...) \
  (should_fail(#name, descriptor, path)      \
       ? -1                                  \
       : ((__typeof__(&name))dlsym(RTLD_NEXT, #name))(__VA_ARGS__))

ssize_t write(int fd, const void* data, size_t size) {
  return FORWARD(write, fd, NULL, fd, data, size);
}
ssize_t pwritev(int fd, const struct iovec* parts, int count, off_t at) {
  return FORWARD(pwritev, fd, NULL, fd, parts, count, at);
}
ssize_t pread(int fd, void* data, size_t size, off_t at) {
  return FORWARD(pread, fd, NULL, fd, data, size, at);
}
ssize_t readahead(int fd, off64_t at, size_t size) {
  return FORWARD(readahead, fd, NULL, fd, at, size);
}
int fsync(int fd) {
  if (getenv("IO_ERROR_SLOW_SYNCS") != NULL) usleep(100000);
  return FORWARD(fsync, fd, NULL, fd);
}
int fdatasync(int fd) { return FORWARD(fdatasync, fd, NULL, fd); }
int sync_file_range(int fd, off64_t at, off64_t size, unsigned flags) {
  return FORWARD(sync_file_range, fd, NULL, fd, at, size, flags);
}
int fallocate(int fd, int mode, off_t at, off_t size) {
  return FORWARD(fallocate, fd, NULL, fd, mode, at, size);
}
int ftruncate(int fd, off_t size) { return FORWARD(ftruncate, fd, NULL, fd, size); }
int close(int fd) { return FORWARD(close, fd, NULL, fd); }
int unlink(const char* path) { return FORWARD(unlink, -1, path, path); }
int unlinkat(int fd, const char* path, int flags) {
  return FORWARD(unlinkat, -1, path, fd, path, flags);
}
int rename(const char* from, const char* to) { return FORWARD(rename, -1, to, from, to); }
int renameat(int from_fd, const char* from, int to_fd, const char* to) {
  return FORWARD(renameat, -1, to, from_fd, from, to_fd, to);
}

int open(const char* path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const mode_t mode = (flags & O_CREAT) != 0 ? va_arg(rest, mode_t) : 0;
  va_end(rest);
  if ((flags & O_CREAT) == 0 && should_fail("open_existing", -1, path)) return -1;
  return FORWARD(open, -1, path, path, flags, mode);
}

int openat(int fd, const char* path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const mode_t mode = (flags & O_CREAT) != 0 ? va_arg(rest, mode_t) : 0;
  va_end(rest);
  return FORWARD(openat, -1, path, fd, path, flags, mode);
}
