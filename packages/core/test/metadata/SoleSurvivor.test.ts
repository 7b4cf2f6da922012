import { expect, test } from "vitest"
import type { Command } from "../../src/metadata/Command.ts"
import { desiredMembershipOf, membershipCommand } from "../../src/metadata/DesiredMembership.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { decodeSnapshot, encodeSnapshot } from "../../src/metadata/Snapshot.ts"
import { soleSurvivorImage, survivingPartitions } from "../../src/metadata/SoleSurvivor.ts"
import { wantedReplicas } from "../../src/metadata/WantedReplicas.ts"

const SELF = { node: 1, directoryId: "d1" }
const KEY = new Uint8Array(32)

const COMMANDS: ReadonlyArray<Command> = [
  ...[1, 2, 3].map(
    (nodeId): Command => ({
      _tag: "RegisterNode",
      nodeId,
      incarnation: 1,
      directoryId: `d${nodeId}`,
      endpoints: [],
      rack: null
    })
  ),
  {
    _tag: "CreateTopic",
    name: "t",
    topicId: "id",
    internal: false,
    configs: [],
    partitions: [
      { replicas: [1], isr: [1], leader: 1 },
      { replicas: [1, 2, 3], isr: [1, 2, 3], leader: 1 },
      { replicas: [2, 1], isr: [2, 1], leader: 2 },
      { replicas: [2, 1], isr: [2], leader: 2 },
      { replicas: [2], isr: [2], leader: 2 },
      { replicas: [2, 3], isr: [2, 3], leader: 2 }
    ]
  },
  {
    _tag: "PartitionOps",
    ops: [
      {
        ...{ topicId: "id", partition: 4, expectedEpoch: 0, expectedConfigVersion: 0, election: null, isr: null },
        ...{ replicas: [2, 1], adding: [1], removing: [], target: [2, 1] }
      }
    ]
  },
  {
    _tag: "CreateAcls",
    acls: [
      {
        resourceType: 2,
        resourceName: "t",
        patternType: 3,
        principal: "User:a",
        host: "*",
        operation: 3,
        permission: 3
      }
    ]
  },
  {
    _tag: "AlterScramCredentials",
    user: "a",
    changes: [{ mechanism: 1, credential: { salt: KEY, storedKey: KEY, serverKey: KEY, iterations: 4096 } }]
  },
  membershipCommand(1, "leaving")
]
const image = COMMANDS.reduce((before, command, i) => replay(before, command, i + 1).image, emptyImage("old"))

test("each partition is listed with the state of the survivor's replica", () => {
  const states = (directoryId: string) => survivingPartitions(image, { node: 1, directoryId }).map(({ state }) => state)
  expect(states("d1")).toEqual(["only-replica", "leader", "in-sync", "not-in-sync", "being-copied", "no-replica"])
  expect(new Set(states("another disk"))).toEqual(new Set(["no-replica"]))
})

test("the survivor holds every partition, stays in the cluster, and keeps ACLs and users", () => {
  const next = decodeSnapshot(encodeSnapshot(soleSurvivorImage(image, SELF, "new", 100)))
  expect(new Set(survivingPartitions(next, SELF).map(({ state }) => state))).toEqual(new Set(["only-replica"]))
  expect([[...next.brokers.keys()], desiredMembershipOf(next, 1), wantedReplicas(next.topic("t")!)]).toEqual([
    [1],
    "voter",
    3
  ])
  expect([...next.acls].map(([, acl]) => acl.principal)).toEqual(["User:a"])
  expect(next.scramCredentials("a", 1)?.iterations).toBe(4096)
})

test("producer IDs that the lost nodes gave out without the survivor are not given out again", () => {
  const allocate: Command = { _tag: "AllocateProducerIds", nodeId: 2, count: 1_000 }
  const lost = replay(image, allocate, 50).image
  expect(soleSurvivorImage(image, SELF, "new", 100).nextProducerId).toBeGreaterThanOrEqual(lost.nextProducerId)
})
