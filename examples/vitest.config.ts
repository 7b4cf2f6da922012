import { defineConfig } from "vitest/config"

/** These tests do not depend on how a client schedules its heartbeats and commits, so they run with every client. */
const EVERY_CLIENT = ["test/{lost-response,poison-message,leader-change,full-disk}.test.ts"]

export default defineConfig({
  test: {
    // Each test has its own broker, so the files can share a worker and load the clients once.
    isolate: false,
    env: { KAFKAJS_NO_PARTITIONER_WARNING: "1" },
    projects: [
      { extends: true, test: { name: "kafkajs", provide: { client: "kafkajs" } } },
      { extends: true, test: { name: "platformatic", provide: { client: "platformatic" }, include: EVERY_CLIENT } },
      { extends: true, test: { name: "confluent", provide: { client: "confluent" }, include: EVERY_CLIENT } }
    ]
  }
})
