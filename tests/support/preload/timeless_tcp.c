// A preloaded library that makes TCP_INFO claim, as gVisor does, that data has just arrived.
#define _GNU_SOURCE
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include <unistd.h>

int getsockopt(int socket, int level, int name, void* value, socklen_t* size) {
  const int result = (int)syscall(SYS_getsockopt, socket, level, name, value, size);
  if (result == 0 && level == IPPROTO_TCP && name == TCP_INFO && *size >= sizeof(struct tcp_info)) {
    struct tcp_info* info = value;
    info->tcpi_last_data_recv = info->tcpi_last_ack_recv = 0;
  }
  return result;
}
