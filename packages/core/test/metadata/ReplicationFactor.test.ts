import type { PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replicationFactorOf } from "@chronik-effect/core/metadata/ReplicationFactor.ts"
import { expect, it } from "vitest"

const on = (replicas: ReadonlyArray<number>, target: ReadonlyArray<number> = []) =>
  ({ replicas, target }) as PartitionImage

it.each([
  ["that of its largest partition", [on([1]), on([1, 2, 3]), on([1, 2])], 3],
  ["not the old and the new replicas of a moving partition", [on([1, 2, 3, 4], [3, 4])], 2],
  ["the target of a growing partition", [on([1], [1, 2, 3])], 3]
])("a topic's replication factor is %s", (_, partitions, factor) => {
  expect(replicationFactorOf({ partitions })).toBe(factor)
})
