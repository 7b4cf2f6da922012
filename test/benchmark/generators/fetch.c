// A load generator for Fetch v12, and a probe for end-to-end latency.
//
//   fetch read PORT CONNECTIONS PARTITIONS MAX_BYTES SECONDS TOPIC
//     Connection i reads partition i mod PARTITIONS from start to end, repeatedly.
//   fetch e2e PORT RECORD_BYTES COUNT TOPIC
//     Measures the time from sending a record with acks=all until a waiting consumer of partition 0 receives it.
//
// Exits with 1 if a response has an error code.
#include "common.h"

enum { OFFSET_OUT_OF_RANGE = 1, ERRORS_MAX = 1000, MIB = 1 << 20 };

typedef struct {
  int fd, partition;
  int64_t offset, log_start_offset;
  uint8_t *input;
  size_t input_length, capacity;
  double sent_us;
} Connection;

static const char *topic;
static long records;

static int64_t get64(const uint8_t *at) { return (uint64_t)get32(at) << 32 | get32(at + 4); }

static uint32_t take_uvarint(const uint8_t **at) {
  uint32_t value = 0;
  for (int shift = 0;; shift += 7) {
    uint8_t byte = *(*at)++;
    value |= (uint32_t)(byte & 127) << shift;
    if (byte < 128) return value;
  }
}

static void write_all(int fd, Bytes frame) {
  for (size_t done = 0; done < frame.length;) {
    ssize_t count = write(fd, frame.bytes + done, frame.length - done);
    if (count <= 0) fail("write");
    done += count;
  }
}

static void send_fetch(Connection *c, uint32_t max_bytes, uint32_t wait_ms) {
  uint8_t frame[512];
  begin_request(frame, 1, 12);
  put32(-1), put32(wait_ms), put32(1), put32(max_bytes); // replica id, max wait, min bytes, max bytes
  put8(0), put32(0), put32(-1);                          // isolation level, no fetch session
  put_uvarint(2), put_string(topic), put_uvarint(2), put32(c->partition);
  put32(-1), put64(c->offset), put32(-1), put64(-1);       // leader epoch, offset, last fetched epoch, log start
  put32(max_bytes), put8(0), put8(0);                      // max bytes, tagged fields of the partition and the topic
  put_uvarint(1), put_string(""), put8(0);                 // forgotten topics, rack, tagged fields
  c->sent_us = now_us();
  write_all(c->fd, end_request(frame));
}

// Reads once. Returns whether `input` now holds a whole response, which stays valid until the next call.
static int receive(Connection *c) {
  if (c->capacity - c->input_length < MIB / 4) {
    c->capacity = 2 * c->capacity + MIB / 2;
    c->input = realloc(c->input, c->capacity);
  }
  c->input_length += read_some(c->fd, c->input + c->input_length, c->capacity - c->input_length);
  if (c->input_length < 4 || c->input_length - 4 < get32(c->input)) return 0;
  c->input_length = 0;
  return 1;
}

// Parses a Fetch response and advances the offset. Returns the size of the records, or -1 with the code in `error`.
static int64_t parse_fetch(Connection *c, int *error) {
  const uint8_t *at = c->input + 13; // length, correlation id, tagged fields, throttle time
  if ((*error = get16(at))) return -1;
  at += 7; // error code, session id, topic count
  uint32_t name_bytes = take_uvarint(&at) - 1;
  at += name_bytes + 5; // name, partition count, partition
  *error = get16(at);
  c->log_start_offset = get64(at + 18);
  if (*error) return -1;
  at += 26; // error code, high watermark, last stable offset, log start offset
  uint32_t aborted = take_uvarint(&at);
  at += (aborted ? aborted - 1 : 0) * 17 + 4; // aborted transactions, preferred read replica
  uint32_t size = take_uvarint(&at);
  if (size) size--;
  const uint8_t *end = at + size;
  for (; end - at >= BATCH_HEADER_BYTES && end - at - 12 >= get32(at + 8); at += 12 + get32(at + 8)) {
    int64_t last_offset = get64(at) + get32(at + 23);
    if (last_offset >= c->offset) c->offset = last_offset + 1;
    records += get32(at + 57);
  }
  return size;
}

static int64_t await_fetch(Connection *c, int *error) {
  while (!receive(c)) continue;
  return parse_fetch(c, error);
}

static int run_read(int port, int count, int partitions, uint32_t max_bytes, double seconds) {
  int epoll = epoll_create1(0), error;
  Connection *connections = calloc(count, sizeof *connections);
  for (int i = 0; i < count; i++) {
    connections[i] = (Connection){.fd = connect_to(port), .partition = i % partitions};
    watch(epoll, EPOLL_CTL_ADD, connections[i].fd, EPOLLIN, &connections[i]);
    send_fetch(&connections[i], max_bytes, 100);
  }
  long responses = 0;
  double bytes = 0, start_us = now_us();
  while (now_us() < start_us + seconds * 1e6 && errors < ERRORS_MAX) {
    struct epoll_event events[EVENTS_MAX];
    int ready = epoll_wait(epoll, events, EVENTS_MAX, 1000);
    for (int i = 0; i < ready; i++) {
      Connection *c = events[i].data.ptr;
      if (!receive(c)) continue;
      int64_t size = parse_fetch(c, &error);
      responses++;
      record_latency(now_us() - c->sent_us);
      if (size < 0) record_error(error);
      else bytes += size;
      if (size == 0 || error == OFFSET_OUT_OF_RANGE) c->offset = c->log_start_offset;
      send_fetch(c, max_bytes, 100);
    }
  }
  double elapsed = (now_us() - start_us) / 1e6;
  printf("req_s=%.0f msg_s=%.0f MBps=%.1f responses=%ld", responses / elapsed, records / elapsed,
         bytes / elapsed / 1e6, responses);
  return report();
}

static int run_end_to_end(int port, int record_bytes, int count) {
  Connection consumer = {.fd = connect_to(port)}, producer = {.fd = connect_to(port)};
  Bytes request = produce_request(topic, 0, record_batch(1, record_bytes));
  int error;
  // Skip the records of earlier runs.
  do {
    send_fetch(&consumer, MIB, 1);
    if (await_fetch(&consumer, &error) == 0) break;
    if (error == OFFSET_OUT_OF_RANGE) consumer.offset = consumer.log_start_offset, error = 0;
  } while (!error);
  for (int i = 0; i < count && !error; i++) {
    send_fetch(&consumer, MIB, 5000);
    usleep(300); // The fetch should be waiting in the broker when the record arrives.
    double sent_us = now_us();
    write_all(producer.fd, request);
    while (await_fetch(&consumer, &error) == 0) send_fetch(&consumer, MIB, 5000);
    if (error) break;
    record_latency(now_us() - sent_us);
    while (!receive(&producer)) continue;
    error = produce_error(producer.input, topic);
  }
  if (error) record_error(error);
  printf("records=%zu", latency_count);
  return report();
}

int main(int argc, char **argv) {
  topic = argv[argc - 1];
  if (argc == 8 && !strcmp(argv[1], "read")) {
    return run_read(atoi(argv[2]), atoi(argv[3]), atoi(argv[4]), atoi(argv[5]), atof(argv[6]));
  }
  if (argc == 6 && !strcmp(argv[1], "e2e")) return run_end_to_end(atoi(argv[2]), atoi(argv[3]), atoi(argv[4]));
  fprintf(stderr, "Unexpected arguments. See the top of fetch.c.\n");
  return 2;
}
