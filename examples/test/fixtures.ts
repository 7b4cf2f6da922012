/** Adds the order service to the test kit's `broker` and `cluster` fixtures. */
import { type ChildProcess, fork } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { clientSettings } from "chronik-effect/testing"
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
        const instance = startService(options, { ...settings, consumer: { ...settings.consumer, ...consumer } })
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
