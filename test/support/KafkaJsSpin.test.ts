import { createRequire } from "node:module"
import { expect, it } from "vitest"
import { kafkaJsSpinGuard } from "./KafkaJsSpin.ts"

const Runner = createRequire(import.meta.url)("kafkajs/src/consumer/runner.js")

it("a kafkajs consumer that is stopped while its brokers change does stop", async () => {
  const guard = kafkaJsSpinGuard()
  let nodes = ["1", "2"]
  const said = new Set<string>()
  const stopped = Promise.withResolvers<void>()
  const log = (message: string): void => {
    said.add(message)
    guard(message)
    if (message === "Rebalancing fetchers...") stopped.resolve(runner.stop())
  }
  const logger = { debug: log, info: log, warn: log, error: log, namespace: () => logger }
  const nothing = async () => {}
  const fetch = async () => {
    nodes = ["1", "2", "3"]
    return []
  }
  const runner = new Runner({
    logger,
    consumerGroup: {
      connect: nothing,
      joinAndSync: nothing,
      heartbeat: nothing,
      leave: nothing,
      getNodeIds: () => nodes,
      fetch
    },
    instrumentationEmitter: { emit: nothing },
    concurrency: 1,
    onCrash: stopped.reject
  })
  await runner.start()
  await stopped.promise
  expect(said).toContain("Error while scheduling fetch manager, trying again...")
})
