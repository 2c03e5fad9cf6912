/*
 * Preloaded into a proxy, this copies to the file CORK_LOG whatever the proxy sends with MSG_MORE.
 * Linux holds such bytes back until more follow, or for 200 ms.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

ssize_t send(int socket, const void *bytes, size_t count, int flags) {
  if (flags & MSG_MORE) {
    int log = open(getenv("CORK_LOG"), O_WRONLY | O_APPEND);
    if (write(log, bytes, count) != (ssize_t)count) abort();
    close(log);
  }
  return sendto(socket, bytes, count, flags, NULL, 0);
}
