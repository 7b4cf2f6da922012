import { expect, it } from "vitest"
import { emptyImage, type PartitionImage } from "../../src/metadata/MetadataImage.ts"
import { assignmentOf } from "../../src/node/Assignments.ts"

const SELF = { node: 1, incarnation: 1 }
const MIN_IN_SYNC = 2

const partitionOf = (replicas: ReadonlyArray<number>, change: Partial<PartitionImage> = {}): PartitionImage => ({
  ...{ partition: 0, logId: 1, replicas, directories: replicas.map((node) => `d${node}`), isr: [1] },
  ...{
    leader: 1,
    leaderEpoch: 0,
    unclean: false,
    configVersion: 0,
    adding: [],
    addedAt: [],
    removing: [],
    target: [],
    electedAt: 0
  },
  ...change
})

it("a partition never requires more in-sync replicas than it has or is being assigned", () => {
  const minInSyncOf = (partition: PartitionImage) =>
    assignmentOf(emptyImage("c"), partition, SELF, MIN_IN_SYNC).minInSync
  expect(minInSyncOf(partitionOf([1]))).toBe(1)
  expect(minInSyncOf(partitionOf([1, 2, 3]))).toBe(2)
  // Node 2 lost its disk, so its replica is removed and added again as a new one.
  expect(minInSyncOf(partitionOf([1], { target: [1, 2] }))).toBe(2)
  expect(minInSyncOf(partitionOf([1, 2], { target: [1, 2], adding: [2] }))).toBe(2)
})
