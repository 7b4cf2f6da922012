import { expect, it } from "vitest"
import { Catalog } from "../../src/archive/Catalog.ts"
import { clusterStateOf } from "../../src/archive/ClusterState.ts"
import { endsOf, lastWriteOf, NO_WRITE } from "../../src/archive/Writes.ts"
import { defaultBrokerConfig } from "../../src/config/BrokerConfig.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"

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
  const logs = [{ ...LOG, startOffset: 0, extents, committing }]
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
