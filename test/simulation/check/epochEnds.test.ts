import { expect, it } from "vitest"
import { Replica } from "../../../packages/core/src/replication/Replica.ts"
import { drawOptions } from "../kernel/DrawOptions.ts"
import { DurablePartition } from "../node/DurableState.ts"
import { machineOptions } from "../node/Machines.ts"
import { PAST } from "../node/Past.ts"
import type { NodeView, SimBatch } from "../World.ts"
import { EpochEnds } from "./EpochEnds.ts"

/** Lets a replica with the whole past lead, after it has forgotten the start of one epoch. */
const leadWithout = (forgotten: number): void => {
  const self = { node: 1, directoryId: "a" }
  const stored = new DurablePartition()
  stored.apply(PAST)
  stored.markers = stored.markers.filter(({ epoch }) => epoch !== forgotten)
  const outbox = { write: () => {}, send: () => {}, event: () => {} }
  const { replicas } = machineOptions(drawOptions(1), self)
  const replica = new Replica<SimBatch>(self, "t", 0, stored.recovered(), replicas, outbox)
  const view: Partial<NodeView> = { replica: () => replica, log: () => stored.batches }
  const at = { node: 1, incarnation: 1, topicId: "t", partition: 0 }
  const checker = new EpochEnds({ nodes: [1], node: () => view as NodeView })
  checker.observe({ _tag: "Leads", ...at, epoch: PAST.end.epoch, markerOffset: PAST.end.offset })
}

it("lets a leader forget an empty epoch, but not one with records", () => {
  leadWithout(40)
  expect(() => leadWithout(41)).toThrow(expect.objectContaining({ rule: "epoch-end" }))
})
