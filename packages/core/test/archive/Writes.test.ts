import { expect, it } from "vitest"
import { Catalog } from "../../src/archive/Catalog.ts"
import { type ArchivedTopic, clusterStateOf } from "../../src/archive/ClusterState.ts"
import { endsOf, lastWriteOf, type NextEntry, NO_WRITE } from "../../src/archive/Writes.ts"
import { utf8Bytes } from "../../src/base/Bytes.ts"
import { crc32c } from "../../src/base/Crc32c.ts"
import { defaultBrokerConfig } from "../../src/config/BrokerConfig.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { REDRIVE_PREFIX } from "../../src/model/TopicRoles.ts"

const LOG = { topicId: "t", partition: 0 }
const OWN = { sequence: 2, timeMs: 20 }
const state = {
  ...clusterStateOf(emptyImage(""), defaultBrokerConfig()),
  topics: [{ name: "orders", topicId: "t", internal: false, partitions: 1, replicationFactor: 1, configs: {} }]
}

const catalogOf = (endOffset: number, committing: ReadonlyArray<number> = []): Catalog => {
  const catalog = new Catalog()
  const place = { pack: "p", packBytes: 1, position: 0, bytes: 1, crc32c: 0 }
  const extents = [{ baseOffset: 0, endOffset, epoch: 0, maxTimestamp: 0, ...place }]
  const logs = [{ ...LOG, startOffset: 0, extents, ...(committing.length > 0 && { committing }) }]
  catalog.apply({ name: "", state, logs, packsFrom: 0, lastWrite: NO_WRITE })
  return catalog
}

/** Returns the last write as of the second entry of a cluster that was restored with five records. */
const lastWrite = (hasPoint: boolean, before: Catalog, after: Catalog) => {
  const restore = { timeline: "parent", ends: endsOf(catalogOf(5)), isNamed: false }
  const timeline = { id: "own", clusterId: "c", start: { point: "", parentHead: 1, isComplete: true, restore } }
  return lastWriteOf({ timeline, name: { ...OWN, kind: "point" }, hasPoint, before, after, changed: [LOG] })
}

it("before the first point, only records beyond the restored ones are a write", () => {
  expect([5, 6].map((end) => lastWrite(false, catalogOf(3), catalogOf(end)))).toEqual([NO_WRITE, OWN])
})

it("a new decision to commit is a write, although no offset moves", () => {
  const decisions = [[], [7], [7, 8]]
  const writes = decisions.map((committing) => lastWrite(true, catalogOf(5, [7]), catalogOf(5, committing)))
  expect(writes).toEqual([NO_WRITE, NO_WRITE, OWN])
})

const ORDERS = state.topics[0]!

/** Returns contents in which every partition of these topics has five records, except in the topic `empty`. */
const contentsOf = (...topics: ReadonlyArray<Partial<ArchivedTopic>>) => ({
  state: { ...state, topics: topics.map((topic) => ({ ...ORDERS, ...topic })) },
  log: ({ topicId }: typeof LOG) => catalogOf(5).log({ ...LOG, topicId: topicId === "empty" ? topicId : "t" })
})
const NO_USER_TOPICS = [{ internal: true }, { name: `${REDRIVE_PREFIX}g` }]

it("the checksum of the ends ignores ids, the order of topics, empty logs, and topics that take no writes", () => {
  const ends = endsOf(contentsOf({}, { name: "a" }))
  const same = contentsOf({ name: "a", topicId: "new" }, { name: "b", topicId: "empty" }, ...NO_USER_TOPICS, {})
  expect(endsOf(same)).toBe(ends)
  expect(endsOf(contentsOf({}, { name: "a", partitions: 2 }))).not.toBe(ends)
})

it("the checksum of the ends stays the one that earlier releases have stored", () => {
  const text = utf8Bytes("a 0 5,a 1 5,orders 0 5")
  expect(endsOf(contentsOf({}, { name: "a", partitions: 2 }))).toBe(crc32c(text, 0, text.length))
})

const withLastWrite = (lastWrite: Catalog["lastWrite"]): Catalog => Object.assign(catalogOf(5), { lastWrite })
const EARLIER = { sequence: 1, timeMs: 10 }
const RESTORING = {
  start: { point: "", parentHead: 1, isComplete: true, restore: { timeline: "", ends: 0, isNamed: false } }
}

it.each<[string, Partial<NextEntry>, object]>([
  ["no new record", {}, EARLIER],
  ["a new record in one of its logs", { after: catalogOf(6) }, OWN],
  [
    "a new topic's first records",
    { before: new Catalog(), name: { ...OWN, sequence: 1, kind: "point" } },
    { ...OWN, sequence: 1 }
  ],
  ["a new record before the first point", { after: catalogOf(6), hasPoint: false }, OWN],
  ["a first decision to commit", { after: catalogOf(5, [7]) }, OWN],
  [
    "records that no client has written",
    { before: Object.assign(new Catalog(), { lastWrite: EARLIER }), after: contentsOf(...NO_USER_TOPICS) },
    EARLIER
  ],
  ["a parent of an older format", { before: withLastWrite(undefined) }, OWN],
  [
    "a clock that has stepped back",
    { before: withLastWrite({ sequence: 1, timeMs: 99 }), after: catalogOf(6) },
    { ...OWN, timeMs: 99 }
  ],
  ["a clock that is behind another cluster's", { after: catalogOf(6), floorMs: 99 }, { ...OWN, timeMs: 99 }],
  ["such a clock, but no new record", { floorMs: 99 }, EARLIER],
  [
    "no parent, whatever it has inherited",
    { name: { ...OWN, sequence: 1, kind: "point" }, floorMs: 7 },
    { ...NO_WRITE, timeMs: 7 }
  ],
  [
    "a restore's uploads toward its first point",
    {
      timeline: { id: "own", clusterId: "c", ...RESTORING },
      hasPoint: false,
      name: { ...OWN, kind: "progress" },
      after: catalogOf(6)
    },
    EARLIER
  ]
])("the last write of an entry with %s", (_, changes, expected) => {
  const entry: NextEntry = {
    timeline: { id: "own", clusterId: "c" },
    name: { ...OWN, kind: "point" },
    hasPoint: true,
    before: withLastWrite(EARLIER),
    after: catalogOf(5),
    changed: [{ ...LOG, partition: 1 }, LOG]
  }
  expect(lastWriteOf({ ...entry, ...changes })).toEqual(expected)
})
