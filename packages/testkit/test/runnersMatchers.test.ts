/** The matchers, under Vitest. `test/install/projects` runs them under Jest. */
// @isolated: the kit prints each warning once per process.

import { inspect, stripVTControlCharacters } from "node:util"
import { runInNewContext } from "node:vm"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { Kafka, logLevel } from "kafkajs"
import { describe, vi } from "vitest"
import { effectful } from "../src/runners/Effectful.ts"
import { alignRecords } from "../src/runners/ExpectedRecords.ts"
import { type ExpectedRecord, expect, test } from "../src/runners/vitest.ts"
import { kindsOf } from "./ExpectedKinds.ts"
import { connectTo, produceOf } from "./FaultWire.ts"

test.override({ brokerOptions: { topics: [{ name: "orders", partitions: 2 }], waitTimeout: "1 minute" } })

const SHORT = { timeout: 30 }
const failureOf = (assertion: Promise<void>): Promise<string> =>
  assertion.then(
    () => "passed",
    // The diff has colors in a terminal.
    (error: Error) => stripVTControlCharacters(error.message)
  )

describe("toHaveRecords", () => {
  test("waits for the records, and compares text, JSON, bytes, null and some headers", async ({ broker }) => {
    const assertion = expect(broker.topic("orders")).toHaveRecords([
      { key: "a", value: '{"n":1}', headers: { trace: "7" } },
      { key: 5, value: { n: 2 }, offset: 1 },
      { key: null, value: Buffer.from([0xff]) },
      { key: expect.stringContaining("d"), value: expect.objectContaining({ n: 4 }) },
      { value: null }
    ])
    const records = [
      { key: "a", value: { n: 1 }, headers: { trace: "7", other: "8" } },
      { key: 5, value: { n: 2 } },
      { value: new Uint8Array([0xff]) },
      { key: "cd", value: { n: 4, m: 5 } },
      { key: "e", value: null }
    ]
    await broker.produce(
      "orders",
      records.map((record) => ({ ...record, partition: 0 }))
    )
    await assertion
  })

  test.for([
    ["another value", "1", [{ value: 2 }]],
    ["a part of the JSON", { a: 1, b: 2 }, [{ value: { a: 1 } }]],
    ["other bytes", new Uint8Array([0xff]), [{ value: new Uint8Array([0xfe]) }]],
    ["the text null for a tombstone", "null", [{ value: null }]],
    ["a missing header", "1", [{ headers: { trace: "7" } }]],
    ["one record too many", "1", []]
  ] as const)("rejects %s", async ([, value, expected], { broker }) => {
    await broker.produce("orders", { value })
    expect(await failureOf(expect(broker.topic("orders")).toHaveRecords(expected))).toContain(
      "does not have the expected"
    )
    await expect(broker.topic("orders")).not.toHaveRecords(expected)
  })

  test("shows a diff and the report if a record does not come", async ({ broker }) => {
    await broker.produce("orders", { value: "book" })
    const message = await failureOf(
      expect(broker.topic("orders")).toHaveRecords([{ value: "book" }, { value: "pen" }], SHORT)
    )
    expect(message).toMatch(/- +"value": "pen"[\s\S]*Timed out after 30 ms/)
  })

  test("accepts another order only on request", async ({ broker }) => {
    await broker.produce("orders", [
      { value: "book", partition: 1 },
      { value: "pen", partition: 0 }
    ])
    const expected = [{ value: "book" }, { value: "pen" }]
    expect(await failureOf(expect(broker.topic("orders")).toHaveRecords(expected))).toContain("Only the order differs")
    await expect(broker.topic("orders")).toHaveRecords(expected, { anyOrder: true })
    await expect(broker.topic("orders")).toHaveRecords([{ value: "book" }], { partition: 1 })
  })

  test("in any order, a loose expectation leaves a record to a strict one, but none is used twice", () => {
    const align = (expected: ReadonlyArray<RegExp>) =>
      alignRecords(["ab", "ac", "x"], expected, (text, one) => one.test(text))
    expect(align([/a/, /ab/])).toEqual(["ac", "ab", "x"])
    expect(align([/x/, /x/])).toEqual(["x", "ab", "ac"])
  })
})

test("toContainRecord waits for one record among others", async ({ broker }) => {
  const orders = broker.topic("orders")
  await broker.produce("orders", { value: "book" })
  await expect(orders).not.toContainRecord({ value: "pen" })
  expect(await failureOf(expect(orders).toContainRecord({ value: "pen" }, SHORT))).toMatch(
    /- +"value": "pen",\n\+ +"value": "book"/
  )
  await Promise.all([expect(orders).toContainRecord({ value: "pen" }), broker.produce("orders", { value: "pen" })])
  expect(await failureOf(expect(orders).not.toContainRecord({ value: "pen" }))).toContain('"value":"pen"')
})

test("a negated asymmetric matcher must hold for both the text and the JSON", async ({ broker }) => {
  const orders = broker.topic("orders")
  await broker.produce("orders", { key: ["a"], value: { password: "secret" } })
  for (const wrong of [
    { value: expect.not.stringContaining("secret") },
    { value: expect.not.stringMatching(/secret/) },
    { value: expect.not.objectContaining({ password: "secret" }) },
    { key: expect.not.arrayContaining(["a"]) }
  ]) {
    expect(await failureOf(expect(orders).toHaveRecords([wrong]))).toContain("does not have the expected")
  }
  await expect(orders).toHaveRecords([{ value: expect.not.stringContaining("card") }])
  await expect(orders).toHaveRecords([{ value: expect.not.objectContaining({ card: 1 }) }])
})

test("headers match as a whole, and in the forms of a value", async ({ broker }) => {
  const orders = broker.topic("orders")
  await broker.produce("orders", { value: "a", headers: { tries: "3", id: new Uint8Array([0xff]), via: ["a", "b"] } })
  for (const headers of [
    expect.objectContaining({ tries: "3" }),
    { tries: 3 },
    { id: Buffer.from([0xff]) },
    { via: ["a", "b"] },
    { other: undefined }
  ]) {
    expect(await failureOf(expect(orders).not.toContainRecord({ headers }))).toContain("to have no such record")
  }
  for (const headers of [expect.not.objectContaining({ tries: "3" }), { tries: 4 }, { id: Buffer.from([0xfe]) }]) {
    await expect(orders).not.toContainRecord({ headers })
  }
})

test("toHaveRecordCount rejects too few and too many", async ({ broker }) => {
  const orders = broker.topic("orders")
  await Promise.all([
    expect(orders).toHaveRecordCount(2),
    broker.produce("orders", [
      { value: "a", partition: 0 },
      { value: "b", partition: 0 }
    ])
  ])
  expect(await failureOf(expect(orders).toHaveRecordCount(1))).toContain("to have 1 record, but it has 2.")
  expect(await failureOf(expect(orders).toHaveRecordCount(3, SHORT))).toContain("to have 3 records, but it has 2.")
  await expect(orders).not.toHaveRecordCount(3)
})

test("a misspelled topic fails, also with .not", async ({ broker }) => {
  expect(await failureOf(expect(broker.topic("order")).not.toContainRecord({ value: "a" }))).toContain("does not exist")
  expect(await failureOf(expect(broker.topic("order")).toHaveRecords([], { timeout: 0 }))).toContain("does not exist")
})

test("toBeCaughtUp waits for the commit, and toHaveStruck counts", async ({ broker, onTestFinished }) => {
  const billing = broker.group("billing")
  const gate = broker.faults.on("OffsetCommit").hold()
  expect(gate).not.toHaveStruck()
  const consumer = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING }).consumer({ groupId: "billing" })
  onTestFinished(() => consumer.disconnect())
  await broker.produce("orders", { value: "book" })
  await consumer.subscribe({ topic: "orders", fromBeginning: true })
  await consumer.run({ eachMessage: async () => {} })
  await gate.waitUntilHeld()

  expect(gate).toHaveStruck()
  expect(gate).toHaveStruck(1)
  expect(() => expect(gate).toHaveStruck(2)).toThrow("to have struck 2 times, but it struck 1 time.")
  await expect(billing).not.toBeCaughtUp()
  expect(await failureOf(expect(billing).toBeCaughtUp(SHORT))).toContain("Timed out after 30 ms")
  gate.open()
  await expect(billing).toBeCaughtUp()
  expect(await failureOf(expect(billing).not.toBeCaughtUp())).toContain("its lag is 0")
})

test("wrong arguments are errors, also with .not", async ({ broker }) => {
  const orders = broker.topic("orders")
  expect(await failureOf(expect("orders").not.toHaveRecordCount(1))).toContain(
    'must be a topic, such as broker.topic("orders")'
  )
  expect(await failureOf(expect(orders).not.toBeCaughtUp())).toContain("must be a group")
  expect(() => expect(orders).not.toHaveStruck()).toThrow("must be a fault")
  // @ts-expect-error The field is misspelled.
  expect(await failureOf(expect(orders).not.toContainRecord({ vaule: "a" }))).toContain('Did you mean "value"?')
  // @ts-expect-error The option is misspelled.
  expect(await failureOf(expect(orders).toHaveRecords([], { anyorder: true }))).toContain('Did you mean "anyOrder"?')
})

test.for(Object.entries(kindsOf(expect)))("expected values: %s", async ([, kind], { broker }) => {
  await broker.produce("orders", kind.stored)
  const orders = broker.topic("orders")
  const judge = async (expected: unknown, plain: string, negated: string): Promise<void> => {
    const one = expected as ExpectedRecord
    const outcomes = await Promise.all(
      [
        expect(orders).toContainRecord(one, plain === "passed" ? {} : { timeout: 0 }),
        expect(orders).toHaveRecords([one], { anyOrder: true }),
        expect(orders).not.toContainRecord(one),
        expect(orders).not.toHaveRecords([one])
      ].map(failureOf)
    )
    expect(outcomes, inspect(one)).toEqual(
      [plain, plain, negated, negated].map((text) => expect.stringContaining(text))
    )
  }
  for (const one of kind.same ?? []) await judge(one, "passed", 'Expected topic "orders"')
  for (const one of kind.different ?? []) await judge(one, 'Topic "orders"', "passed")
  for (const one of kind.unclear ?? []) await judge(one, 'Topic "orders"', 'Expected topic "orders"')
  for (const one of kind.partial ?? []) {
    await expect(expect(orders).toContainRecord(one, { timeout: 0 })).rejects.toThrow('Topic "orders"')
    await expect(expect(orders).not.toContainRecord(one)).rejects.toThrow("has the listed fields")
    await expect(orders).not.toHaveRecords([one])
  }
  for (const [one, reason] of kind.rejected ?? []) await judge(one, reason, reason)
})

test("unusual counts, conditions and filters are errors, also with .not", async ({ broker }) => {
  await broker.produce("orders", { value: "a" })
  const orders = broker.topic("orders")
  const fault = broker.faults.on("Produce").optional().disconnect()
  const odd = [/a/, Buffer.of(1), new Date(), Number.NaN, -1, 1n, true, null, {}, [], new Set(), expect.anything()]
  for (const one of [...odd, "", Promise.resolve(1)] as Array<never>) {
    await expect(expect(orders).not.toHaveRecordCount(one)).rejects.toThrow("count must be")
    await expect(orders.waitForRecords(one)).rejects.toThrow("count must be")
    await expect(fault.waitForHits(one)).rejects.toThrow("count must be")
    expect(() => expect(fault).not.toHaveStruck(one)).toThrow("times must be")
    for (const field of ["where", "partition", "timeout"]) {
      await expect(expect(orders).not.toContainRecord({ value: "b" }, { [field]: one })).rejects.toThrow(
        `${field} must be`
      )
    }
    for (const field of ["topic", "partition", "offset", "group", "clientId", "node", "where"]) {
      expect(() => broker.requests({ [field]: one })).toThrow(`${field} must be`)
      expect(() => broker.faults.on("*", { [field]: one })).toThrow(`${field} must be`)
    }
  }
  for (const [where, reason] of [
    [async () => false, "not a promise"],
    [runInNewContext("async () => false"), "not a promise"],
    [() => {}, 'no "return"']
  ]) {
    await expect(expect(orders).not.toContainRecord({}, { where })).rejects.toThrow(reason)
    await expect(expect(orders).toHaveRecordCount(0, { where })).rejects.toThrow(reason)
  }
  await expect(orders).not.toContainRecord({}, { where: (record) => record.headers.absent as never })
  expect(() => broker.requests({ node: 0 })).toThrow("There is no node 0")
})

test("an undefined field of a filter gets a warning", async ({ broker }) => {
  using warned = vi.spyOn(console, "warn").mockReturnValue()
  await (await connectTo(broker.bootstrap)).ask(ProduceApi, 9, produceOf("orders", "a"))
  expect(broker.requests({ topic: undefined as never })).toHaveLength(1)
  expect(warned.mock.calls).toEqual([[expect.stringContaining("filter.topic is undefined")]])
})

test("requests() rejects a name that is probably misspelled", async ({ broker }) => {
  await (await connectTo(broker.bootstrap)).ask(ProduceApi, 9, produceOf("orders", "a"))
  expect(() => broker.requests({ topic: "ordres" })).toThrow('"ordres". Did you mean "orders"?')
  await broker.adminClient.createTopic({ topic: "borders" })
  for (const topic of ["borders", "orders-2", "refunds"]) expect(broker.requests({ topic })).toEqual([])
})

test("a matcher that expects no record rejects a timeout", async ({ broker }) => {
  const [orders, wait] = [broker.topic("orders"), { timeout: "1 hour" } as const]
  await expect(expect(orders).not.toContainRecord({ value: "b" }, wait)).rejects.toThrow("does not wait")
  await expect(expect(orders).toHaveRecordCount(0, wait)).rejects.toThrow("does not wait")
  await expect(expect(orders).toHaveRecords([], wait)).rejects.toThrow("does not wait")
  await expect(orders).toHaveRecordCount(0, { timeout: 0 })
})

test(".not.toContainRecord() fails if a value differs only in fields that the test leaves out", async ({ broker }) => {
  const orders = broker.topic("orders")
  await broker.produce("orders", { value: { id: 1, item: "book" } })
  await expect(expect(orders).not.toContainRecord({ value: { id: 1 } })).rejects.toThrow("has the listed fields")
  await expect(orders).not.toContainRecord({ value: { id: 2 } })
  await expect(orders).not.toContainRecord({ value: '{"id":1}' })
})

test("the matchers run the calls of an Effect handle", async ({ broker }) => {
  await broker.produce("orders", { value: "a" })
  await expect(expect(effectful(broker.topic("orders"))).not.toContainRecord({})).rejects.toThrow("no such record")
  await expect(expect(effectful(broker.group("billing"))).toBeCaughtUp(SHORT)).rejects.toThrow("to catch up")
})
