/** Follows docs/leaving-kafkajs.md: replaces the instances of a busy group with those of another client, and back. */
import { EventEmitter, once } from "node:events"
import { type Broker, clientSettings } from "chronik-effect/testing"
import { expect, test } from "chronik-effect/testing/vitest"
import kafkajs from "kafkajs"
import { onTestFinished, vi } from "vitest"
import type { Order, Service, ServiceOptions } from "../src/billing.ts"
import { startService as startPlatformatic } from "../src/platformatic.ts"
import { Pricing } from "../test/Pricing.ts"

/** With a power of two, Platformatic's default partitioner would agree with KafkaJS. */
const partitions = 3
const BACKLOG = 60
const KEYS = 20

vi.setConfig({ testTimeout: 60_000 })
const topics = ["orders", "invoices"].map((name) => ({ name, partitions }))
test.override({ brokerOptions: { topics, waitTimeout: "30 seconds" } })

/** A version of the service: its client, and the consumer settings in which it differs from `src`. */
interface Version {
  readonly client: keyof typeof clientSettings
  readonly consumer?: object
}

const ORIGINAL: Version = {
  client: "kafkajs",
  consumer: { partitionAssigners: [kafkajs.PartitionAssigners.roundRobin] }
}
const PREPARED: Version = { client: "kafkajs" }
const PLATFORMATIC: Version = { client: "platformatic" }
const CONFLUENT: Version = { client: "confluent" }
const protocols = [
  { name: "roundrobin", version: 1 },
  { name: "RoundRobinAssigner", version: 0 }
]

/** A busy host must not evict a member, because the next owner would then repeat records. */
const LONG_SESSION = {
  kafkajs: { sessionTimeout: 30_000, rebalanceTimeout: 30_000 },
  platformatic: { sessionTimeout: 30_000, rebalanceTimeout: 30_000 },
  confluent: { "session.timeout.ms": 30_000 }
}

/** Writes numbered orders, so that the group always has a backlog, and starts the instances that bill them. */
class Shop {
  /** The instance of each call of the pricing service. */
  readonly calls: Array<string> = []
  readonly #broker: Broker
  readonly #events = new EventEmitter()
  #isOpen = true

  constructor(broker: Broker) {
    this.#broker = broker
  }

  async start(name: string, { client, consumer }: Version): Promise<Service> {
    const priceOf = async ({ quantity }: Order): Promise<number> => {
      this.calls.push(name)
      this.#events.emit("change")
      return quantity
    }
    // The service remembers no order, so every repeated record shows up as a second invoice.
    const billed = { has: () => false, add() {} }
    const options: ServiceOptions = { brokers: this.#broker.brokers, name, priceOf, billed }
    const settings = clientSettings[client]
    const { startService } = await import(`../src/${client}.ts`)
    const service: Service = await startService(options, {
      ...settings,
      consumer: { ...settings.consumer, ...LONG_SESSION[client], ...consumer }
    })
    onTestFinished(service.stop)
    return service
  }

  async sell(): Promise<void> {
    for (let sold = 0; this.#isOpen;) {
      const keys = Array.from({ length: KEYS }, (_, key) => `customer-${key}`)
      await this.#broker.produce(
        "orders",
        keys.map((id) => ({ key: id, value: { id, quantity: ++sold } }))
      )
      await this.#until(() => !this.#isOpen || sold - this.calls.length < BACKLOG)
    }
  }

  close(): void {
    this.#isOpen = false
    this.#events.emit("change")
  }

  /** Waits until the group has exactly these members, and as many of them as possible have billed another order. */
  async waitUntilWorking(members: number): Promise<void> {
    await this.#broker.group("billing").waitUntilReady({ members })
    const since = this.calls.length
    await this.#until(() => new Set(this.calls.slice(since)).size === Math.min(members, partitions))
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) await once(this.#events, "change")
  }
}

/**
 * Deploys two instances of each version in turn. A group keeps its leader, so the old version assigns the partitions
 * to the new one. The fourth member gets an empty assignment.
 */
async function deploy(shop: Shop, versions: ReadonlyArray<Version>): Promise<void> {
  const running: Array<Service> = []
  for (const [step, version] of versions.entries()) {
    for (const replica of ["a", "b"]) {
      running.push(await shop.start(`${step}${replica}-${version.client}`, version))
      await shop.waitUntilWorking(running.length)
    }
    while (running.length > 2) {
      await running.shift()?.stop()
      await shop.waitUntilWorking(running.length)
    }
  }
}

test.for<[string, Array<Version>]>([
  ["Platformatic", [ORIGINAL, PREPARED, PLATFORMATIC, PREPARED]],
  ["Confluent", [ORIGINAL, PREPARED, CONFLUENT, PREPARED]],
  ["Platformatic without preparing KafkaJS", [ORIGINAL, { ...PLATFORMATIC, consumer: { protocols } }, ORIGINAL]]
])("switches a busy group to %s, and back", async ([, versions], { broker }) => {
  const shop = new Shop(broker)
  await Promise.all([shop.sell(), deploy(shop, versions).finally(() => shop.close())])
  await expect(broker.group("billing")).toBeCaughtUp()

  // Each order has exactly one invoice, in the partition that KafkaJS chooses for its key, and in the same order.
  const read = async (topic: string, field: string) =>
    (await broker.topic(topic).records()).map(
      ({ partition, key, value }) => `${partition} ${key} ${JSON.parse(String(value))[field]}`
    )
  expect(await read("invoices", "total")).toEqual(await read("orders", "quantity"))
})

test.for([PLATFORMATIC, CONFLUENT])("a group of unprepared members rejects $client", async (version, { broker }) => {
  const shop = new Shop(broker)
  await shop.start("old", ORIGINAL)
  await shop.start("new", version)

  await broker.waitForRequest({ api: "JoinGroup", clientId: "new", error: "INCONSISTENT_GROUP_PROTOCOL" })
  expect(await broker.group("billing").describe()).toMatchObject({ state: "Stable", members: [{ clientId: "old" }] })
})

test("Platformatic fetches unhandled records again after a rebalance, even without a commit", async ({ broker }) => {
  await broker.produce(
    "orders",
    ["a", "b", "c"].map((id, partition) => ({ partition, value: { id, quantity: 1 } }))
  )
  const pricing = new Pricing()
  const start = async (name: string) => {
    const options = { brokers: broker.brokers, name, priceOf: pricing.priceOf, billed: new Set<string>() }
    const consumer = { ...clientSettings.platformatic.consumer, ...LONG_SESSION.platformatic }
    onTestFinished((await startPlatformatic(options, { consumer })).stop)
  }
  using call = pricing.hold("a")
  await start("first")
  await call.reached

  // The first instance has fetched all three orders, and keeps two of the partitions.
  await start("second")
  await broker.waitForRequest({ api: "Heartbeat", clientId: "first", error: "REBALANCE_IN_PROGRESS" })
  call.release()

  await expect(broker.group("billing")).toBeCaughtUp()
  expect(pricing.calls.toSorted()).toEqual(["a", "b", "c"])
})
