/** The leader of a replicated partition, with its real state machine and log, and without peers. Tests only. */

import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { HostedReplicas } from "@chronik-effect/core/node/HostedReplicas.ts"
import type { Contact } from "@chronik-effect/core/node/Standing.ts"
import { type Assignment, defaultReplicaOptions } from "@chronik-effect/core/replication/Assignment.ts"
import { Recorder } from "@chronik-effect/server/observe/Recorder.ts"
import { CatchUpThrottle } from "@chronik-effect/server/replication/CatchUpThrottle.ts"
import { PartitionReplica, type ReplicaParts } from "@chronik-effect/server/replication/PartitionReplica.ts"
import type { Pause } from "@chronik-effect/server/replication/Pause.ts"
import { recoveredReplica } from "@chronik-effect/server/replication/ReplicaWriter.ts"
import { ReplicaWrites } from "@chronik-effect/server/replication/ReplicaWrites.ts"
import { Effect, Queue } from "effect"
import { SimulatedDisk } from "../../../../test/durability/SimulatedDisk.ts"
import { afterCallback } from "../../src/io/process/EventLoopTick.ts"
import { batchOf, Responses, startNode } from "./PartitionHarness.ts"

export const LONG_MS = 600_000
export const SELF = { node: 1, directoryId: "here" }
export const OTHER = { node: 2, directoryId: "there" }

/** Counts calls, and stops what would otherwise loop forever. */
class Waiting extends Set<Pause> {
  begun = 0

  override add(pause: Pause): this {
    if (++this.begun > 1000) throw new Error("The same pause begins again and again")
    return super.add(pause)
  }
}

const TOPIC_ID = "t".repeat(22)
const nothing = (): void => {}

const COMMANDS: ReadonlyArray<Command> = [
  { _tag: "RegisterNode", nodeId: 1, incarnation: 1, directoryId: "here", endpoints: [], rack: null },
  {
    _tag: "CreateTopic",
    name: "t",
    topicId: TOPIC_ID,
    internal: false,
    partitions: [{ replicas: [1], isr: [1], leader: 1 }],
    configs: []
  }
]
const IMAGE = COMMANDS.reduce((before, command) => replay(before, command, before.offset + 1).image, emptyImage("c"))

export const assignment: Assignment = {
  epoch: 0,
  configVersion: 0,
  leader: SELF,
  unclean: false,
  counted: [SELF],
  learners: [],
  minInSync: 1,
  mayLead: true
}

const makeWorld = () => ({
  cutOff: false,
  doubted: false,
  contact: "kept" as Contact,
  brokers: IMAGE.brokers,
  isLeaderLost: false,
  needsFullReplicas: false,
  roles: [] as Array<string>,
  waiting: new Waiting(),
  responses: new Responses()
})

const controllerIn = (world: ReturnType<typeof makeWorld>) => ({
  reportsChanged: nothing,
  isIsolated: () => world.cutOff,
  mayBeDeposed: () => world.doubted,
  awaitLeaders: () => Effect.void,
  awaitDeletion: () => Effect.void
})

/** A leader that is the whole quorum. The test controls its contact with the controller. */
export const lead = (waitMsMax: number) =>
  Effect.gen(function* () {
    const node = yield* startNode(new SimulatedDisk(1))
    const world = makeWorld()
    const writes = new ReplicaWrites(node.wal, yield* Queue.unbounded<void>(), nothing)
    const state = node.state(1)
    const hostedReplicas: HostedReplicas<Uint8Array, PartitionReplica> = new HostedReplicas(
      { ...SELF, incarnation: 1, nowMs: () => 0, send: nothing, cover: nothing },
      { ...defaultReplicaOptions, transferMs: LONG_MS },
      {
        open: () => ({ shell, recovered: recoveredReplica(state.store) }),
        opened: (hosted) => shell.attach(hosted),
        since: () => 0,
        created: nothing,
        dropped: nothing,
        send: (_, sent) => sent?.(),
        minInSync: () => 1
      },
      IMAGE
    )
    const parts: ReplicaParts = {
      needsFullReplicas: () => world.needsFullReplicas,
      cluster: { contact: () => world.contact, brokers: () => world.brokers, isLost: () => world.isLeaderLost },
      stuck: () => world.roles.push("stuck"),
      node: {
        hostedReplicas,
        controller: controllerIn(world),
        pauses: world.waiting,
        wake: () => afterCallback(() => hostedReplicas.pump())
      },
      pauseMsMax: waitMsMax,
      msAt: (micros: number) => micros / 1000,
      writes,
      history: new CatchUpThrottle(),
      recorder: new Recorder(),
      fork: Effect.runFork,
      tookOver: () => world.roles.push("took over"),
      deposed: () => world.roles.push("deposed"),
      drop: (_, at) => world.roles.push(`dropped at ${at}`)
    }
    const shell = new PartitionReplica(state, parts, (commit) => node.add(state, commit))
    const { partition } = shell
    const deliver: PartitionReplica["deliver"] = (input) => {
      shell.deliver(input)
      hostedReplicas.pump()
    }
    hostedReplicas.restored(IMAGE)
    hostedReplicas.pump()
    const send = (sender: string) => world.responses.send(partition, sender, batchOf(1))
    return {
      ...world,
      world,
      parts,
      state,
      hosted: hostedReplicas.get(TOPIC_ID, 0)!,
      partition,
      writes,
      shell,
      deliver,
      send
    }
  })
