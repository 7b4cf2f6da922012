/** The Effect client's times and reasons. */
import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { alternativesOf } from "@chronik-effect/core/admin/Inputs.ts"
import * as Chronik from "@chronik-effect/embedded/effect.ts"
import { expect, it } from "@effect/vitest"
import { Duration, Effect, Layer, SchemaAST, Stream } from "effect"
import { TIMES } from "../src/api/EffectRequests.ts"
import { AdminClient, type AdminRequests, NotFound } from "../src/index.ts"

const config = { "delegation.token.secret.key": "secret", "log.retention.ms": Duration.infinity }
const layer = Layer.provide(AdminClient.layer({ timeout: Duration.infinity }), Chronik.layerMemory({ config }))

it("every field in milliseconds takes a Duration, unless it is a timestamp", () => {
  const names = [...AdminRpcs.requests.values()]
    .flatMap(({ payloadSchema }) => alternativesOf(payloadSchema.ast).filter(SchemaAST.isObjects))
    .flatMap(({ propertySignatures }) => propertySignatures.map(({ name }) => String(name)))
  const expected = ["timeMs", "startedAtMs", ...TIMES.map((time) => `${time}Ms`)]
  expect(new Set(names.filter((name) => name.endsWith("Ms")))).toEqual(new Set(expected))
})

it.layer(layer, { excludeTestServices: true })("the Effect client", (it) => {
  it.effect("converts the configs of a topic and of a plan", () =>
    Effect.gen(function* () {
      const admin = yield* AdminClient
      const topic = { kind: "topic", name: "orders" } as const
      const configOf = (name: string) =>
        Effect.map(admin.configs(topic), (all) => all.find((one) => one.name === name)?.value)
      yield* admin.createTopic({ topic: "orders", configs: { "segment.ms": Duration.hours(1), "retention.bytes": -1 } })
      expect([yield* configOf("segment.ms"), yield* configOf("retention.ms")]).toEqual(["3600000", "-1"])
      const set = { "retention.ms": Duration.days(1) }
      yield* admin.applyPlan(yield* admin.plan({ call: "alterConfigs", ...topic, set }))
      expect(yield* configOf("retention.ms")).toBe("86400000")
      const { infinity } = Duration
      yield* admin.alterConfigs({ ...topic, set: { "retention.ms": infinity, "delete.retention.ms": infinity } })
      expect([yield* configOf("retention.ms"), yield* configOf("delete.retention.ms")]).toEqual([
        "-1",
        "9223372036854775807"
      ])
      const size = admin.alterConfigs({ ...topic, set: { "retention.bytes": Duration.days(1) } })
      expect((yield* Effect.flip(size)).message).toContain("cannot be a Duration")
    })
  )

  it.effect("converts the times of a request", () =>
    Effect.gen(function* () {
      const admin = yield* AdminClient
      const { infinity } = Duration
      const token = yield* admin.createDelegationToken({ owner: "User:alice", maxLifetime: "2 hours" })
      expect(token.renewableUntilMs - token.issuedAtMs).toBe(7_200_000)
      for (const change of [admin.renewDelegationToken, admin.expireDelegationToken]) {
        expect(yield* change({ tokenId: token.tokenId, period: infinity })).toEqual({
          expiresAtMs: token.renewableUntilMs
        })
      }
      const longest = yield* admin.createDelegationToken({ owner: "User:alice", maxLifetime: infinity })
      expect(longest.renewableUntilMs - longest.issuedAtMs).toBe(7 * 86_400_000)
      expect(yield* admin.hangingTransactions({ olderThan: infinity })).toEqual([])
      expect(yield* admin.traces({ since: infinity, api: "Fetch" })).toEqual([])
      expect(yield* admin.inFlight({ timeout: "2 seconds", everywhere: true })).toMatchObject({ requests: [] })
      const both = Stream.runDrain(admin.followTraces({ slowerThan: "1 second", slowerThanMs: 5 }))
      expect(yield* Effect.flip(both)).toMatchObject({
        _tag: "InvalidInput",
        message: "slowerThan and slowerThanMs are both set. Remove one."
      })
    })
  )

  it.effect("derives a reason from the code, although the node in this process shares its error classes", () =>
    Effect.gen(function* () {
      const admin = yield* AdminClient
      yield* admin.createTopic({ topic: "single", partitions: 1 })
      const { reason } = yield* Effect.flip(admin.deleteRecords({ topic: "single", partition: 7 }))
      expect(reason).toEqual({ _tag: "broker-error", error: "UNKNOWN_TOPIC_OR_PARTITION", code: 3 })
    })
  )

  it.effect("rejects an infinite time for a config of 32 bits, whose largest value ends after 25 days", () =>
    Effect.gen(function* () {
      const set = { "share.record.lock.duration.ms": Duration.infinity }
      const error = yield* Effect.flip((yield* AdminClient).alterConfigs({ kind: "group", name: "billing", set }))
      expect(error).toMatchObject({ code: "INVALID_CONFIG", message: expect.stringContaining("lock.duration.ms") })
    })
  )

  it.effect("has errors that fit catchReason, as does a fake", () =>
    Effect.gen(function* () {
      const admin = yield* AdminClient
      const invalid = Effect.catchReason(
        admin.createTopic({ topic: "a b" }),
        "InvalidInput",
        "broker-error",
        ({ error }) => Effect.succeed(error)
      )
      expect(yield* invalid).toBe("INVALID_TOPIC_EXCEPTION")
      const fake: Pick<AdminClient, "alterConfigs"> = {
        alterConfigs: ({ name }: AdminRequests["alterConfigs"]) =>
          Effect.fail(new NotFound({ message: name, reason: { _tag: "not-found" } }))
      }
      const faked = fake
        .alterConfigs({ kind: "topic", name: "a" })
        .pipe(Effect.catchReason("NotFound", "not-found", (_, { message }) => Effect.succeed(message)))
      expect(yield* faked).toBe("a")
    })
  )
})
