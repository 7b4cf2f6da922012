/** Tests 30 small services as the manual recommends. Each test must pass, and fail for its reason once the bug is on. */
import { stripVTControlCharacters } from "node:util"
import type { Broker, CaughtUpOptions, RecordToProduce, RequestQuery, WaitOptions } from "../src/index.ts"
import { brokerFixture } from "../src/runners/Fixture.ts"
import { type ExpectedRecord, expect, test } from "../src/runners/vitest.ts"
import * as Readers from "./services/Readers.ts"
import type { Service } from "./services/Service.ts"
import * as Writers from "./services/Writers.ts"

const { INVOICE_SCHEMA, ...SERVICES } = { ...Readers, ...Writers }

interface Scene {
  readonly broker: Broker
  /** Produces orders, and starts the service. */
  readonly start: (orders?: ReadonlyArray<RecordToProduce>) => Promise<void>
  /** Also waits until the service has caught up. */
  readonly run: Scene["start"]
  /** For a wait after the service's last step. With the bug, it checks once instead of running into its timeout. */
  readonly last: WaitOptions
}

type Check = (scene: Scene) => Promise<void>

const ORDERS = [
  { key: "alice", value: { item: "café" }, headers: { trace: "7" } },
  { key: "bob", value: { item: "pen" } }
]
const ONE = ORDERS.slice(0, 1)

const writes =
  (
    orders: ReadonlyArray<RecordToProduce & ExpectedRecord> = ORDERS,
    expected: ReadonlyArray<ExpectedRecord> = orders,
    topic = "invoices"
  ): Check =>
  async ({ broker, run, last }) => {
    await run(orders)
    await expect(broker.topic(topic)).toHaveRecords(expected, last)
  }

const catchesUp =
  (lastStep: RequestQuery, options: CaughtUpOptions = {}): Check =>
  async ({ broker, start, last }) => {
    await start()
    await broker.waitForRequest(lastStep)
    await expect(broker.group("billing")).toBeCaughtUp({ ...options, ...last })
  }

const after =
  (prepare: (broker: Broker) => unknown, check: Check): Check =>
  async (scene) => {
    await prepare(scene.broker)
    await check(scene)
  }

const onInvoice = ({ faults }: Broker) => faults.on("Produce", { topic: "invoices" })

const TESTS: Readonly<Record<keyof typeof SERVICES, readonly [reason: string, Check]>> = {
  wrongKey: ['+ "key": "café"', writes()],
  quotedKey: ['+ "key": ""alice""', writes(ONE, [{ key: expect.stringMatching(/^[a-z]+$/) }])],
  doubleJson: ['+ "value": "{"item":"pen"}"', writes()],
  latin1: ['+ "item": "caf\uFFFD"', writes()],
  byteOrderMark: ['+ "value": "\uFEFF{', writes()],
  bytesAsText: ["+ 239,", writes([{ value: Buffer.of(0xff) }])],
  tombstoneAsText: ['+ "value": "null"', writes([{ key: "alice", value: null }])],
  droppedHeaders: ['- "trace": "7"', writes()],
  leakedCard: [
    "to have no such record",
    async ({ broker, run }) => {
      await run([{ value: { item: "pen", card: "4111" } }])
      await expect(broker.topic("invoices")).not.toContainRecord({ value: /4111/ })
    }
  ],
  noSerializer: [
    '+ "valueSchema": null',
    after(
      (broker) => broker.registerSchema("invoices-value", INVOICE_SCHEMA),
      writes(ONE, [{ value: { item: "café" }, valueSchema: "AVRO" }])
    )
  ],
  wrongTopic: ["Produce invoice-0", writes()],
  noValidation: ['+ "value": "{"quantity":-1}"', writes([{ value: { quantity: -1 } }], [])],
  droppedPoison: ['- "value": "<order/>"', writes([{ value: "<order/>" }], undefined, "dead-letters")],
  swallowedError: [
    '- "key": "alice"',
    after((broker) => onInvoice(broker).times(1).error("UNKNOWN_SERVER_ERROR"), writes())
  ],
  givesUp: [
    "struck 1 of 3 times",
    after(
      (broker) => onInvoice(broker).times(3).error("NOT_ENOUGH_REPLICAS"),
      ({ run }) => run(ONE)
    )
  ],
  notIdempotent: ['+ "key": "alice"', after((broker) => onInvoice(broker).times(1).after().disconnect(), writes(ONE))],
  leaderOnlyAcks: [
    "expected 1 to be -1",
    async ({ broker, run }) => {
      await run()
      expect(broker.requests({ api: "Produce", topic: "invoices" })[0]?.request.acks).toBe(-1)
    }
  ],
  openTransaction: ["An open transaction hides", writes(ONE)],
  startsAtLatest: ["skipped the records in orders-0", catchesUp({ api: "Fetch" })],
  misspelledTopic: ['topic "ordres", but the records are in "orders"', catchesUp({ api: "Fetch" })],
  otherTopic: ['reads only "dead-letters"', catchesUp({ api: "Fetch" }, { topic: "orders" })],
  wrongGroup: ['Did you mean "biling"?', catchesUp({ api: "OffsetCommit" })],
  concatenatedOffset: ["offset 11, which is beyond the end of orders-0 (2)", catchesUp({ api: "OffsetCommit" })],
  offByOne: ["Its lag is 1 record.", catchesUp({ api: "OffsetCommit" })],
  commitsEarly: [
    "to be behind, but its lag is 0",
    async ({ broker, start }) => {
      using write = onInvoice(broker).hold()
      await start(ONE)
      await write.waitUntilHeld()
      await expect(broker.group("billing")).not.toBeCaughtUp()
    }
  ],
  firstOfBatch: ['- "key": "bob"', writes()],
  reordered: ["Only the order differs", writes()],
  ignoresBacklog: ["skipped the records in orders-0", catchesUp({ api: "Fetch" })],
  workerAtLatest: [
    "share.auto.offset.reset=earliest",
    async ({ broker, start, last }) => {
      await start()
      await broker.group("billing").waitUntilReady()
      await expect(broker.group("billing")).toBeCaughtUp(last)
    }
  ],
  acceptsFailedJob: [
    "It has deadLettered 0.",
    async ({ broker, run, last }) => {
      await run(ONE)
      await broker.group("billing").waitForDeliveries({ deadLettered: 1 }, last)
    }
  ]
}

/** Returns "passed", or the error's message without colors, indentation and escapes. */
async function outcomeOf(service: Service, check: Check, bug: boolean): Promise<string> {
  const topics = ["orders", "invoices", "dead-letters"]
  const fixture = await brokerFixture({
    topics,
    waitTimeout: "1 minute",
    schemaRegistry: service === Writers.noSerializer
  })
  await using broker = fixture.kit
  const stops: Array<() => Promise<unknown>> = []
  const start: Scene["start"] = async (orders = ORDERS) => {
    await broker.produce("orders", orders)
    await service({ brokers: broker.brokers, bug, onStop: (stop) => stops.unshift(stop) })
  }
  const run: Scene["run"] = (orders) => start(orders).then(() => expect(broker.group("billing")).toBeCaughtUp())
  try {
    await check({ broker, start, run, last: bug ? { timeout: 0 } : {} })
    fixture.verify()
    return "passed"
  } catch (error) {
    // The host was too busy for the single check.
    if (/after 0 ms.*The broker did not respond/.test(String(error))) return await outcomeOf(service, check, bug)
    return stripVTControlCharacters(String(error)).replace(/ +/g, " ").replaceAll("\\", "")
  } finally {
    for (const stop of stops) await stop()
  }
}

test.for(Object.keys(TESTS) as Array<keyof typeof TESTS>)("%s", async (name) => {
  const [reason, check] = TESTS[name]
  const [correct, buggy] = await Promise.all([false, true].map((bug) => outcomeOf(SERVICES[name], check, bug)))
  expect(correct).toBe("passed")
  expect(buggy).toContain(reason)
})
