import type { LogPreview } from "@chronik-effect/client/admin/ConfigPreview.ts"
import { clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { DescribeShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { describe, expect, it } from "vitest"
import { type Handler, ledBy, NOW_MS, on, play, withTopics } from "../../../client/test/MemoryCluster.ts"
import type { Values } from "../../src/kinds/ConfigValues.ts"
import { lookAtLosses, type Preview, threatIn } from "../../src/kinds/Losses.ts"
import { type Log, lookInto, offsetsIn, previewOf } from "./ScriptedLogs.ts"

type Configs = Readonly<Record<string, string>>

const valuesOf =
  (configs: Configs): Values =>
  (name) => ({ text: configs[name], isOwn: name in configs, isSet: name in configs })

/** Its records below offset 40 are older than an hour. */
const LOG: Log = {
  start: 10,
  end: 110,
  localStart: 25,
  young: (timeMs) => (Math.abs(NOW_MS - 3_600_000 - timeMs) < 1_000 ? 40 : -1)
}
const BY_AGE = { "retention.ms": "3600000" }
const BY_SIZE = { "retention.bytes": "300" }
const COMPACT = { "cleanup.policy": "compact" }
const TIERED = { "remote.storage.enable": "true" }
const UNCHECKED = [{ _tag: "deleted-records" }]

interface Scene {
  readonly before?: Configs
  readonly preview?: Partial<LogPreview> | "fails"
  readonly handlers?: ReadonlyArray<Handler>
  /** By default, only t changes. Topic `empty` has no records, and `hidden` has no metadata. */
  readonly topics?: Readonly<Record<string, Configs>>
}

function lossesOf(change: Configs, { before = {}, preview, handlers = [], topics = { t: {} } }: Scene = {}) {
  const unknowns: Array<object> = []
  const errors: Array<object> = []
  const previews: Preview = (logs) =>
    preview === "fails"
      ? Effect.fail(clientError("timeout", "Late."))
      : Effect.succeed(preview && logs.map(() => previewOf(preview)))
  const cluster = [
    withTopics({ t: ledBy(1), u: ledBy(2, 3), empty: ledBy(1) }),
    offsetsIn((topic) => (topic === "empty" ? { start: 5, end: 5 } : LOG))
  ]
  const { result, asked } = play([...cluster, ...handlers], (client) =>
    Effect.flatMap(client.metadata(null), (metadata) => {
      const affected = Object.entries(topics).map(([topic, own]) => ({
        topic,
        metadata: metadata.topics.find(({ name }) => name === topic),
        before: valuesOf(before),
        after: valuesOf({ ...before, ...change, ...own })
      }))
      return lookAtLosses({ client, preview: previews, look: lookInto(unknowns, errors) }, affected)
    })
  )
  return { losses: result, loss: result[0]!, unknowns, errors, asked: asked.map(({ api }) => api) }
}

const sizes = (sizeAt: (node: number) => number | "denied" | "absent"): Handler =>
  on(DescribeLogDirsApi, ({ topics }, node) => {
    const size = sizeAt(node)
    if (size === "denied") return { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }
    const found = topics!.map(({ topic, partitions }) => ({
      name: topic,
      partitions: partitions
        .slice(size === "absent" ? 1 : 0)
        .map((partitionIndex) => ({ partitionIndex, partitionSize: Number(size) || 1 }))
    }))
    return { results: [{ topics: found }] }
  })

it("finds no threat in a higher limit or in an invalid value, which the broker will reject", () => {
  expect(lossesOf({ "retention.ms": "7200000" }, { before: BY_AGE }).losses).toEqual([])
  for (const invalid of [{ "retention.ms": "-5" }, { "retention.bytes": "1.5" }, { "cleanup.policy": "compact,shred" }])
    expect(threatIn({ before: valuesOf({}), after: valuesOf(invalid) })).toBeUndefined()
})

it.each<[string, Configs, Scene, number, number?]>([
  ["a retention time", BY_AGE, {}, 40],
  ["a time that all records exceed", { "retention.ms": "5" }, {}, 110],
  ["a time, if a share group holds older records", BY_AGE, { preview: { heldOffset: 20 } }, 20],
  ["a time, if a share group holds all records", BY_AGE, { preview: { heldOffset: 0 } }, 10],
  ["a time, if the node expires more", BY_AGE, { preview: { expiredOffset: 50 } }, 50],
  ["a time, if the node's log has grown meanwhile", BY_AGE, { preview: { expiredOffset: 500 } }, 110],
  ["a size, estimated from the node's", BY_SIZE, { preview: { bytes: 1_000 } }, 80],
  ["a size that the log just meets", BY_SIZE, { preview: { bytes: 300 } }, 10],
  [
    "a size that one replica on Apache Kafka exceeds",
    BY_SIZE,
    { handlers: [sizes((node) => (node === 2 ? 301 : 5))] },
    110
  ],
  ["a size that all its replicas meet", BY_SIZE, { handlers: [sizes(() => 300)] }, 10],
  ["the end of the tier", { "remote.storage.enable": "false" }, { before: TIERED }, 25, 25]
])("%s deletes up to a known offset", (_, change, scene, end, tierEnd = 10) => {
  const { loss, unknowns } = lossesOf(change, scene)
  const preview = scene.preview && previewOf(scene.preview as object)
  expect(loss).toMatchObject({ total: 100, hasGaps: false, expired: [{ start: 10, end, tierEnd, preview }] })
  expect([loss.compacted, unknowns]).toEqual([{ count: 0, soon: 0, isComplete: true }, []])
})

it.each<[string, Configs, Scene, number | undefined]>([
  [
    "the offsets are denied",
    BY_AGE,
    {
      handlers: [
        offsetsIn(
          () => LOG,
          () => true
        )
      ]
    },
    undefined
  ],
  [
    "the search by time is denied",
    BY_AGE,
    {
      handlers: [
        offsetsIn(
          () => LOG,
          (timestamp) => timestamp > 0
        )
      ]
    },
    100
  ],
  ["the preview fails", BY_AGE, { preview: "fails" }, 100],
  ["one broker denies its sizes", BY_SIZE, { handlers: [sizes((node) => (node === 2 ? "denied" : 1))] }, 100],
  ["no broker has the size of one partition", BY_SIZE, { handlers: [sizes(() => "absent")], topics: { u: {} } }, 200],
  ["the sizes lack a topic's tier", BY_SIZE, { handlers: [sizes(() => 1)], topics: { t: {}, u: TIERED } }, 100]
])("the loss is unknown, and not 0, if %s", (_, change, scene, total) => {
  expect(lossesOf(change, scene)).toMatchObject({ loss: { total, expired: undefined }, unknowns: UNCHECKED })
})

it("says that the brokers cannot report the size of a tiered topic", () => {
  const { errors } = lossesOf(BY_SIZE, { handlers: [sizes(() => 1)], before: TIERED })
  expect(errors).toMatchObject([{ kind: "unsupported" }])
})

it("knows nothing of a topic that it may not describe, and makes no check for it", () => {
  expect(lossesOf(COMPACT, { topics: { hidden: {} } })).toMatchObject({
    loss: { total: undefined, expired: undefined, compacted: undefined },
    unknowns: []
  })
})

it("gives each topic its own threat and its own records", () => {
  const { losses } = lossesOf(BY_AGE, { topics: { t: {}, empty: {}, u: { "retention.ms": "5" } } })
  expect(losses).toMatchObject([
    { topic: "t", total: 100, expired: [{ end: 40 }] },
    { topic: "empty", total: 0, expired: [] },
    { topic: "u", total: 200, expired: [{ end: 110 }, { end: 110 }] }
  ])
})

it("asks nothing more about a topic without records, and knows that an earlier compaction has left gaps", () => {
  const { loss, unknowns } = lossesOf(
    { "cleanup.policy": "compact,delete", ...BY_SIZE },
    { before: COMPACT, topics: { empty: {} } }
  )
  expect([loss, unknowns]).toMatchObject([{ total: 0, expired: [], hasGaps: true }, []])
})

describe("compaction", () => {
  /** Each letter is a key from offset 0 on. A capital one is a tombstone, and `-` is a record without a key. */
  const logOf = (keys: string, errorCode = 0): ReadonlyArray<Handler> => {
    const records = buildBatch(
      [...keys].map((key) => ({
        timestamp: 1,
        key: key === "-" ? null : utf8Bytes(key.toLowerCase()),
        value: key === key.toUpperCase() ? null : utf8Bytes("value")
      }))
    )
    const [highWatermark, lastStableOffset] = [keys.length, keys.length]
    const fetch = on(
      FetchApi,
      ({ topics }) => ({
        responses: topics.map(({ topic, partitions }) => ({
          topic,
          partitions: partitions.map(({ partition }) => ({
            partitionIndex: partition,
            errorCode,
            highWatermark,
            lastStableOffset,
            records
          }))
        }))
      }),
      12
    )
    return [offsetsIn(() => ({ start: 0, end: keys.length })), fetch]
  }

  it.each<[string, Partial<LogPreview> | undefined, number, number]>([
    ["abc", { compactedOffset: 3 }, 0, 0],
    ["abab-", undefined, 3, 0],
    ["abab-", { compactedOffset: 3 }, 3, 1],
    ["abab-", { compactedOffset: 5, expiredOffset: 1 }, 2, 2],
    ["aAB", { compactedOffset: 3 }, 3, 1],
    ["Aa", { compactedOffset: 3 }, 1, 1]
  ])("of %s with the preview %j deletes %i records, %i of them soon", (keys, preview, count, soon) => {
    const { loss } = lossesOf(COMPACT, { handlers: logOf(keys), ...(preview && { preview }) })
    expect(loss.compacted).toEqual({ count, soon, isComplete: true })
  })

  it("compares keys only within a partition, and counts by topic", () => {
    const { losses } = lossesOf(COMPACT, { handlers: logOf("aab"), topics: { t: {}, u: {} } })
    expect(losses.map(({ compacted }) => compacted?.count)).toEqual([1, 2])
  })

  it("is unknown if the records cannot be read, but known if only the preview fails", () => {
    const denied = lossesOf(COMPACT, { handlers: logOf("aa", ErrorCode.TOPIC_AUTHORIZATION_FAILED) })
    expect(denied).toMatchObject({ loss: { total: 2, compacted: undefined }, unknowns: UNCHECKED })
    expect(lossesOf(COMPACT, { handlers: logOf("aa"), preview: "fails" }).loss).toMatchObject({
      expired: undefined,
      compacted: { count: 1 }
    })
  })
})

describe("the end of the protection of unfinished records", () => {
  /** The topic inherits its retention time, and then gets the same one as its own. */
  const lossesWith = (groups: Readonly<Record<string, number>>, young = 40) => {
    const unknowns: Array<object> = []
    const after = valuesOf(BY_AGE)
    const before: Values = (name) => ({ ...after(name), isSet: false })
    const listed = Object.keys(groups).map((groupId) => ({
      groupId,
      groupType: groupId.startsWith("share") ? "share" : "classic",
      groupState: "Empty"
    }))
    const handlers = [
      withTopics({ t: ledBy(1) }),
      offsetsIn(() => ({ ...LOG, young: () => young })),
      on(DescribeClusterApi, () => ({ listVisibility: "whole" })),
      on(ListGroupsApi, (_, node) => ({ groups: node === 1 ? listed : [] })),
      on(OffsetFetchApi, () => ({
        groups: [{ groupId: "classic", topics: [{ name: "t", partitions: [{ committedOffset: groups.classic! }] }] }]
      })),
      on(DescribeShareGroupOffsetsApi, ({ groups: asked }) => ({
        groups: asked.map(({ groupId }) => ({
          groupId,
          topics: [{ topicName: "t", partitions: [{ startOffset: groups[groupId]! }] }]
        }))
      }))
    ]
    const { result, asked } = play(handlers, (client) =>
      Effect.flatMap(client.placement("t"), (metadata) =>
        lookAtLosses({ client, preview: () => Effect.undefined, look: lookInto(unknowns) }, [
          { topic: "t", metadata, before, after }
        ])
      )
    )
    expect(unknowns).toEqual([])
    expect(asked.some(({ api }) => api === ListGroupsApi.name)).toBe(young > LOG.start)
    return result.length
  }

  it("matters only if a share group has not finished an expired record", () => {
    expect(lossesWith({ share: 40, share2: 39 })).toBe(1)
    expect(lossesWith({ share: 40, classic: 10 })).toBe(0)
    expect(lossesWith({ share: 10 }, 10)).toBe(0)
  })
})
