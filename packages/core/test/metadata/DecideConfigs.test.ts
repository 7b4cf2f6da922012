import { Result } from "effect"
import { describe, expect, it } from "vitest"
import { failureOf } from "../../../../test/support/Reasons.ts"
import { BrokerConfig, makeBrokerConfig } from "../../src/config/BrokerConfig.ts"
import { displayText, isTooLong, VALUE_BYTES_MAX } from "../../src/config/ConfigDefinition.ts"
import { decideAlterConfigs, decideReplaceConfigs, KEYS_PER_RESOURCE_MAX } from "../../src/metadata/DecideConfigs.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { ErrorCode } from "../../src/model/ErrorCode.ts"
import { replayAll, topicIdOf } from "./Arbitrary.ts"

const broker = new BrokerConfig("standalone", new Map([["node.id", "1"]]))
const image = replayAll([
  {
    _tag: "CreateTopic",
    name: "t",
    topicId: topicIdOf(0),
    internal: false,
    partitions: [{ replicas: [1], isr: [1], leader: 1 }],
    configs: [["retention.ms", "7"]]
  }
])

type Change = readonly [name: string, op: number, value: string | null]
const alter = (resourceType: number, resourceName: string, ...changes: ReadonlyArray<Change>) =>
  decideAlterConfigs(
    { resourceType, resourceName, changes: changes.map(([name, op, value]) => ({ name, op, value })) },
    image,
    broker
  )
const rejection = (decision: ReturnType<typeof alter>) => (Result.isFailure(decision) ? decision.failure : undefined)
const set = (name: string, value: string): Change => [name, 0, value]

describe("a broker's configs", () => {
  it("may hold unknown keys, for plugins", () => {
    expect(rejection(alter(4, "1", set("plugin.key", "x")))).toBeUndefined()
    expect(rejection(alter(4, "", set("plugin.key", "x")))).toBeUndefined()
  })

  it("may be removed whatever they are", () => {
    const removed = alter(4, "1", ["node.id", 1, null], ["no.such", 1, null])
    expect(Result.isSuccess(removed) && removed.success.changes).toEqual([])
  })

  it("are this broker's, whose id may be written as any integer", () => {
    const decided = alter(4, "01", set("log.retention.ms", "5"))
    expect(Result.isSuccess(decided) && decided.success.resource).toBe("1")
    expect(rejection(alter(4, "2", set("log.retention.ms", "5")))?.message).toBe(
      "Unexpected broker id, expected 1, but received 2"
    )
    expect(rejection(alter(4, "one", set("log.retention.ms", "5")))?.message).toBe(
      "Node id must be an integer, but it is: one"
    )
  })

  it.each([
    [[set("log.cleaner.min.compaction.lag.ms", "10"), set("log.cleaner.max.compaction.lag.ms", "9")]],
    [[set("group.consumer.assignment.interval.ms", "15001")]]
  ])("never contradict each other: %o", (changes) => {
    expect(rejection(alter(4, "", ...changes))).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST })
    expect(rejection(alter(4, "", ...changes))?.message).toMatch(/must be greater than or equal to/)
  })

  it("for one broker are validated together with the cluster-wide ones", () => {
    const set10 = alter(4, "", set("log.cleaner.min.compaction.lag.ms", "10"))
    if (Result.isFailure(set10)) throw new Error(set10.failure.message)
    const changed = replay(image, set10.success, image.offset).image
    const withDefault = broker.withDynamic(changed.brokerConfigs.get("")!, new Map())
    const request = {
      resourceType: 4,
      resourceName: "1",
      values: [{ name: "log.cleaner.max.compaction.lag.ms", value: "9" }]
    }
    expect(failureOf(decideReplaceConfigs(request, changed, withDefault))).toContain(
      "(9) must be greater than or equal to"
    )
    expect(Result.isSuccess(decideReplaceConfigs(request, image, broker))).toBe(true)
  })

  it("are rejected at the start too when they contradict each other", () => {
    const made = makeBrokerConfig("standalone", [["group.consumer.session.timeout.ms", "1000"]])
    expect(Result.isFailure(made) && made.failure).toEqual([
      "group.consumer.session.timeout.ms (1000) must be greater than or equal to group.consumer.min.session.timeout.ms (45000)."
    ])
    const heartbeat = makeBrokerConfig("standalone", [
      ["group.consumer.min.session.timeout.ms", "1"],
      ["group.consumer.session.timeout.ms", "5000"]
    ])
    expect(Result.isFailure(heartbeat) && heartbeat.failure[0]).toMatch(/must be less than/)
  })

  it("cannot be secrets without a listener prefix", () => {
    expect(rejection(alter(4, "1", set("ssl.keystore.password", "x")))?.message).toContain("only per-listener")
  })
})

describe("one request's changes to a resource", () => {
  it("are limited in the number of keys", () => {
    const keys = (count: number) => Array.from({ length: count }, (_, i): Change => [`k${i}`, 1, null])
    expect(rejection(alter(2, "t", ...keys(KEYS_PER_RESOURCE_MAX)))).toBeUndefined()
    expect(rejection(alter(2, "t", ...keys(KEYS_PER_RESOURCE_MAX + 1)))?.errorCode).toBe(ErrorCode.INVALID_REQUEST)
  })

  it("are limited in the length of values and keys", () => {
    const long = "x".repeat(VALUE_BYTES_MAX + 1)
    expect(rejection(alter(2, "t", set("leader.replication.throttled.replicas", long)))?.errorCode).toBe(
      ErrorCode.INVALID_CONFIG
    )
    for (const [type, name] of [
      [4, "1"],
      [16, "m"]
    ] as const) {
      expect(rejection(alter(type, name, set("metrics", long)))?.errorCode).toBe(ErrorCode.INVALID_REQUEST)
      expect(rejection(alter(type, name, set("k".repeat(250), "1")))?.errorCode).toBe(ErrorCode.INVALID_REQUEST)
      expect(rejection(alter(type, name, set("", "1")))?.errorCode).toBe(ErrorCode.INVALID_REQUEST)
    }
  })

  it("are limited in the length of a growing list", () => {
    const pairs = (from: number) => Array.from({ length: 3_500 }, (_, i) => `${from + i}:1`).join(",")
    const first = alter(2, "t", ["leader.replication.throttled.replicas", 2, pairs(1_000)])
    if (Result.isFailure(first)) throw new Error(first.failure.message)
    const grown = replay(image, first.success, image.offset).image
    const more = {
      resourceType: 2,
      resourceName: "t",
      changes: [{ name: "leader.replication.throttled.replicas", op: 2, value: pairs(5_000) }]
    }
    expect(rejection(decideAlterConfigs(more, grown, broker))?.errorCode).toBe(ErrorCode.INVALID_CONFIG)
  })

  it("are measured in bytes, not characters", () => {
    expect(isTooLong("\u20ac".repeat(10_922))).toBe(false)
    expect(isTooLong("\u20ac".repeat(10_923))).toBe(true)
  })

  it("are limited in how many unknown keys a broker keeps", () => {
    const keys = (from: number, count: number) =>
      Array.from({ length: count }, (_, i) => set(`plugin.${from + i}`, "x"))
    const first = alter(4, "", ...keys(0, 1000))
    if (Result.isFailure(first)) throw new Error(first.failure.message)
    const full = replay(image, first.success, image.offset).image
    const more = { resourceType: 4, resourceName: "", changes: [{ name: "one.more", op: 0, value: "x" }] }
    expect(rejection(decideAlterConfigs(more, full, broker))?.errorCode).toBe(ErrorCode.INVALID_REQUEST)
    expect(rejection(decideAlterConfigs(more, image, broker))).toBeUndefined()
  })

  it("appear in messages shortened and without control characters", () => {
    expect(displayText("a\u0000\u001b[31m\u202eb\n")).toBe("a\\u0000\\u001b[31m\\u202eb\\u000a")
    expect(displayText("x".repeat(10_000)).length).toBeLessThan(300)
    const message = rejection(alter(2, "t", set("compression.type", `${"z".repeat(5000)}\u0007`)))?.message ?? ""
    expect(message.length).toBeLessThan(500)
  })
})

describe("replacing a set", () => {
  const replace = (values: ReadonlyArray<readonly [string, string | null]>) =>
    decideReplaceConfigs(
      { resourceType: 2, resourceName: "t", values: values.map(([name, value]) => ({ name, value })) },
      image,
      broker
    )

  it("removes only the existing keys that are not named", () => {
    const decided = replace([["segment.ms", "5"]])
    expect(Result.isSuccess(decided) && decided.success.changes).toEqual([
      { name: "retention.ms", op: 1, value: null },
      { name: "segment.ms", op: 0, value: "5" }
    ])
    const same = replace([["retention.ms", "8"]])
    expect(Result.isSuccess(same) && same.success.changes).toEqual([{ name: "retention.ms", op: 0, value: "8" }])
  })

  it("rejects null, duplicates and bad values", () => {
    expect(rejection(replace([["retention.ms", null]]))?.errorCode).toBe(ErrorCode.INVALID_REQUEST)
    expect(
      rejection(
        replace([
          ["retention.ms", "1"],
          ["retention.ms", "1"]
        ])
      )?.errorCode
    ).toBe(ErrorCode.INVALID_REQUEST)
    expect(rejection(replace([["retention.ms", "x"]]))?.errorCode).toBe(ErrorCode.INVALID_CONFIG)
  })
})

it("an entry about a resource that this version cannot configure changes nothing", () => {
  const { result, image: after } = replay(
    emptyImage("c"),
    { _tag: "AlterConfigs", resourceType: 8 as never, resource: "1", changes: [{ name: "a", op: 0, value: "1" }] },
    0
  )
  expect(result).toMatchObject({ _tag: "Rejected", errorCode: ErrorCode.INVALID_REQUEST })
  expect(after.brokerConfigs.size).toBe(0)
})

describe("an AlterConfigs request that leaves configs out", () => {
  type Configs = Record<string, string>
  const entries = (configs: Configs) => Object.entries(configs).map(([name, value]) => ({ name, value }))
  const replace = (resourceType: number, before: Configs, after: Configs) => {
    const resource = { resourceType, resourceName: resourceType === 2 ? "t" : "" }
    const stored = Result.getOrThrow(decideReplaceConfigs({ ...resource, values: entries(before) }, image, broker))
    const next = replay(image, stored, image.offset).image
    const values = entries(after)
    return rejection(decideReplaceConfigs({ ...resource, values }, next, broker.under(next.brokerConfigs, 1)))?.message
  }
  const COMPACT = { "cleanup.policy": "compact" }
  const SIZE = { "max.message.bytes": "5000000" }

  it.for<[number, Configs, Configs, string]>([
    [
      2,
      { ...COMPACT, "segment.ms": "5" },
      SIZE,
      "cleanup.policy=compact, which would delete records older than 7 days"
    ],
    [2, { "retention.ms": "-1", "retention.bytes": "9" }, SIZE, "retention.ms=-1, which"],
    [2, { ...COMPACT, "retention.ms": "-1" }, {}, "retention.ms=-1 and cleanup.policy=compact, which"],
    [2, COMPACT, { "retention.ms": "5" }, "cleanup.policy=compact, which"],
    [2, { ...COMPACT, "min.compaction.lag.ms": "9" }, COMPACT, "min.compaction.lag.ms=9, which"],
    [2, { ...COMPACT, "delete.retention.ms": "86400001" }, COMPACT, "delete.retention.ms=86400001, which"],
    [4, { "log.retention.ms": "-1" }, { "message.max.bytes": "5000000" }, "log.retention.ms=-1, which would delete"]
  ])("is rejected if that alone would delete data (%#)", ([type, before, after, cause]) => {
    expect(replace(type, before, after)).toContain(`The request leaves out ${cause}`)
  })

  it.for<[number, Configs, Configs]>([
    [2, { "retention.ms": "1000", "segment.ms": "5" }, SIZE],
    [2, { "retention.ms": "-1" }, { "retention.ms": "1000" }],
    [2, { ...COMPACT, "retention.ms": "-1" }, COMPACT],
    [2, { "min.compaction.lag.ms": "9" }, {}],
    [4, { "log.retention.ms": "1000" }, {}]
  ])("is accepted otherwise (%#)", ([type, before, after]) => {
    expect(replace(type, before, after)).toBeUndefined()
  })
})
