import { RESOURCE_TYPES } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { DescribePermissionApi } from "@chronik-effect/core/protocol/private/DescribePermission.ts"
import { PreviewConfigsApi } from "@chronik-effect/core/protocol/private/PreviewConfigs.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { type Handler, ledBy, on, play, withTopics } from "../../../client/test/MemoryCluster.ts"
import type { Preview } from "../../src/kinds/Losses.ts"
import { lookAtReleases, type Release } from "../../src/kinds/ReleasedRecords.ts"
import { lookInto, offsetsIn, previewOf } from "./ScriptedLogs.ts"

const LOG = { start: 10, end: 100 }

/** Without its hold, a log would expire up to 50. Nothing holds the second partition. */
const holding = (heldOffset: number, expiredOffset = 0, errorCode = 0): Handler =>
  on(PreviewConfigsApi, ({ resourceType, resourceName, configs, replicas }) => {
    const isUnheld =
      resourceType === RESOURCE_TYPES.topic &&
      resourceName === "t" &&
      configs.some(({ name, value }) => `${name}=${value}` === "retention.unfinished=expire")
    const held = (partition: number) => ({ heldOffset: partition === 0 ? heldOffset : -1, expiredOffset })
    return {
      replicas: replicas.map(({ partition }) => (isUnheld ? { errorCode, expiredOffset: 50 } : held(partition)))
    }
  })

function released(handlers: ReadonlyArray<Handler>, release: Partial<Release> = {}, after?: Preview) {
  const errors: Array<object> = []
  const unknowns: Array<object> = []
  const releases = [0, 1].map((partition) => ({ topic: "t", partition, from: 20, ...release }))
  const cluster = [withTopics({ t: ledBy(1, 2) }), offsetsIn(() => LOG), ...handlers]
  return {
    effects: play(cluster, (client) => lookAtReleases(client, releases, lookInto(unknowns, errors), after)).result,
    unknowns: unknowns.map((check, at) => ({ check, error: errors[at] }))
  }
}

it.each<[string, Handler, Partial<Release>, number]>([
  ["deleted offsets release all that has expired", holding(20), {}, 40],
  ["a group that has finished nothing holds offset 0", holding(0), { from: 0 }, 40],
  ["a reset releases only what it skips", holding(20), { to: 30 }, 20],
  ["records that go anyway do not count", holding(20, 15), {}, 35]
])("%s", (_, node, release, count) => {
  const when = [{ event: "retention-check", count }]
  expect(released([node], release)).toEqual({
    effects: [
      { kind: "records", topic: "t", count, isBound: true, when, text: expect.stringContaining(`${count} expired`) }
    ],
    unknowns: []
  })
})

it("a change of configs brings its own preview", () => {
  const after: Preview = (logs) => Effect.succeed(logs.map(() => previewOf({ expiredOffset: 25 })))
  expect(released([holding(20)], {}, after).effects).toMatchObject([{ count: 15 }])
})

it.each<[string, Handler, Partial<Release>]>([
  ["a slower group keeps the records", holding(19), {}],
  ["nothing is held, whatever else fails", holding(-1, 0, ErrorCode.INVALID_REQUEST), {}],
  ["the reset ends below the log's start", holding(5), { from: 5, to: 8 }],
  ["the broker is Apache Kafka", on(ApiVersionsApi, () => ({ supportedFeatures: [{ name: "kraft.version" }] })), {}]
])("nothing is released if %s", (_, node, release) => {
  expect(released([node], release)).toEqual({ effects: [], unknowns: [] })
})

const unknownFor = (words: string) => ({
  effects: [],
  unknowns: [{ check: { _tag: "held-records", topic: "t" }, error: { message: expect.stringContaining(words) } }]
})

it.each<[string, ReadonlyArray<Handler>, string]>([
  [
    "the user may not describe the configs",
    [holding(20), on(DescribePermissionApi, () => ({ isPermitted: false }))],
    "describe-configs"
  ],
  ["the preview does not reach the node", [], "did not reach"],
  ["the second preview fails", [holding(20, 0, ErrorCode.INVALID_REQUEST)], "INVALID_REQUEST"],
  [
    "the offsets are denied",
    [
      holding(20),
      offsetsIn(
        () => LOG,
        () => true
      )
    ],
    "TOPIC_AUTHORIZATION_FAILED"
  ]
])("the check is unknown if %s", (_, handlers, words) => {
  expect(released(handlers)).toMatchObject(unknownFor(words))
})

it("the check is unknown if only the first of two previews reaches the node", () => {
  expect(released([holding(20)], {}, () => Effect.undefined)).toMatchObject(unknownFor("did not reach"))
})
