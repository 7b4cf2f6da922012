import { defineConfig } from "vitest/config"

const QUIET = "--disable-warning=TimeoutNegativeWarning"

export default defineConfig({
  test: {
    // Each test has its own broker, so the files can share a worker and load the clients once.
    isolate: false,
    // KafkaJS 2.2.4 prints these two warnings in every program.
    execArgv: [QUIET],
    env: { NODE_OPTIONS: QUIET, KAFKAJS_NO_PARTITIONER_WARNING: "1" },
    projects: [
      { extends: true, test: { name: "kafkajs", dir: "test", provide: { client: "kafkajs" } } },
      { extends: true, test: { name: "platformatic", dir: "test", provide: { client: "platformatic" } } },
      { extends: true, test: { name: "confluent", dir: "test", provide: { client: "confluent" } } },
      { extends: true, test: { name: "leaving-kafkajs", dir: "leaving-kafkajs" } }
    ]
  }
})
