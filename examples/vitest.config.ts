import { defineConfig } from "vitest/config"

/** These tests run with every client. The others rely on when KafkaJS fetches, commits and sends heartbeats. */
const EVERY_CLIENT = ["test/{lost-response,poison-message,leader-change,full-disk}.test.ts"]
const QUIET = "--disable-warning=TimeoutNegativeWarning"

export default defineConfig({
  test: {
    // Each test has its own broker, so the files can share a worker and load the clients once.
    isolate: false,
    // KafkaJS 2.2.4 prints these two warnings in every program.
    execArgv: [QUIET],
    env: { NODE_OPTIONS: QUIET, KAFKAJS_NO_PARTITIONER_WARNING: "1" },
    projects: [
      { extends: true, test: { name: "kafkajs", provide: { client: "kafkajs" } } },
      { extends: true, test: { name: "platformatic", provide: { client: "platformatic" }, include: EVERY_CLIENT } },
      { extends: true, test: { name: "confluent", provide: { client: "confluent" }, include: EVERY_CLIENT } }
    ]
  }
})
