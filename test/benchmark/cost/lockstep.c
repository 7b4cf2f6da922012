// Is preloaded into a node, and lets the benchmark control its clocks and its event loop through the file $LOCKSTEP.
// The node then does the same work per request, however much the host or a tool slows it down.
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

typedef volatile struct {
  int64_t now_ms;
  int64_t is_held; // whether the event loop must not see any event yet
} Control;

static Control *control(void) {
  static Control *mapped;
  if (!mapped) mapped = mmap(0, sizeof *mapped, PROT_READ, MAP_SHARED, open(getenv("LOCKSTEP"), O_RDONLY), 0);
  return mapped;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
  int64_t now_ms = control()->now_ms;
  *time = (struct timespec){now_ms / 1000, now_ms % 1000 * 1000000};
  return 0;
}

// Waits with system calls that a node does not use, so that they can be left out of the counts.
int epoll_pwait(int epoll, struct epoll_event *events, int count, int timeout_ms, const sigset_t *mask) {
  int64_t end_ms = timeout_ms < 0 ? INT64_MAX : control()->now_ms + timeout_ms;
  struct pollfd input = {epoll, POLLIN};
  while (control()->now_ms < end_ms && poll(&input, 1, 20) <= 0) continue;
  while (control()->is_held) usleep(200);
  int ready = epoll_wait(epoll, events, count, 0);
  // libuv asserts that a wait without a timeout returns an event or is interrupted.
  return ready == 0 && timeout_ms < 0 ? (errno = EINTR, -1) : ready;
}
