// A closed-loop load generator for Produce v9 with acks=all.
//
//   produce PORT CONNECTIONS IN_FLIGHT RECORD_BYTES RECORDS_PER_BATCH SECONDS WARM_UP_SECONDS PARTITIONS TOPIC
//
// Connection i writes to partition i mod PARTITIONS. The node at PORT must lead all of these partitions.
// Exits with 1 if a response has an error code or does not arrive.
#include "common.h"

// How long to wait for outstanding responses after the last request.
static const double DRAIN_US = 5e6;

typedef struct {
  int fd;
  Bytes request;
  size_t written;          // bytes of the current request that were written
  uint32_t sent, received; // counts of requests and responses
  double *sent_us;         // a ring with the send time of each request in flight
  int blocked;             // whether epoll also waits for the socket to become writable
  uint8_t input[65536];
  size_t input_length;
} Connection;

static int epoll;
static uint32_t in_flight_max;
static const char *topic;
static double start_us, end_us; // the measured interval, after the warm-up
static long measured, responses, outstanding;

static void send_requests(Connection *c, double time_us) {
  int blocked = 0;
  while (!blocked) {
    if (c->written == 0 && (c->sent - c->received >= in_flight_max || time_us >= end_us)) break;
    if (c->written == 0) {
      set32(c->request.bytes + CORRELATION_ID_AT, c->sent);
      c->sent_us[c->sent % in_flight_max] = now_us();
    }
    ssize_t count = write(c->fd, c->request.bytes + c->written, c->request.length - c->written);
    if (count < 0 && errno != EAGAIN) fail("write");
    blocked = count < 0;
    if (blocked) break;
    if (c->written == 0) c->sent++, outstanding++;
    c->written = (c->written + count) % c->request.length;
  }
  if (blocked != c->blocked) watch(epoll, EPOLL_CTL_MOD, c->fd, blocked ? EPOLLIN | EPOLLOUT : EPOLLIN, c);
  c->blocked = blocked;
}

static void read_responses(Connection *c) {
  c->input_length += read_some(c->fd, c->input + c->input_length, sizeof c->input - c->input_length);
  double time_us = now_us();
  uint8_t *at = c->input, *end = at + c->input_length;
  for (; end - at >= 4 && end - at - 4 >= get32(at); at += 4 + get32(at)) {
    int error = produce_error(at, topic);
    if (error) record_error(error);
    double sent_us = c->sent_us[c->received++ % in_flight_max];
    responses++, outstanding--;
    if (time_us < start_us || time_us > end_us) continue;
    measured++;
    record_latency(time_us - sent_us);
  }
  c->input_length = end - at;
  memmove(c->input, at, c->input_length);
}

int main(int argc, char **argv) {
  if (argc != 10) return fprintf(stderr, "Expected 9 arguments. See the top of produce.c.\n"), 2;
  int port = atoi(argv[1]), count = atoi(argv[2]), records = atoi(argv[5]), partitions = atoi(argv[8]);
  double seconds = atof(argv[6]);
  in_flight_max = atoi(argv[3]);
  topic = argv[9];
  Bytes batch = record_batch(records, atoi(argv[4]));

  epoll = epoll_create1(0);
  Connection *connections = calloc(count, sizeof *connections);
  for (int i = 0; i < count; i++) {
    Connection *c = &connections[i];
    c->request = produce_request(topic, i % partitions, batch);
    c->sent_us = calloc(in_flight_max, sizeof *c->sent_us);
    c->fd = connect_to(port);
    fcntl(c->fd, F_SETFL, O_NONBLOCK);
    watch(epoll, EPOLL_CTL_ADD, c->fd, EPOLLIN, c);
  }

  double time_us = now_us();
  start_us = time_us + atof(argv[7]) * 1e6;
  end_us = start_us + seconds * 1e6;
  for (int i = 0; i < count; i++) send_requests(&connections[i], time_us);
  while (time_us < end_us || (outstanding > 0 && time_us < end_us + DRAIN_US)) {
    struct epoll_event events[EVENTS_MAX];
    int ready = epoll_wait(epoll, events, EVENTS_MAX, 1000);
    time_us = now_us();
    for (int i = 0; i < ready; i++) {
      if (events[i].events & EPOLLIN) read_responses(events[i].data.ptr);
      send_requests(events[i].data.ptr, time_us);
    }
  }

  errors += outstanding;
  double rate = measured / seconds;
  printf("req_s=%.0f msg_s=%.0f MBps=%.1f responses=%ld lost=%ld", rate, rate * records, rate * batch.length / 1e6,
         responses, outstanding);
  return report();
}
