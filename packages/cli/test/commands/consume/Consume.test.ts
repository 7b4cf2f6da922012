import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { commandLine, type Printed } from "../../../../../test/support/CommandLine.ts"
import { resolveEpochMs, startOf } from "../../../src/commands/consume/ConsumeStart.ts"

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

  describe("in a log from offset 2 to 4", () => {
    beforeAll(async () => {
      const producer = kafka.producer()
      await producer.connect()
      await producer.send({ topic: "cut", messages: ["a", "b", "c", "d"].map((value) => ({ value })) })
      await producer.disconnect()
      const run = (line: string) => commandLine(...line.split(" "), "-b", broker.bootstrap)
      await run("topic delete-records cut --before-offset 2 --yes")
      await run("group reset old --topic cut --to-offset 3 --execute")
    })

    it.each([
      ["0", "c\nd\n", /^$/],
      ["1", "c\nd\n", /^warning: Offset 1 has been deleted, so reading starts at offset 2 of cut-0.\n$/],
      ["2", "c\nd\n", /^$/],
      ["4", "", /^$/],
      ["5", "", /^warning: Offset 5 is beyond the end, so reading starts at offset 4 of cut-0.\n$/],
      ["1798283833", "", /beyond the end.*epoch seconds, write it as 2026-12-26T11:17:13.000Z/],
      ["2999-01-01T00:00:00Z", "", /is in the future, so reading starts at offset 4/],
      ["-1h", "c\nd\n", /its first records have been deleted, so reading starts at offset 2 of cut-0.\n$/],
      ["-0s", "", /^$/],
      ["1 --group new", "c\nd\n", /Offset 1 has been deleted/],
      ["2 --group old --dry-run", "d\n", /take precedence over --from, so reading starts at offset 3/],
      ["-1h --group old --dry-run", "d\n", /take precedence/],
      ["3 --group old --dry-run", "d\n", /^Group old will/],
      ["earliest --group old --dry-run", "d\n", /^Group old will/]
    ])("%s says if it starts elsewhere", async (flags, stdout, stderr) => {
      const printed = await consume("cut", "--from", ...flags.split(" "))
      expect(printed).toEqual({ code: 0, stdout, stderr: expect.stringMatching(stderr) })
    })

    it.each([
      ["-1h", ["group-created", "time-before-log"]],
      ["-0s", ["group-created"]]
    ])("a reset to %s says if it may lie among the deleted records", async (time, tags) => {
      const line = `group reset timed --topic cut --to-datetime ${time} --dry-run --json -b ${broker.bootstrap}`
      const findings = tags.map((_tag) => ({ reason: { _tag } }))
      expect(JSON.parse((await commandLine(...line.split(" "))).stdout)).toMatchObject({ findings })
    })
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
