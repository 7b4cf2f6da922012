import { expect, test } from "vitest"
import { isMoving, listedReplicasOf } from "../../src/metadata/ListedReplicas.ts"
import type { PartitionImage } from "../../src/metadata/MetadataImage.ts"
import { NO_NODE } from "../../src/metadata/ReassignmentState.ts"
import { countedReplicas } from "../../src/metadata/Replicas.ts"
import { ModelCluster } from "../controller/ModelCluster.ts"

const PARTITIONS = 3

const without = (nodes: ReadonlyArray<number>, others: ReadonlyArray<number>): ReadonlyArray<number> =>
  nodes.filter((node) => !others.includes(node))

/** Returns every state of each partition, under a real controller that meets reassignments and faults. */
const histories = (seed: number): ReadonlyArray<ReadonlyArray<PartitionImage>> => {
  const cluster = new ModelCluster(seed, 5, PARTITIONS)
  const created = cluster.images.length - 1
  for (let step = 0; step < 400; step++) cluster.step(true)
  return Array.from({ length: PARTITIONS }, (_, partition) => [
    ...new Set(cluster.images.slice(created).map((image) => cluster.partition(partition, image)))
  ])
}

test("no step of the controller changes the listed replicas of a reassignment", () => {
  const seen = { waiting: 0, removed: 0, repaired: 0 }
  for (const history of [1, 2, 3, 4, 5, 6].flatMap(histories)) {
    let original = history[0]!.replicas
    let targets = new Set<string>()
    for (const partition of history) {
      const { target, replicas, isr, leader } = partition
      const listed = listedReplicasOf(partition)
      expect(without([...isr, leader], [...listed.replicas, -1])).toEqual([])
      if (target.length === 0) {
        expect([listed, isMoving(partition)]).toEqual([{ replicas, adding: [], removing: [] }, false])
        original = replicas
        targets = new Set()
        continue
      }
      expect(without(listed.replicas, listed.removing)).toEqual(target)
      const counted = countedReplicas(partition).map(({ node }) => node)
      if (counted.toSorted().join() !== target.toSorted().join()) expect(isMoving(partition)).toBe(true)
      if (targets.add(target.join()).size > 1) continue
      const removing = without(original, target).toSorted()
      const adding = without(target, original).toSorted()
      expect(listed).toEqual({ replicas: [...target, ...removing], adding, removing })
      if (without(adding, replicas).length > 0) seen.waiting++
      if (without(removing, replicas).length > 0) seen.removed++
      if (without(target, [...adding, ...counted]).length > 0) seen.repaired++
    }
  }
  for (const [what, count] of Object.entries(seen)) expect(count, what).toBeGreaterThan(0)
})

/** Returns a partition whose replicas 1 and 2 both count. */
const movingTo = (
  target: ReadonlyArray<number>,
  original: ReadonlyArray<number>,
  confirmed: boolean
): PartitionImage => {
  const cluster = new ModelCluster(1, 5, 1)
  const created = cluster.partition(0, cluster.images.at(-1)!)
  return { ...created, replicas: [1, 2], target, move: { original, pending: NO_NODE, confirmed } }
}

test("a cancelled reassignment is in progress until its replicas are confirmed to have every record", () => {
  expect([false, true].map((confirmed) => isMoving(movingTo([1, 2], [1, 2], confirmed)))).toEqual([true, false])
})

test("a reassignment whose original replicas are unknown adds only those that do not count yet", () => {
  expect(listedReplicasOf(movingTo([3, 2], [], true))).toEqual({ replicas: [3, 2, 1], adding: [3], removing: [1] })
})
