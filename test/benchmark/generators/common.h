// Shared by the load generators: Kafka's wire encoding, sockets and latency percentiles.
// The generators are written in C because they share the machine's cores with the broker. They need Linux (epoll).
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { BATCH_HEADER_BYTES = 61, CORRELATION_ID_AT = 8, EVENTS_MAX = 256, LATENCIES_MAX = 1 << 22 };

static void fail(const char *what) {
  perror(what);
  exit(1);
}

static double now_us(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1e6 + time.tv_nsec / 1e3;
}

// The put functions write at `out` and advance it.
static uint8_t *out;
static void put8(int value) { *out++ = value; }
static void put16(int value) { put8(value >> 8), put8(value); }
static void put32(uint32_t value) { put16(value >> 16), put16(value & 0xffff); }
static void put64(uint64_t value) { put32(value >> 32), put32(value); }

static void put_bytes(const void *bytes, size_t length) {
  memcpy(out, bytes, length);
  out += length;
}

static void put_uvarint(uint32_t value) {
  for (; value > 127; value >>= 7) put8((value & 127) | 128);
  put8(value);
}

static uint32_t zigzag(int32_t value) { return (uint32_t)value << 1 ^ (uint32_t)(value >> 31); }
static void put_varint(int32_t value) { put_uvarint(zigzag(value)); }

static int varint_bytes(int32_t value) {
  int bytes = 1;
  for (uint32_t rest = zigzag(value); rest > 127; rest >>= 7) bytes++;
  return bytes;
}

static void put_string(const char *text) {
  put_uvarint(strlen(text) + 1);
  put_bytes(text, strlen(text));
}

static void set32(uint8_t *at, uint32_t value) {
  for (int i = 0; i < 4; i++) at[i] = value >> (24 - 8 * i);
}

static int get16(const uint8_t *at) { return (int16_t)(at[0] << 8 | at[1]); }
static uint32_t get32(const uint8_t *at) { return (uint32_t)at[0] << 24 | at[1] << 16 | at[2] << 8 | at[3]; }

static uint32_t crc32c(const uint8_t *from, const uint8_t *to) {
  uint32_t crc = ~0u;
  for (; from < to; from++) {
    crc ^= *from;
    for (int bit = 0; bit < 8; bit++) crc = crc & 1 ? crc >> 1 ^ 0x82f63b78 : crc >> 1;
  }
  return ~crc;
}

typedef struct {
  uint8_t *bytes;
  size_t length;
} Bytes;

// Builds an uncompressed record batch without keys, headers or a producer id.
static Bytes record_batch(int records, int value_bytes) {
  uint8_t *batch = out = malloc((size_t)records * (value_bytes + 32) + BATCH_HEADER_BYTES);
  uint64_t timestamp = (uint64_t)time(NULL) * 1000;
  put64(0), put32(0), put32(0), put8(2), put32(0); // base offset, length, leader epoch, magic, CRC
  put16(0), put32(records - 1);                    // attributes, last offset delta
  put64(timestamp), put64(timestamp);              // first and largest timestamp
  put64(-1), put16(-1), put32(-1), put32(records); // producer id, epoch, base sequence, count
  for (int i = 0; i < records; i++) {
    put_varint(4 + varint_bytes(i) + varint_bytes(value_bytes) + value_bytes);
    put8(0), put_varint(0), put_varint(i), put_varint(-1); // attributes, timestamp delta, offset delta, null key
    put_varint(value_bytes);
    for (int k = 0; k < value_bytes; k++) put8('a' + (k * 7 + i) % 26);
    put_varint(0); // headers
  }
  set32(batch + 8, out - batch - 12);
  set32(batch + 17, crc32c(batch + 21, out));
  return (Bytes){batch, out - batch};
}

// Starts a request in `frame` with a version 2 header. `end_request` fills in the length.
static void begin_request(uint8_t *frame, int api_key, int version) {
  out = frame;
  put32(0), put16(api_key), put16(version), put32(0); // length, API, version, correlation id
  put16(4), put_bytes("load", 4), put8(0);            // client id, tagged fields
}

static Bytes end_request(uint8_t *frame) {
  set32(frame, out - frame - 4);
  return (Bytes){frame, out - frame};
}

// Builds a Produce v9 request with acks=all for one partition.
static Bytes produce_request(const char *topic, int partition, Bytes batch) {
  uint8_t *frame = malloc(batch.length + strlen(topic) + 64);
  begin_request(frame, 0, 9);
  put8(0), put16(-1), put32(30000); // null transactional id, acks, timeout
  put_uvarint(2), put_string(topic), put_uvarint(2), put32(partition);
  put_uvarint(batch.length + 1), put_bytes(batch.bytes, batch.length);
  put8(0), put8(0), put8(0); // tagged fields of the partition, the topic and the request
  return end_request(frame);
}

// Returns the partition's error code from a Produce v9 response, or -1 if the response is too short.
static int produce_error(const uint8_t *frame, const char *topic) {
  size_t at = 16 + strlen(topic);
  return 4 + get32(frame) >= at + 2 ? get16(frame + at) : -1;
}

static int connect_to(int port) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  int on = 1, fd = socket(AF_INET, SOCK_STREAM, 0);
  if (connect(fd, (struct sockaddr *)&address, sizeof address)) fail("connect");
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return fd;
}

// Reads once. Returns 0 if a non-blocking socket has no data, and exits if the connection is closed.
static size_t read_some(int fd, uint8_t *into, size_t space) {
  ssize_t count = read(fd, into, space);
  if (count < 0 && errno == EAGAIN) return 0;
  if (count == 0) errno = ECONNRESET;
  if (count <= 0) fail("read");
  return count;
}

static void watch(int epoll, int operation, int fd, uint32_t events, void *connection) {
  struct epoll_event event = {.events = events, .data.ptr = connection};
  if (epoll_ctl(epoll, operation, fd, &event)) fail("epoll_ctl");
}

static float latencies[LATENCIES_MAX];
static size_t latency_count;
static long errors;
static int last_error;

static void record_latency(double us) {
  if (latency_count < LATENCIES_MAX) latencies[latency_count++] = us;
}

static void record_error(int code) { errors++, last_error = code; }

static int ascending(const void *a, const void *b) {
  float x = *(const float *)a, y = *(const float *)b;
  return (x > y) - (x < y);
}

// Ends the line of `name=value` results with the latencies and errors. Returns the exit code.
static int report(void) {
  size_t n = latency_count;
  qsort(latencies, n, sizeof *latencies, ascending);
  printf(" p50us=%.0f p90us=%.0f p99us=%.0f maxus=%.0f errors=%ld last_error=%d\n", latencies[n / 2],
         latencies[n * 9 / 10], latencies[n * 99 / 100], latencies[n ? n - 1 : 0], errors, last_error);
  return errors > 0;
}
