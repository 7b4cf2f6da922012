import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { membershipCommand } from "@chronik-effect/core/metadata/DesiredMembership.ts"
import { emptyImage, type MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { decideReset } from "@chronik-effect/core/metadata/PartitionReset.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { decodeSnapshot, encodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { Result } from "effect"
import { expect, it } from "vitest"

const after = (image: MetadataImage, ...commands: ReadonlyArray<Command>): MetadataImage =>
  commands.reduce((one, command) => replay(one, command, one.offset).image, image)

const register = (nodeId: number, incarnation = 1, directoryId = `d${nodeId}`): Command => {
  return { _tag: "RegisterNode", nodeId, incarnation, directoryId, endpoints: [], rack: null }
}
/** Incarnations of different starts are far apart. */
const LATER = 2 ** 40
const wipe = (node: number) => register(node, LATER, "new")
const fence = (nodeId: number): Command => ({ _tag: "FenceNode", nodeId, incarnation: 1, fenced: true })
const remove = (node: number) => [fence(node), membershipCommand(node, "leaving")]

const clusterWith = (replicas: ReadonlyArray<number>): MetadataImage => {
  const partitions = [{ replicas, isr: replicas, leader: replicas[0]! }]
  const topic: Command = { _tag: "CreateTopic", name: "t", topicId: "t", internal: false, partitions, configs: [] }
  return after(emptyImage("c"), register(1), register(2), register(3), topic)
}

const partitionOf = (image: MetadataImage) => image.topic("t")!.partitions[0]!
const decide = (image: MetadataImage) => decideReset(image, image.topic("t")!, partitionOf(image))
const commandOf = (image: MetadataImage) => Result.getOrThrow(decide(image)).command
const rejectionOf = (image: MetadataImage) => Result.getOrThrow(Result.flip(decide(image))).message

it("waits forevery replica, and then moves back to all of them", () => {
  const oneLost = after(clusterWith([1, 2]), wipe(1))
  expect(rejectionOf(oneLost)).toContain("Node 2 is running")
  expect(rejectionOf(after(oneLost, fence(2)))).toContain("Node 2 is down")
  const bothLost = after(oneLost, wipe(2))
  const reset = after(bothLost, commandOf(bothLost))
  expect(partitionOf(reset)).toMatchObject({ replicas: [1], directories: ["new"], target: [1, 2], leaderEpoch: 1 })
  expect(partitionOf(decodeSnapshot(encodeSnapshot(reset)))).toEqual(partitionOf(reset))
})

it("does not apply if the replica has returned since the decision", () => {
  const removed = after(clusterWith([1]), ...remove(1))
  const returned = after(removed, register(1, LATER))
  expect(replay(returned, commandOf(removed), returned.offset).result._tag).toBe("Rejected")
})

it("continues from the incomplete copy of a learner, and waits for a learner that is down", () => {
  const unchanged = {
    topicId: "t",
    partition: 0,
    expectedEpoch: 0,
    expectedConfigVersion: 0,
    election: null,
    isr: null
  }
  const op = { ...unchanged, replicas: [1, 3], adding: [3], removing: [], target: [1, 3] }
  const image = after(clusterWith([1]), { _tag: "PartitionOps", ops: [op] }, wipe(1))
  expect(rejectionOf(after(image, fence(3)))).toContain("Node 3 is down")
  expect(Result.getOrThrow(decide(image)).restartOffset).toBe(-1)
  expect(partitionOf(after(image, commandOf(image)))).toMatchObject({ replicas: [3], adding: [], leader: 3 })
})

it("suggests an unclean election only for a replica that has not failed", () => {
  const image = clusterWith([1, 2])
  const topic = image.topic("t")!
  const offline = { ...partitionOf(image), leader: -1 }
  const { message } = Result.getOrThrow(Result.flip(decideReset(image, topic, offline)))
  expect(message).toMatch(/replica-failed for it, repair it first.*has not failed, set unclean/)
})
