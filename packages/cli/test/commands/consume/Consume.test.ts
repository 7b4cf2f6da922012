import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { resolveEpochMs, startOf } from "../../../src/commands/consume/ConsumeStart.ts"
import { commandLine, type Printed } from "../CommandLine.ts"

const HOUR_MS = 3_600_000
const NOW_MS = Date.now()

let broker: EmbeddedBroker
let kafka: Kafka
const consume = (...args: ReadonlyArray<string>): Promise<Printed> =>
  commandLine("consume", ...args, "-b", broker.bootstrap)

beforeAll(async () => {
  broker = await startEmbedded()
  kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING })
  await commandLine("topic", "create", "times", "payments", "-b", broker.bootstrap)
  const producer = kafka.producer()
  await producer.connect()
  const messages = [
    { key: "k", value: "old", timestamp: String(NOW_MS - 10 * HOUR_MS), headers: { a: "1", b: "2" } },
    { value: "new", timestamp: String(NOW_MS) }
  ]
  await producer.send({ topic: "times", messages })
  await producer.disconnect()
})
afterAll(() => broker.close())

describe("consume --from", () => {
  it.each([
    ["earliest", "old\nnew\n"],
    ["latest", ""],
    ["1", "new\n"],
    ["-1", "new\n"],
    ["-5h", "new\n"],
    ["-1d", "old\nnew\n"],
    ["-9999w", "old\nnew\n"]
  ])("%s", async (from, stdout) => {
    expect(await consume("times", "--from", from)).toEqual({ code: 0, stdout, stderr: "" })
  })

  it("accepts epoch milliseconds and ISO times", async () => {
    expect((await consume("times", "--from", String(NOW_MS - HOUR_MS))).stdout).toBe("new\n")
    expect((await consume("times", "--from", new Date(NOW_MS - HOUR_MS).toISOString())).stdout).toBe("new\n")
  })

  it("keeps a 13-digit number as an offset if the topic has such offsets", () => {
    expect(resolveEpochMs(startOf("1500000000000"), [0, 2 * 10 ** 12])).toEqual({ _tag: "Offset", offset: 1.5e12 })
  })

  it.each(["1.5", "2026.5", "-1.5", "-1x", "1h", "foo 1", ""])("rejects %j", async (from) => {
    expect(await consume("times", "--from", from)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining("--from must be")
    })
  })
})

describe("consume --format", () => {
  it("fills in each placeholder", async () => {
    expect((await consume("times", "--format", "%t/%p@%o %T [%k] [%h]\\t%s 100%%\\n")).stdout).toBe(
      `times/0@0 ${NOW_MS - 10 * HOUR_MS} [k] [a=1,b=2]\told 100%\ntimes/0@1 ${NOW_MS} [] []\tnew 100%\n`
    )
  })

  it.each([
    [["%x"], 'unknown placeholder "%x"'],
    [["50%"], 'unknown placeholder "%"'],
    [["%s", "--json"], "cannot be combined"]
  ])("rejects %j", async (args, message) => {
    expect(await consume("times", "--format", ...args)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(message)
    })
  })
})

it("consume --isolation-level read_uncommitted includes aborted and open transactions", async () => {
  const producer = kafka.producer({ transactionalId: "payments", idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  for (const value of ["commit", "abort", "open"] as const) {
    const transaction = await producer.transaction()
    await transaction.send({ topic: "payments", messages: [{ value }] })
    if (value !== "open") await transaction[value]()
  }
  await producer.disconnect()
  const uncommitted = ["payments", "--isolation-level", "read_uncommitted"]
  expect((await consume("payments")).stdout).toBe("commit\n")
  expect((await consume(...uncommitted)).stdout).toBe("commit\nabort\nopen\n")
  expect((await consume(...uncommitted, "--from", "-1")).stdout).toBe("open\n")
  expect(await consume("payments", "--isolation-level", "serializable")).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("--isolation-level must be one of")
  })
}, 60_000)
