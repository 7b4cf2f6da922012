/** Three nodes' replicas over logs in memory. A test moves their messages, syncs their disks and sets their clock. */

import { assert } from "../../src/base/Assert.ts"
import type { Command } from "../../src/metadata/Command.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import type { HostedReplica, ReplicaShell } from "../../src/node/HostedReplica.ts"
import { HostedReplicas } from "../../src/node/HostedReplicas.ts"
import type { Admission } from "../../src/node/IncomingProposals.ts"
import type { Batch } from "../../src/replication/AppendRequest.ts"
import { defaultReplicaOptions } from "../../src/replication/Assignment.ts"
import type { ReplicaWrite } from "../../src/replication/Output.ts"
import type { ReplicationMessage } from "../../src/replication/Proposal.ts"
import type { SendPlan } from "../../src/replication/SendPlan.ts"

export type Message = ReplicationMessage<string>

class Shell implements ReplicaShell<string> {
  readonly batches: Array<Batch<string>> = []
  highWatermark = 0
  written = 0
  batchBytes = 1
  disk: "cached" | "cold" | "reading" | "failed" = "cached"

  write(sequence: number, write: ReplicaWrite<string>): void {
    if (write._tag === "Batches") this.batches.push(...write.batches)
    this.written = sequence
  }
  tailOffset = () => 0
  read({ from, limit, maxBytes }: SendPlan) {
    if (limit > from && this.disk !== "cached") {
      if (this.disk === "cold") this.disk = "reading"
      return undefined
    }
    // Each batch has one offset.
    const batches = this.batches.slice(from, Math.min(limit, from + Math.max(1, maxBytes / this.batchBytes)))
    return { batches, bytes: batches.length * this.batchBytes }
  }
  isReading = () => this.disk === "reading"
  startState = () => undefined
  committed(offset: number): void {
    this.highWatermark = offset
  }
  leads(): void {}
  epochCommitted(): void {}
  leftEpoch(): void {}
  confirmed(): void {}
  dropped(): void {}
}

const register = (nodeId: number): Command => ({
  ...{ _tag: "RegisterNode", nodeId, incarnation: 1, directoryId: `d${nodeId}`, endpoints: [], rack: null }
})

export class Node {
  readonly sent: Array<Message> = []
  readonly hostedReplicas: HostedReplicas<string, Shell>
  /** If set, collects the callbacks of the messages, as a socket does that has not sent them yet. */
  unsent: Array<() => void> | undefined
  nowMs = 0
  /** The number of proposed batches whose memory is not released yet. */
  leases = 0

  constructor(node: number, ports: { admission?: Admission<string> } = {}) {
    const host = {
      ...{ node, directoryId: `d${node}`, incarnation: 1, nowMs: () => this.nowMs },
      ...{ send: () => {}, cover: () => {} }
    }
    const markers = [{ epoch: 0, offset: 0, unclean: false }]
    const recovered = { markers, logStartOffset: 0, logEndOffset: 0, highWatermark: 0, promised: 0 }
    this.hostedReplicas = new HostedReplicas<string, Shell>(
      host,
      defaultReplicaOptions,
      {
        open: () => ({ shell: new Shell(), recovered }),
        opened: () => {},
        since: () => 0,
        created: () => {},
        dropped: () => {},
        send: (message, sent) => {
          this.sent.push(message)
          if (sent && this.unsent) this.unsent.push(sent)
          else sent?.()
        },
        minInSync: () => 2,
        ...ports
      },
      emptyImage("c")
    )
  }

  /** Applies the creation of topic T, with one partition per list of replicas. The first replica leads. */
  createTopic(assignments: ReadonlyArray<ReadonlyArray<number>> = [[1, 2, 3]]): void {
    const partitions = assignments.map((replicas) => ({ replicas, isr: replicas, leader: replicas[0]! }))
    const create: Command = { _tag: "CreateTopic", name: "t", topicId: "T", internal: false, configs: [], partitions }
    let image = emptyImage("c")
    for (const [i, command] of [register(1), register(2), register(3), create].entries()) {
      const replayed = replay(image, command, i + 1)
      image = replayed.image
      this.hostedReplicas.applied(image, replayed.delta)
    }
  }

  hosted(partition = 0): HostedReplica<string, Shell> {
    return this.hostedReplicas.get("T", partition)!
  }

  append(partition = 0, bytes = 1, isInMemory = true): void {
    const { replica, shell } = this.hosted(partition)
    const endOffset = replica.logEndOffset + 1
    const batches = [{ epoch: 0, baseOffset: endOffset - 1, endOffset, data: `${partition}/${endOffset}` }]
    const read = () => {
      if (!isInMemory) return undefined
      this.leases++
      return { batches, bytes, release: () => void this.leases-- }
    }
    const appended = replica.append(this.nowMs, 1, read, true)
    assert(appended._tag === "Appended", "the leader must accept the batch")
    shell.write(appended.sequence, { _tag: "Batches", batches, endOffset })
    this.hostedReplicas.touched(this.hosted(partition))
  }

  /** Handles the messages and the timers that are due. Returns what the node sends. */
  receive(...messages: ReadonlyArray<Message>): Array<Message> {
    for (const message of messages) this.hostedReplicas.receive(message)
    this.hostedReplicas.tick()
    this.hostedReplicas.pump()
    return this.sent.splice(0)
  }

  /** Like `receive`, but then makes all writes durable. */
  sync(...messages: ReadonlyArray<Message>): Array<Message> {
    const sent = this.receive(...messages)
    for (const hosted of this.hostedReplicas.hosted.values()) this.hostedReplicas.durable(hosted, hosted.shell.written)
    return [...sent, ...this.receive()]
  }
}

/** Moves messages until there are none, and returns them all. `nodes` is in the order of the node ids. */
export const exchange = (nodes: ReadonlyArray<Node>, ...messages: Array<Message>): ReadonlyArray<Message> => {
  messages.push(...nodes.flatMap((node) => node.sync()))
  for (const message of messages) messages.push(...(nodes[message.to.node - 1]?.sync(message) ?? []))
  return messages
}
