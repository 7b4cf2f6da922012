import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { describe, expect, it } from "@effect/vitest"
import { Effect } from "effect"
import * as ApiVersions from "../../../src/handlers/cluster/18_ApiVersions.ts"
import { make } from "../../../src/handlers/cluster/57_UpdateFeatures.ts"
import { servesConsumerGroups } from "../../../src/handlers/groups/68_ConsumerGroupHeartbeat.ts"
import { ask, onCluster } from "../ClusterHarness.ts"

const CLIENT = { clientSoftwareName: "test", clientSoftwareVersion: "1" }
const SAFE_DOWNGRADE = 2

const levels = Effect.gen(function* () {
  const response = yield* ask(yield* ApiVersions.make([]), 4, CLIENT)
  return Object.fromEntries(response.finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel]))
})

describe("UpdateFeatures", () => {
  it.effect("turns the consumer protocol off and on again, in every version", () =>
    onCluster({}, ({ store }) =>
      Effect.gen(function* () {
        const handler = yield* make()
        const before = yield* levels
        expect(before["group.version"]).toBe(1)
        for (const version of [0, 1, 2]) {
          const set = (maxVersionLevel: number, how: object) =>
            ask(handler, version, { featureUpdates: [{ feature: "group.version", maxVersionLevel, ...how }] })
          const down = version === 0 ? { allowDowngrade: true } : { upgradeType: SAFE_DOWNGRADE }
          expect(yield* set(0, down)).toMatchObject({ errorCode: ErrorCode.NONE, errorMessage: null })
          expect((yield* levels)["group.version"]).toBeUndefined()
          expect(servesConsumerGroups(store)).toBe(false)
          expect((yield* set(1, {})).errorCode).toBe(ErrorCode.NONE)
          expect(yield* levels).toEqual(before)
          expect(servesConsumerGroups(store)).toBe(true)
        }
      })
    )
  )

  it.effect("changes nothing with validateOnly, or if any update is invalid", () =>
    onCluster({}, () =>
      Effect.gen(function* () {
        const handler = yield* make()
        const before = yield* levels
        const off = { feature: "group.version", maxVersionLevel: 0, upgradeType: SAFE_DOWNGRADE }
        expect((yield* ask(handler, 2, { featureUpdates: [off], validateOnly: true })).errorCode).toBe(ErrorCode.NONE)
        const rejected = yield* ask(handler, 1, { featureUpdates: [off, { feature: "none", maxVersionLevel: 1 }] })
        const reason = { errorCode: ErrorCode.INVALID_UPDATE_VERSION, errorMessage: expect.stringContaining("none") }
        expect(rejected).toMatchObject({ ...reason, results: [] })
        expect(yield* levels).toEqual(before)
      })
    )
  )

  it.effect("rejects unsupported features, with a reason", () =>
    onCluster({}, () =>
      Effect.gen(function* () {
        const handler = yield* make()
        const reasonFor = (feature: string, maxVersionLevel: number, upgradeType = 1) =>
          Effect.map(
            ask(handler, 2, { featureUpdates: [{ feature, maxVersionLevel, upgradeType }] }),
            ({ errorCode, errorMessage }) => {
              expect(errorCode).toBe(ErrorCode.INVALID_UPDATE_VERSION)
              return errorMessage
            }
          )
        expect(yield* reasonFor("none", 1)).toMatch(/no such feature/)
        expect(yield* reasonFor("group.version", 2)).toMatch(/only supports versions 0-1/)
        expect(yield* reasonFor("group.version", -1)).toMatch(/less than 0/)
        expect(yield* reasonFor("group.version", 0)).toMatch(/without setting the upgrade type/)
        expect(yield* reasonFor("group.version", 1, 4)).toMatch(/upgrade type/)
        expect(yield* reasonFor("metadata.version", 29, SAFE_DOWNGRADE)).toMatch(/fixed at 30/)
      })
    )
  )
})
