// Prints the CPU time that some processes have used in total, in milliseconds.
//
//   cputime PID...
//
// The CPU clock of a process counts nanoseconds and includes threads that have exited. No file in /proc does both.
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

int main(int argc, char **argv) {
  double total_ms = 0;
  for (int i = 1; i < argc; i++) {
    clockid_t id;
    struct timespec used;
    if (clock_getcpuclockid(atoi(argv[i]), &id) || clock_gettime(id, &used))
      return fprintf(stderr, "Cannot read the CPU time of process %s. Has the server exited?\n", argv[i]), 1;
    total_ms += used.tv_sec * 1e3 + used.tv_nsec / 1e6;
  }
  printf("%.3f\n", total_ms);
  return 0;
}
