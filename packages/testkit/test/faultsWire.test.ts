/** Faults and the request log, seen through exact requests. */

import { gzipSync } from "node:zlib"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi, type FetchResponse } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { EndTxnApi } from "@chronik-effect/core/protocol/messages/26_EndTxn.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { RenewDelegationTokenApi } from "@chronik-effect/core/protocol/messages/39_RenewDelegationToken.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { AlterUserScramCredentialsApi } from "@chronik-effect/core/protocol/messages/51_AlterUserScramCredentials.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { describe, expect, expectTypeOf, onTestFinished, test } from "vitest"
import { IDLE_LIMITS } from "../src/harness/RequestLog.ts"
import { type BrokerOptions, startBroker } from "../src/index.ts"
import { connectTo, produceOf } from "./FaultWire.ts"

async function start(options: BrokerOptions = {}) {
  const broker = await startBroker({ topics: [{ name: "orders", partitions: 2 }], ...options })
  onTestFinished(broker.close)
  const stored = async () =>
    (await broker.topic("orders").records()).map((one) => `${one.partition}:${one.value}`).sort()
  return { broker, faults: broker.faults, stored, ...(await connectTo(broker.bootstrap)) }
}

const partitionsAt = (offsets: ReadonlyArray<number>) =>
  offsets.map((fetchOffset, partition) => ({ partition, fetchOffset, partitionMaxBytes: 1 << 20 }))
const fetchOf = (...offsets: Array<number>) => ({ topics: [{ topic: "orders", partitions: partitionsAt(offsets) }] })
const resultsOf = ({ responses }: FetchResponse) =>
  responses.flatMap(({ partitions }) =>
    partitions.map((one) => [one.partitionIndex, one.errorCode, one.highWatermark, one.records!.length > 0])
  )
const NOT_LEADER = ErrorCode.NOT_LEADER_OR_FOLLOWER

describe("errors", () => {
  test.each([
    ["NOT_ENOUGH_REPLICAS", [0, 1, 0, 1], ["NOT_ENOUGH_REPLICAS", "OUT_OF_ORDER_SEQUENCE_NUMBER"], ["0:0", "0:1"]],
    ["MESSAGE_TOO_LARGE", [0, 1], ["MESSAGE_TOO_LARGE"], ["0:1"]]
  ] as const)("after %s, a new producer's later batch waits only for a retry", async (error, sent, errors, values) => {
    const { broker, faults, ask, stored } = await start()
    faults.on("Produce").times(1).error(error)
    for (const baseSequence of sent) {
      const record = { timestamp: Date.now(), value: Buffer.from(String(baseSequence)) }
      const records = buildBatch([record], { producerId: 7, producerEpoch: 0, baseSequence })
      const topicData = [{ name: "orders", partitionData: [{ index: 0, records }] }]
      await ask(ProduceApi, 9, { acks: -1, timeoutMs: 30_000, topicData })
    }
    expect(broker.requests({ api: "Produce" }).flatMap((request) => request.errors)).toEqual(errors)
    expect(await stored()).toEqual(values)
  })

  test("an old version gets the error that Kafka sends in place of a newer one", async () => {
    const { faults, ask } = await start()
    faults.on("EndTxn").error("PRODUCER_FENCED")
    const end = async (version: number) => (await ask(EndTxnApi, version, { transactionalId: "shop" })).errorCode
    expect([await end(1), await end(2)]).toEqual([ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.PRODUCER_FENCED])
  })

  test.each([
    ["before", ["0:a"]],
    ["after", ["0:a", "1:a"]]
  ] as const)("%s the work, an error fails one partition and the other is served", async (phase, expected) => {
    const { faults, ask, stored } = await start()
    faults.on("Produce", { topic: "orders", partition: 1 })[phase]().error("NOT_LEADER_OR_FOLLOWER")
    const { responses } = await ask(ProduceApi, 9, produceOf("orders", "a", [0, 1]))
    expect(responses).toMatchObject([
      {
        partitionResponses: [
          { index: 0, errorCode: 0, baseOffset: 0 },
          { index: 1, errorCode: NOT_LEADER, baseOffset: -1 }
        ]
      }
    ])
    expect(await stored()).toEqual(expected)
  })

  test("faults for the same requests take turns, and other clients are left alone", async () => {
    const { broker, faults, ask } = await start()
    faults.on("Produce", { clientId: "raw" }).times(2).error("NOT_ENOUGH_REPLICAS")
    faults.on(["Produce", "Fetch"], { clientId: "raw" }).times(1).error("REQUEST_TIMED_OUT")
    await broker.produce("orders", { value: "from the kit" })
    await (await connectTo(broker.bootstrap, "other")).ask(ProduceApi, 9, produceOf("orders", "a"))
    for (let i = 0; i < 4; i++) await ask(ProduceApi, 9, produceOf("orders", "a"))
    expect(broker.requests().map(({ errors }) => errors.join())).toEqual([
      "",
      "NOT_ENOUGH_REPLICAS",
      "NOT_ENOUGH_REPLICAS",
      "REQUEST_TIMED_OUT",
      ""
    ])
    expect(broker.requests({ error: "REQUEST_TIMED_OUT" })[0]!.faults).toEqual([
      'error REQUEST_TIMED_OUT before Produce or Fetch (clientId "raw"), once'
    ])
  })

  test("a Metadata request for all topics fails for one, and still lists the brokers", async () => {
    const { faults, ask } = await start({ topics: ["orders", "other"] })
    faults.on("Metadata", { topic: "orders" }).error("LEADER_NOT_AVAILABLE")
    const { brokers, topics } = await ask(MetadataApi, 12, { topics: null })
    expect(brokers).toHaveLength(1)
    expect(topics.map(({ name, errorCode }) => `${name} ${errorCode}`).sort()).toEqual(["orders 5", "other 0"])
  })

  test("with acks=0, an error before the work closes the connection, and one after it cannot strike", async () => {
    const { broker, faults, wire, frameOf, attempt, stored } = await start()
    const late = faults.on("Produce").after().error("REQUEST_TIMED_OUT")
    wire.send(frameOf(ProduceApi, 9, produceOf("orders", "a", [0], 0)))
    expect(await attempt(ApiVersionsApi, 3, {})).toBeDefined()
    expect(late.hits).toBe(0)
    faults.on("Produce", { partition: 1 }).error("NOT_LEADER_OR_FOLLOWER")
    expect(await attempt(ProduceApi, 9, produceOf("orders", "b", [0, 1], 0))).toBeUndefined()
    await broker.topic("orders").waitForRecords(2)
    expect(await stored()).toEqual(["0:a", "0:b"])
    expect(broker.requests({ api: "Produce" }).map(({ outcome }) => outcome)).toEqual(["unanswered", "unanswered"])
  })
})

describe("Fetch", () => {
  test.each(["before", "after"] as const)(
    "an error %s the work withholds records and keeps the session",
    async (phase) => {
      const { broker, faults, ask } = await start()
      const { topicId } = (await ask(MetadataApi, 12, { topics: [{ name: "orders" }] })).topics[0]!
      const { sessionId } = await ask(FetchApi, 16, {
        sessionEpoch: 0,
        topics: [{ topicId, partitions: partitionsAt([0, 0]) }]
      })
      await broker.produce(
        "orders",
        [0, 1].map((partition) => ({ partition, value: "a" }))
      )
      faults.on("Fetch", { topic: "orders", partition: 1, offset: 0 }).times(1)[phase]().error("NOT_LEADER_OR_FOLLOWER")
      const failed = await ask(FetchApi, 16, { sessionId, sessionEpoch: 1 })
      expect(resultsOf(failed)).toEqual([
        [0, 0, 1, true],
        [1, NOT_LEADER, -1, false]
      ])
      // The client skips the record. It must still learn the high watermark that the error replaced.
      const next = await ask(FetchApi, 16, {
        sessionId,
        sessionEpoch: 2,
        topics: [{ topicId, partitions: partitionsAt([1, 1]) }]
      })
      expect(resultsOf(next)).toEqual([[1, 0, 1, false]])
      await ask(FetchApi, 16, { sessionId, sessionEpoch: 3, forgottenTopicsData: [{ topicId, partitions: [0] }] })
      expect(broker.requests({ api: "Fetch", topic: "orders" }).map(({ partitions }) => partitions.length)).toEqual([
        2, 2, 2, 1
      ])
      expect(broker.requests({ api: "Fetch" }).at(-1)!.partitions).toEqual([
        { topic: "orders", partition: 1, offset: 1 }
      ])
    }
  )

  test("a session error goes to the top level", async () => {
    const { faults, ask } = await start()
    faults.on("Fetch").error("FETCH_SESSION_ID_NOT_FOUND")
    expect(await ask(FetchApi, 11, fetchOf(0))).toMatchObject({ errorCode: 70, sessionId: 0, responses: [] })
  })

  test("a Fetch that is already waiting for records meets a new fault, and an error does not wait", async () => {
    const { broker, faults, ask } = await start({ fetchWait: "client" })
    const longPoll = { maxWaitMs: 600_000, minBytes: 1 }
    const response = ask(FetchApi, 11, { ...fetchOf(0), ...longPoll })
    await broker.waitForRequest({ api: "Fetch", outcome: "pending" })
    faults.on("Fetch").error("NOT_LEADER_OR_FOLLOWER")
    await broker.produce("orders", { partition: 0, value: "a" })
    expect(resultsOf(await response)).toEqual([[0, NOT_LEADER, -1, false]])
    expect(resultsOf(await ask(FetchApi, 11, { ...fetchOf(1), ...longPoll }))).toEqual([[0, NOT_LEADER, -1, false]])
  })
})

describe("gates and delays", () => {
  test("a held request holds the requests behind it, which then run in order", async () => {
    const { broker, faults, ask, stored } = await start()
    const gate = faults.on("Produce").times(1).hold()
    // A batch of this size is checked on a thread, and its handler holds the connection meanwhile.
    const large = buildBatch([{ timestamp: 1, value: Buffer.alloc(8 << 20) }], {
      codec: Codec.GZIP,
      compress: (_, bytes) => gzipSync(bytes)
    })
    const slow = {
      acks: -1,
      timeoutMs: 30_000,
      topicData: [{ name: "orders", partitionData: [{ index: 0, records: large }] }]
    }
    const sent = [produceOf("orders", "a"), slow, slow, produceOf("orders", "b")].map((one) => ask(ProduceApi, 9, one))
    expect((await gate.waitUntilHeld()).batches[0]!.records[0]!.value).toBe("a")
    await broker.waitForRequest({ outcome: "pending", where: ({ id }) => id === 4 })
    expect([gate.held, await stored()]).toEqual([1, []])
    gate.open()
    const offsets = (await Promise.all(sent)).map(({ responses }) => responses[0]!.partitionResponses[0]!.baseOffset)
    expect(offsets).toEqual([0, 1, 2, 3])
  })

  test("a held response holds later responses, and release() keeps the gate closed", async () => {
    const { broker, faults, ask, stored } = await start()
    const gate = faults.on("Produce").after().hold()
    const order: Array<string> = []
    const first = ask(ProduceApi, 9, produceOf("orders", "a")).then(() => order.push("Produce"))
    const second = ask(ApiVersionsApi, 3, {}).then(() => order.push("ApiVersions"))
    await gate.waitUntilHeld()
    await broker.waitForRequest({ api: "ApiVersions" })
    expect([await stored(), order]).toEqual([["0:a"], []])
    gate.release()
    await Promise.all([first, second])
    expect(order).toEqual(["Produce", "ApiVersions"])
    const third = ask(ProduceApi, 9, produceOf("orders", "b"))
    await gate.waitForHits(2)
    faults.on("Produce").after().error("REQUEST_TIMED_OUT")
    gate[Symbol.dispose]()
    expect((await third).responses[0]!.partitionResponses[0]!.errorCode).toBe(ErrorCode.REQUEST_TIMED_OUT)
  })

  test("a delay ends by itself, or when its fault is removed", async () => {
    const { faults, ask, stored } = await start()
    const long = faults.on("Produce").times(1).delay("1 hour")
    const delayed = ask(ProduceApi, 9, produceOf("orders", "a"))
    await long.waitForHits()
    expect(await stored()).toEqual([])
    const short = faults.on("Produce").after().delay(1)
    long.remove()
    await delayed
    expect([short.hits, await stored()]).toEqual([1, ["0:a"]])
  })

  test.each(["hang-up", "disconnectAll", "restart", "crash"] as const)("a held request ends at a %s", async (how) => {
    const { broker, faults, wire, attempt, stored } = await start()
    const gate = faults.on("Produce").hold()
    const responses = ["a", "b"].map((value) => attempt(ProduceApi, 9, produceOf("orders", value)))
    await broker.waitForRequest({ outcome: "pending", where: ({ id }) => id === 2 })
    if (how === "hang-up") wire.close()
    else if (how === "disconnectAll") expect(faults.disconnectAll()).toBe(1)
    else await broker.restart({ crash: how === "crash" })
    expect(await Promise.all(responses)).toEqual([undefined, undefined])
    await broker.waitForRequest({ outcome: "disconnected", where: ({ id }) => id === 2 })
    expect(gate.held).toBe(0)
    const again = (await connectTo(broker.bootstrap)).ask(ProduceApi, 9, produceOf("orders", "c"))
    expect(await gate.waitUntilHeld()).toMatchObject({ connection: 2 })
    gate.open()
    await again
    expect(await stored()).toEqual(["0:c"])
  })

  test("close() ends held requests and waits, and reset() forgets faults and requests", async () => {
    const { broker, faults, attempt } = await start()
    faults.on("Produce").hold()
    await attempt(ApiVersionsApi, 3, {})
    await broker.reset()
    expect([faults.unused(), broker.requests()]).toEqual([[], []])
    const gate = faults.on("Produce").after().hold()
    const response = (await connectTo(broker.bootstrap)).attempt(ProduceApi, 9, produceOf("orders", "a"))
    await gate.waitUntilHeld()
    const waiting = expect(gate.waitForHits(2)).rejects.toThrow("closed while waiting")
    await broker.close()
    await waiting
    expect(await response).toBeUndefined()
    expect(() => faults.on("Produce")).toThrow("The broker is closed")
  })
})

describe("the request log", () => {
  test("is typed by API, and a predicate sees the request and a ready response", async () => {
    const { broker, faults, ask } = await start()
    faults
      .on("Produce", { where: ({ response }) => response?.responses[0]?.partitionResponses[0]?.baseOffset === 1 })
      .after()
      .error("REQUEST_TIMED_OUT")
    faults.on("Produce", { where: ({ batches }) => batches[0]?.records[0]?.value === "bad" }).error("INVALID_RECORD")
    for (const value of ["a", "bad", "b"]) await ask(ProduceApi, 9, produceOf("orders", value))
    const sent = broker.requests({ api: "Produce" })
    expect(sent.map(({ errors }) => errors)).toEqual([[], ["INVALID_RECORD"], ["REQUEST_TIMED_OUT"]])
    expectTypeOf(sent[0]!.request.acks).toEqualTypeOf<number>()
    expect(sent[0]).toMatchObject({
      id: 1,
      version: 9,
      clientId: "raw",
      node: 1,
      topics: ["orders"],
      outcome: "answered"
    })
  })

  test("holds no secrets", async () => {
    const { broker, ask } = await start()
    const secret = Buffer.from("hunter2")
    await ask(SaslAuthenticateApi, 2, { authBytes: secret })
    await ask(RenewDelegationTokenApi, 2, { hmac: secret })
    await ask(AlterUserScramCredentialsApi, 0, {
      upsertions: [{ name: "alice", salt: secret, saltedPassword: secret }]
    })
    const configs = ["ssl.key.password", "sasl.jaas.config", "ssl.keystore.key"].map((name) => ({
      name,
      value: "hunter2"
    }))
    await ask(IncrementalAlterConfigsApi, 1, { resources: [{ resourceType: 4, resourceName: "1", configs }] })
    const text = JSON.stringify(broker.requests(), (_, value) =>
      value instanceof Uint8Array ? Buffer.from(value.buffer).toString() : value
    )
    expect(text).toContain("alice")
    expect(text).not.toContain("hunter2")
  })

  test("idle requests push out only idle requests, and a query says when it would be incomplete", async () => {
    const { broker, ask } = await start()
    await ask(ProduceApi, 9, produceOf("orders", "a"))
    await ask(FetchApi, 11, fetchOf(0))
    await Promise.all(Array.from({ length: IDLE_LIMITS.count + 1 }, () => ask(FetchApi, 11, fetchOf(1))))
    expect(broker.requests({ idle: false }).map(({ api }) => api)).toEqual(["Produce", "Fetch"])
    expect(broker.requests({ api: "Fetch", clientId: "other" })).toEqual([])
    expect(() => broker.requests({ api: "Fetch" })).toThrow(/has dropped requests that match Fetch.*idle: false/)
    expect(broker.requests({ api: "Fetch", partial: true })).toHaveLength(IDLE_LIMITS.count + 1)
    broker.clearRequests()
    expect(broker.requests()).toEqual([])
  })

  test("is bounded in bytes", async () => {
    const { broker, faults, ask } = await start()
    faults.on("Produce").error("MESSAGE_TOO_LARGE")
    const topicData = [{ name: "orders", partitionData: [{ index: 0, records: new Uint8Array(22 << 20) }] }]
    for (let i = 0; i < 3; i++) await ask(ProduceApi, 9, { acks: 1, topicData })
    expect(() => broker.requests({ topic: "orders" })).toThrow("up to 64 MiB")
    expect(broker.requests({ api: "Produce", partial: true }).map(({ id, batches }) => [id, batches])).toEqual([
      [2, []],
      [3, []]
    ])
  })

  test("leaves malformed and unsupported requests to the broker", async () => {
    const { broker, faults, wire, frameOf } = await start()
    const fault = faults.on("*").hold()
    const future = frameOf(ApiVersionsApi, 3, {})
    future.writeInt16BE(99, 6)
    expect(Buffer.from(await wire.ask(future)).readInt16BE(4)).toBe(ErrorCode.UNSUPPORTED_VERSION)
    const cut = frameOf(ProduceApi, 9, produceOf("orders", "a")).subarray(0, 40)
    cut.writeInt32BE(36)
    expect(await wire.ask(cut)).toBe("closed")
    expect([fault.hits, broker.requests()]).toEqual([0, []])
  })
})

describe("mistakes", () => {
  test("wrong arguments are type errors and exceptions", async () => {
    const { broker, faults } = await start()
    // @ts-expect-error: the API name is misspelled
    expect(() => faults.on("Prodcue")).toThrow('Did you mean "Produce"?')
    // @ts-expect-error: a Fetch names no group
    expect(() => faults.on("Fetch", { group: "billing" })).toThrow('Fetch requests cannot be selected by "group"')
    // @ts-expect-error: a Heartbeat names no topic
    expect(() => faults.on(["Produce", "Heartbeat"], { topic: "orders" })).toThrow("Heartbeat requests cannot")
    // @ts-expect-error: the field is misspelled
    expect(() => faults.on("Produce", { topc: "orders" })).toThrow('Did you mean "topic"?')
    // @ts-expect-error: this is the error's old name
    expect(() => faults.on("Produce").error("NOT_LEADER_FOR_PARTITION")).toThrow('calls it "NOT_LEADER_OR_FOLLOWER"')
    // @ts-expect-error: a Heartbeat names no topic
    expect(() => broker.requests({ api: "Heartbeat", topic: "orders" })).toThrow("Heartbeat requests cannot")
    expect(() => faults.on("Produce").times(0).hold()).toThrow("times must be an integer of at least 1")
    expect(() => faults.on("Produce").evict()).toThrow("Produce requests name no member")
    expect(() => faults.on("SaslAuthenticate").disconnect()).toThrow("use a wrong password")
    expect(() => faults.on("Produce", { node: 7 })).toThrow("There is no node 7")
    expect(faults.unused()).toEqual([])
  })

  test("verify() names the faults that never struck, and a wait says what it saw", async () => {
    const { broker, faults, ask } = await start()
    const struck = faults.on("ApiVersions").times(1).delay(0)
    faults.on("Fetch").optional().disconnect()
    await ask(ApiVersionsApi, 3, {})
    faults.verify()
    await expect(struck.waitForHits(2)).rejects.toThrow("cannot strike 2 times")
    const idle = faults.on("Produce", { topic: "ordres" }).disconnect()
    await expect(idle.waitForHits(1, { timeout: 1 })).rejects.toThrow("It has struck 0 times")
    await expect(broker.waitForRequest({ api: "Fetch" }, { timeout: 1 })).rejects.toThrow(
      "a request that matches Fetch"
    )
    idle.remove()
    expect(faults.verify).toThrow(/1 fault never struck.*\n {2}disconnect before Produce \(topic "ordres"\)\n/)
    faults.clear()
    faults.verify()
  })

  test("verify() requires all times, unless the test shows that fewer are right", async () => {
    const { faults, ask } = await start()
    const struckOnce = async (times: number) => {
      faults.clear()
      const fault = faults.on("ApiVersions").times(times).delay(0)
      await ask(ApiVersionsApi, 3, {})
      return fault
    }
    const removed = await struckOnce(3)
    expect(faults.verify).toThrow("struck 1 of 3 times")
    removed.remove()
    faults.verify()
    const disposed = await struckOnce(99)
    disposed[Symbol.dispose]()
    expect(faults.verify).toThrow("struck 1 of 99 times")
    await ask(ApiVersionsApi, 3, {})
    faults.verify()
    for (const times of [100, Number.POSITIVE_INFINITY]) await struckOnce(times).then(faults.verify)
  })

  test("a client id cannot add a line to the report", async () => {
    const { broker } = await start()
    await (await connectTo(broker.bootstrap, "a\nb")).ask(ApiVersionsApi, 3, {})
    expect(await broker.report()).toContain("a\\u{a}b: ApiVersions")
  })

  test("a predicate that throws fails the test and spares the client", async () => {
    const { faults, ask } = await start()
    const fault = faults
      .on("ApiVersions", { where: () => JSON.parse("{") })
      .optional()
      .disconnect()
    await ask(ApiVersionsApi, 3, {})
    await expect(fault.waitForHits()).rejects.toThrow("threw SyntaxError")
    expect(faults.verify).toThrow("threw SyntaxError")
  })

  test("an async predicate is an error, because its promise would match every request", async () => {
    const { broker, faults, ask } = await start()
    const where = (async () => false) as never
    const fault = faults.on("ApiVersions", { where }).delay(0)
    await ask(ApiVersionsApi, 3, {})
    await expect(broker.waitForRequest({ where })).rejects.toThrow("not a promise")
    expect(() => broker.requests({ where })).toThrow("not a promise")
    await expect(fault.waitForHits()).rejects.toThrow("not a promise")
  })

  test("a chain without an action is an unhandled rejection", async () => {
    const { faults } = await start()
    const runners = process.listeners("unhandledRejection")
    process.removeAllListeners("unhandledRejection")
    const rejection = new Promise<Error>((resolve) => process.once("unhandledRejection", resolve))
    faults.on("Produce").times(2)
    const error = await rejection
    for (const listener of runners) process.on("unhandledRejection", listener)
    expect(error.message).toContain("faults.on() for Produce has no action")
    expect(error.stack!.split("\n")[1]).toContain("faultsWire.test.ts")
  })
})
