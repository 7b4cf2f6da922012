import { expect, test } from "vitest"
import type { Command } from "../../src/metadata/Command.ts"
import { emptyImage, type MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { encodeSnapshot } from "../../src/metadata/Snapshot.ts"
import { KnownHistory } from "../../src/node/KnownHistory.ts"
import { EMPTY_CONFIGURATION } from "../../src/raft/Entry.ts"

const register = (nodeId: number, incarnation = 1): Command => ({
  _tag: "RegisterNode",
  nodeId,
  incarnation,
  directoryId: `d${nodeId}`,
  endpoints: [],
  rack: null
})
const create = (name: string): Command => ({
  _tag: "CreateTopic",
  name,
  topicId: name,
  internal: false,
  configs: [],
  partitions: [{ replicas: [1, 2], isr: [1, 2], leader: 1 }]
})
const elect = (leaderEpoch: number): Command => {
  const election = { leader: 2, leaderEpoch, unclean: false, directoryId: "d2" }
  const unchanged = { isr: null, replicas: null, adding: null, removing: null, expectedConfigVersion: 0 }
  return {
    _tag: "PartitionOps",
    ops: [{ topicId: "t", partition: 0, expectedEpoch: leaderEpoch - 1, election, ...unchanged }]
  }
}
const OTHER: Command = { _tag: "AllocateProducerIds", nodeId: 1, count: 1 }

const imageOf = (commands: ReadonlyArray<Command>): MetadataImage =>
  [register(1), register(2), create("t"), ...commands].reduce(
    (image, command, i) => replay(image, command, i + 1).image,
    emptyImage("c")
  )

/**
 * The leader sends its history as a snapshot in two chunks. `epoch` is the newest epoch in each of this node's
 * partition logs.
 */
const verdictOf = (own: ReadonlyArray<Command>, theirs: ReadonlyArray<Command>, epoch: number) => {
  const history = new KnownHistory({
    image: () => imageOf(own),
    term: () => 1,
    entryAt: () => undefined,
    contradictedAt: () => undefined,
    latestEpoch: () => () => epoch
  })
  const image = imageOf(theirs)
  const payload = encodeSnapshot(image)
  const member = { node: 1, directoryId: "d1" }
  const envelope = { _tag: "SnapshotChunk", from: member, to: member, term: 2, round: 1 } as const
  const snapshot = { snapshotIndex: image.offset - 1, snapshotTerm: 2, configuration: EMPTY_CONFIGURATION }
  const chunk = { ...envelope, ...snapshot, totalBytes: payload.length }
  history.check({ ...chunk, offset: 0, bytes: payload.subarray(0, 10) })
  return history.check({ ...chunk, offset: 10, bytes: payload.subarray(10) })
}

test.each([
  ["later elections and starts", [elect(1)], [elect(1), register(2, 2), elect(2)], 1, "consistent"],
  ["an older state", [OTHER, elect(1)], [], 1, "consistent"],
  ["a deleted topic", [], [{ _tag: "DeleteTopic", topicId: "t" }, create("u")], 0, "consistent"],
  ["the loss of an election that no partition log holds", [elect(1)], [OTHER, OTHER], 0, "consistent"],
  ["the loss of an election", [elect(1)], [OTHER, OTHER], 1, "forked"],
  ["another election of the same epoch", [elect(1)], [OTHER, elect(1)], 1, "forked"],
  ["another start before the election", [OTHER, elect(1)], [register(2, 2), elect(1), elect(2)], 1, "forked"],
  ["another topic on the same stream", [create("u")], [create("v")], 0, "forked"]
] as const)("a leader's snapshot with %s", (_, own, theirs, epoch, verdict) => {
  expect(verdictOf(own, theirs, epoch)).toBe(verdict)
})
