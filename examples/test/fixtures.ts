/** Adds the order service to the test kit's `broker` and `cluster` fixtures. */
import { type ChildProcess, fork } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { type GroupPartitionsAssigner, roundRobinAssigner } from "@platformatic/kafka"
import { type Broker, clientSettings } from "chronik-effect/testing"
import { test as base } from "chronik-effect/testing/vitest"
import { inject } from "vitest"
import { BilledOrders } from "../src/BilledOrders.ts"
import type { Service, ServiceOptions } from "../src/billing.ts"
import { Pricing } from "./Pricing.ts"

export { expect } from "chronik-effect/testing/vitest"

declare module "vitest" {
  interface ProvidedContext {
    client: "kafkajs" | "platformatic" | "confluent"
  }
}

// Each project in vitest.config.ts selects a client.
const client = inject("client")
const { startService } = await import(`../src/${client}.ts`)

/** The other two clients assign partitions in the order of their members' names, which the tests rely on. */
const byName: GroupPartitionsAssigner = (leader, members, ...rest) =>
  roundRobinAssigner(leader, new Map([...members].sort(([a], [b]) => a.localeCompare(b))), ...rest)
/** With its default number of retries, Platformatic soon gives up on a deleted topic, and the service starts over. */
const overrides = client === "platformatic" ? { partitionAssigner: byName, retries: 3 } : {}

/** With these consumer settings, a handler that takes longer than about 300 ms costs an instance its partitions. */
export const shortSession = {
  kafkajs: { sessionTimeout: 300 },
  platformatic: { sessionTimeout: 300 },
  confluent: { "session.timeout.ms": 300, "max.poll.interval.ms": 300 }
}[client]

/** With these, KafkaJS looks for a rebalance after every record. The other clients look while a handler runs. */
export const watchful = client === "kafkajs" ? { heartbeatInterval: 0 } : {}

/** Waits until a `watchful` instance is sure to know of a rebalance before its next record. */
export async function waitUntilNotified(broker: Broker, clientId: string): Promise<void> {
  if (client === "kafkajs") await broker.group("billing").waitUntilRebalancing()
  else await broker.waitForRequest({ api: "Heartbeat", clientId, error: "REBALANCE_IN_PROGRESS" })
}

type Kafka = { readonly brokers: Array<string> }

interface Fixtures {
  pricing: Pricing
  billed: BilledOrders
  /** Starts an instance in the test's process. `consumer` overrides settings of its consumer. */
  start: (kafka: Kafka, name?: string, consumer?: object) => Promise<void>
  /** Starts an instance in its own process, so that the test can kill it. */
  spawn: (kafka: Kafka, name: string) => Promise<ChildProcess>
}

const topics = ["orders", { name: "invoices", config: { "retention.ms": -1 } }, "dead-letters"]

export const test = base
  .extend<Fixtures>({
    // biome-ignore lint/correctness/noEmptyPattern: Vitest requires a pattern here
    pricing: ({}, use) => use(new Pricing()),

    // biome-ignore lint/correctness/noEmptyPattern: Vitest requires a pattern here
    billed: async ({}, use) => {
      const directory = mkdtempSync(join(tmpdir(), "billed-"))
      await use(new BilledOrders(directory))
      rmSync(directory, { recursive: true })
    },

    start: async ({ pricing, billed }, use) => {
      const instances: Array<Promise<Service>> = []
      await use(async ({ brokers }, name = "service", consumer = {}) => {
        const options: ServiceOptions = { brokers, name, priceOf: pricing.priceOf, billed }
        const settings = clientSettings[client]
        const instance = startService(options, {
          ...settings,
          consumer: { ...settings.consumer, ...overrides, ...consumer }
        })
        instances.push(instance)
        await instance
      })
      await Promise.all(instances.map(async (instance) => (await instance).stop()))
    },

    spawn: async ({ billed }, use) => {
      const children: Array<ChildProcess> = []
      await use(async ({ brokers }, name) => {
        const env = {
          ...process.env,
          KAFKA_CLIENT: client,
          KAFKA_BROKERS: brokers.join(),
          INSTANCE: name,
          BILLED_DIRECTORY: billed.directory
        }
        const child = fork(join(import.meta.dirname, "../src/main.ts"), { env, execArgv: [] })
        children.push(child)
        await once(child, "message")
        return child
      })
      for (const child of children) child.kill("SIGKILL")
    }
  })
  .override({ brokerOptions: { topics }, clusterOptions: { topics } })

/** Returns a valid record for each order id. */
export const orders = (...ids: Array<string>) => ids.map((id) => ({ key: id, value: { id, quantity: 2 } }))
