// The fixed-rate load with librdkafka. Load.ts describes the arguments, the input and the output.
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define RECORD_BYTES 1024
#define DRAIN_MS_MAX 60000

typedef struct {
  float *ms;
  atomic_long count;
} Latencies;

static const char *bootstrap, *topic;
static int partitions;
static atomic_long errors;

// The current stage. Its records have the numbers from `first` to `first + total - 1`.
static long first, total;
static double rate, began_ms, replay_rate;
static Latencies acknowledged, received;
static atomic_int sending;

static double now_ms(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1e3 + time.tv_nsec / 1e6;
}

static double overdue_ms(long index) { return now_ms() - began_ms - index * 1e3 / rate; }

static void count_error(const char *reason) {
  if (errors++ == 0) fprintf(stderr, "%s\n", reason);
}

static void fail(const char *reason) {
  fprintf(stderr, "%s\n", reason);
  _exit(2);
}

static void record(Latencies *latencies, const rd_kafka_message_t *message) {
  long number = -1;
  if (!message->err && message->len == RECORD_BYTES) memcpy(&number, message->payload, sizeof number);
  long index = number - first;
  if (message->err) {
    count_error(rd_kafka_message_errstr(message));
  } else if (index < 0 || index >= total || latencies->ms[index] != 0) {
    count_error("A record arrived twice, or the topic was not empty.");
  } else {
    latencies->ms[index] = overdue_ms(index);
    latencies->count++;
  }
}

static void on_delivery(rd_kafka_t *producer, const rd_kafka_message_t *message, void *unused) {
  record(&acknowledged, message);
}

static rd_kafka_conf_t *with(rd_kafka_conf_t *settings, const char *name, const char *value) {
  char reason[256];
  if (rd_kafka_conf_set(settings, name, value, reason, sizeof reason)) fail(reason);
  return settings;
}

static rd_kafka_t *open_client(rd_kafka_type_t type, rd_kafka_conf_t *settings) {
  char reason[256];
  with(settings, "bootstrap.servers", bootstrap);
  with(settings, "socket.nagle.disable", "true");
  with(settings, "log_level", "2");
  rd_kafka_t *client = rd_kafka_new(type, settings, reason, sizeof reason);
  if (!client) fail(reason);
  return client;
}

static rd_kafka_t *open_consumer(rd_kafka_conf_t *settings) {
  rd_kafka_t *consumer = open_client(RD_KAFKA_CONSUMER, with(settings, "group.id", topic));
  rd_kafka_topic_partition_list_t *all = rd_kafka_topic_partition_list_new(partitions);
  for (int i = 0; i < partitions; i++) rd_kafka_topic_partition_list_add(all, topic, i)->offset = 0;
  if (rd_kafka_assign(consumer, all)) fail("The consumer cannot assign the partitions.");
  rd_kafka_topic_partition_list_destroy(all);
  return consumer;
}

static void *poll_deliveries(void *producer) {
  for (;;) rd_kafka_poll(producer, 100);
}

static void *consume(void *consumer) {
  for (;;) {
    rd_kafka_message_t *message = rd_kafka_consumer_poll(consumer, 100);
    if (!message) continue;
    record(&received, message);
    rd_kafka_message_destroy(message);
  }
}

static void *replay(void *unused) {
  rd_kafka_conf_t *settings = with(rd_kafka_conf_new(), "enable.auto.commit", "false");
  // librdkafka pauses for a second whenever its queue is full.
  with(settings, "queued.min.messages", "1000000");
  with(settings, "queued.max.messages.kbytes", "1000000");
  rd_kafka_t *consumer = open_consumer(settings);
  double from_ms = now_ms();
  long count = 0;
  while (sending && count < first + received.count) {
    rd_kafka_message_t *message = rd_kafka_consumer_poll(consumer, 100);
    if (!message) continue;
    if (message->err) count_error(rd_kafka_message_errstr(message));
    count++;
    rd_kafka_message_destroy(message);
  }
  replay_rate = count * 1e3 / (now_ms() - from_ms);
  if (count == 0) count_error("The second consumer read nothing.");
  rd_kafka_destroy(consumer);
  return NULL;
}

static int ascending(const void *a, const void *b) {
  float x = *(const float *)a, y = *(const float *)b;
  return (x > y) - (x < y);
}

static void print_percentiles(const char *name, float *ms) {
  qsort(ms, total, sizeof *ms, ascending);
  printf("%s_p50=%.2f %s_p99=%.2f ", name, ms[total / 2], name, ms[total * 99 / 100]);
  printf("%s_p999=%.2f %s_max=%.2f ", name, ms[total * 999 / 1000], name, ms[total - 1]);
}

static void reset(Latencies *latencies) {
  free(latencies->ms);
  if (!(latencies->ms = calloc(total, sizeof(float)))) fail("The stage has too many records for this host's memory.");
  latencies->count = 0;
}

static long missing(void) { return total - (received.count < acknowledged.count ? received.count : acknowledged.count); }

static void run_stage(rd_kafka_topic_t *target, int replays) {
  char value[RECORD_BYTES];
  pthread_t replayer;
  for (int i = 0; i < RECORD_BYTES; i++) value[i] = rand();
  reset(&acknowledged);
  reset(&received);
  replay_rate = 0;
  began_ms = now_ms();
  sending = 1;
  for (long index = 0; index < total; index++) {
    while (overdue_ms(index) < 0) usleep(500);
    if (replays && index == total / 2) pthread_create(&replayer, NULL, replay, NULL);
    long number = first + index;
    memcpy(value, &number, sizeof number);
    while (rd_kafka_produce(target, rand() % partitions, RD_KAFKA_MSG_F_COPY, value, sizeof value, NULL, 0, NULL)) {
      if (rd_kafka_last_error() != RD_KAFKA_RESP_ERR__QUEUE_FULL) fail(rd_kafka_err2str(rd_kafka_last_error()));
      usleep(1000);
    }
  }
  sending = 0;
  for (double end_ms = now_ms() + DRAIN_MS_MAX; missing() && !errors && now_ms() < end_ms;) usleep(1000);
  long lost = missing();
  puts("done");
  if (replays) pthread_join(replayer, NULL);
  print_percentiles("ack", acknowledged.ms);
  print_percentiles("e2e", received.ms);
  printf("replay=%.0f missing=%ld errors=%ld\n", replay_rate, lost, (long)errors);
  if (lost || errors) _exit(1);
}

int main(int count, char **args) {
  if (count != 4) fail("Usage: load BOOTSTRAP TOPIC PARTITIONS");
  bootstrap = args[1];
  topic = args[2];
  partitions = atoi(args[3]);
  setlinebuf(stdout);
  rd_kafka_conf_t *settings = with(rd_kafka_conf_new(), "enable.idempotence", "true");
  with(settings, "linger.ms", "5");
  with(settings, "queue.buffering.max.messages", "1000000");
  rd_kafka_conf_set_dr_msg_cb(settings, on_delivery);
  rd_kafka_t *producer = open_client(RD_KAFKA_PRODUCER, settings);
  rd_kafka_topic_t *target = rd_kafka_topic_new(producer, topic, NULL);
  pthread_t thread;
  pthread_create(&thread, NULL, poll_deliveries, producer);
  pthread_create(&thread, NULL, consume, open_consumer(rd_kafka_conf_new()));
  double seconds;
  for (int replays; scanf("%lf %lf %d", &rate, &seconds, &replays) == 3; first += total) {
    total = rate * seconds < 1 ? 1 : rate * seconds;
    run_stage(target, replays);
  }
  _exit(0);
}
