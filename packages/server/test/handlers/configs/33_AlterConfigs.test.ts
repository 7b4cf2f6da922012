import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { AlterConfigsApi } from "@chronik-effect/core/protocol/messages/33_AlterConfigs.ts"
import { describe, expect, it } from "@effect/vitest"
import { Effect, Fiber, Logger } from "effect"
import { TestClock } from "effect/testing"
import { make } from "../../../src/handlers/configs/33_AlterConfigs.ts"
import { creation, registration } from "../../metadata/MetadataHarness.ts"
import { ask, onCluster, versionsOf } from "../ClusterHarness.ts"

const BASE = [registration(1), { ...creation("t", 1), configs: [["retention.ms", "7"]] as const }, creation("u", 2)]
const TIER = [
  ["remote.storage.enable", "true"],
  ["retention.ms", "-1"]
] as const
type Value = readonly [name: string, value: string | null]
const of = (resourceType: number, resourceName: string, ...values: ReadonlyArray<Value>) => ({
  resourceType,
  resourceName,
  configs: values.map(([name, value]) => ({ name, value }))
})

describe("AlterConfigs", () => {
  it.effect("replaces the whole set, in every version", () =>
    onCluster({ commands: BASE }, ({ store }) =>
      Effect.gen(function* () {
        const handler = yield* make
        for (const version of versionsOf(AlterConfigsApi)) {
          const response = yield* ask(handler, version, {
            resources: [of(2, "t", ["cleanup.policy", "compact"], ["segment.ms", String(version + 1)])]
          })
          expect(response.responses).toEqual([{ errorCode: 0, errorMessage: null, resourceType: 2, resourceName: "t" }])
          expect(Object.fromEntries(store.image().topic("t")!.configs)).toEqual({
            "cleanup.policy": "compact",
            "segment.ms": String(version + 1)
          })
        }
        yield* ask(handler, 2, { resources: [of(2, "t", ["cleanup.policy", "delete"])] })
        yield* ask(handler, 2, { resources: [of(2, "t")] })
        expect(store.image().topic("t")!.configs.size).toBe(0)
      })
    )
  )

  it.effect.each([
    ["keep", "keep"],
    ["expire", undefined]
  ])("a request that omits retention.unfinished=%s leaves %s", ([value, left]) =>
    onCluster(
      { commands: [registration(1), { ...creation("t", 1), configs: [["retention.unfinished", value!]] }] },
      ({ store }) =>
        Effect.gen(function* () {
          const response = yield* ask(yield* make, 2, { resources: [of(2, "t", ["segment.ms", "5"])] })
          expect(response.responses[0]!.errorCode).toBe(0)
          expect(store.image().topic("t")!.configs.get("retention.unfinished")).toBe(left)
        })
    )
  )

  it.effect.each<[string, ReadonlyArray<Value>]>([
    ["invalid to disable remote storage", [["retention.ms", "-1"]]],
    ["leaves out retention.ms=-1", [["remote.storage.enable", "true"]]]
  ])("logs the reason of a rejection, which KafkaJS hides: %s", ([reason, values]) =>
    onCluster({ commands: [registration(1), { ...creation("t", 1), configs: TIER }] }, () =>
      Effect.gen(function* () {
        const lines: Array<string> = []
        const logger = Logger.layer([Logger.make(({ message }) => void lines.push(String(message)))])
        const { responses } = yield* Effect.provide(ask(yield* make, 2, { resources: [of(2, "t", ...values)] }), logger)
        expect(responses).toMatchObject([{ errorCode: ErrorCode.INVALID_CONFIG }])
        expect(lines).toEqual([expect.stringContaining(reason)])
      })
    )
  )

  it.effect("replaces the configs of brokers, groups and client metrics", () =>
    onCluster({ commands: BASE }, ({ store }) =>
      Effect.gen(function* () {
        const handler = yield* make
        yield* ask(handler, 2, {
          resources: [
            of(4, "", ["log.retention.bytes", "5"]),
            of(4, "1", ["log.retention.bytes", "6"]),
            of(32, "g", ["consumer.session.timeout.ms", "46000"]),
            of(16, "m", ["interval.ms", "1000"])
          ]
        })
        expect(store.brokerConfig().integer("log.retention.bytes")).toBe(6)
        expect(store.image().groupConfig("g")?.size).toBe(1)
        const cleared = yield* ask(handler, 2, { resources: [of(4, "1"), of(32, "g"), of(16, "m")] })
        expect(cleared.responses.map((r) => r.errorCode)).toEqual([0, 0, 0])
        expect(store.brokerConfig().integer("log.retention.bytes")).toBe(5)
        expect(store.image().groupConfig("g")).toBeUndefined()
        expect([...store.image().clientMetrics]).toEqual([])
      })
    )
  )

  it.effect.each([
    ["a null value", of(2, "t", ["retention.ms", null]), ErrorCode.INVALID_REQUEST],
    ["a key twice", of(2, "t", ["retention.ms", "1"], ["retention.ms", "2"]), ErrorCode.INVALID_REQUEST],
    ["a bad value", of(2, "t", ["retention.ms", "x"]), ErrorCode.INVALID_CONFIG],
    ["an unknown key", of(2, "t", ["no.such", "1"]), ErrorCode.INVALID_CONFIG],
    ["an unknown topic", of(2, "nope"), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
    ["a topic's illegal name", of(2, "a b"), ErrorCode.INVALID_TOPIC_EXCEPTION],
    ["a topic without a name", of(2, ""), ErrorCode.INVALID_REQUEST],
    ["a broker's bad value", of(4, "1", ["log.retention.ms", "x"]), ErrorCode.INVALID_REQUEST],
    ["a broker's fixed key", of(4, "1", ["node.id", "5"]), ErrorCode.INVALID_REQUEST],
    ["another broker", of(4, "9"), ErrorCode.INVALID_REQUEST],
    ["a broker that is no number", of(4, "x"), ErrorCode.INVALID_REQUEST],
    ["a secret", of(4, "1", ["ssl.keystore.password", "x"]), ErrorCode.INVALID_REQUEST],
    ["loggers", of(8, "1", ["root", "INFO"]), ErrorCode.INVALID_REQUEST],
    ["an unknown type", of(64, "1"), ErrorCode.INVALID_REQUEST],
    ["a group without a name", of(32, ""), ErrorCode.INVALID_REQUEST],
    ["a subscription without a name", of(16, ""), ErrorCode.INVALID_REQUEST]
  ] as const)("rejects %s and changes nothing", ([, resource, errorCode]) =>
    onCluster({ commands: BASE }, ({ store, log }) =>
      Effect.gen(function* () {
        const before = log.proposed.length
        const response = yield* ask(yield* make, 2, { resources: [resource] })
        expect(response.responses.map((r) => r.errorCode)).toEqual([errorCode])
        expect(response.responses[0]!.errorMessage).toBeTruthy()
        expect(log.proposed.length).toBe(before)
        expect(store.image().topic("t")!.configs.size).toBe(1)
      })
    )
  )

  it.effect("responds to each entry of a resource that is named twice, and applies neither", () =>
    onCluster({ commands: BASE }, ({ store }) =>
      Effect.gen(function* () {
        const response = yield* ask(yield* make, 2, { resources: [of(2, "u"), of(2, "t"), of(2, "t")] })
        expect(response.responses.map((r) => [r.resourceName, r.errorCode])).toEqual([
          ["t", ErrorCode.INVALID_REQUEST],
          ["t", ErrorCode.INVALID_REQUEST],
          ["u", ErrorCode.NONE]
        ])
        expect(store.image().topic("t")!.configs.size).toBe(1)
      })
    )
  )

  it.effect("honors validateOnly", () =>
    onCluster({ commands: BASE }, ({ log }) =>
      Effect.gen(function* () {
        const before = log.proposed.length
        const response = yield* ask(yield* make, 2, {
          validateOnly: true,
          resources: [of(2, "t", ["retention.ms", "1"]), of(2, "u", ["retention.ms", "x"])]
        })
        expect(response.responses.map((r) => r.errorCode)).toEqual([0, ErrorCode.INVALID_CONFIG])
        expect(log.proposed.length).toBe(before)
      })
    )
  )

  it.effect("returns REQUEST_TIMED_OUT when the log does not commit", () =>
    onCluster({ commands: BASE }, ({ log }) =>
      Effect.gen(function* () {
        log.auto = false
        const asking = yield* Effect.forkChild(ask(yield* make, 2, { resources: [of(2, "t")] }), {
          startImmediately: true
        })
        yield* TestClock.adjust("2 seconds")
        expect((yield* Fiber.join(asking)).responses[0]!.errorCode).toBe(ErrorCode.REQUEST_TIMED_OUT)
      })
    )
  )
})
