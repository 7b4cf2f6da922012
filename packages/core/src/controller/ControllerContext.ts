/**
 * The state that the parts of an active controller share: the committed metadata image, the current time, the
 * partitions to review, and the pending outputs.
 *
 * The parts add partition changes one by one, and this module batches them into a few commands. Each kind of change
 * gets its own commands, because each kind handles a rejection differently. Each command gets a ticket, a number that
 * matches the command with its result.
 */
import { assert } from "../base/Assert.ts"
import type { Prng } from "../base/Prng.ts"
import type { Command, PartitionOp } from "../metadata/Command.ts"
import { emptyImage, type MetadataImage } from "../metadata/MetadataImage.ts"
import { isLive } from "../metadata/Replicas.ts"
import type { ReplicaId } from "../replication/AppendRequest.ts"
import type { ControllerOptions } from "./ControllerOptions.ts"
import type { ControllerReady, PromiseRequest, TransferRequest } from "./Messages.ts"
import { PartitionTable, type TrackedPartition } from "./PartitionTable.ts"
import { TimeoutExtension } from "./TimeoutExtension.ts"

/** Identifies the part of the controller that handles a command's result. */
export type Purpose =
  | { readonly _tag: "Node"; readonly nodeId: number }
  | { readonly _tag: "Untracked" }
  | { readonly _tag: "Elections" | "Changes" | "InSync"; readonly of: ReadonlyArray<TrackedPartition> }

type Kind = Exclude<Purpose["_tag"], "Node" | "Untracked">

interface Change {
  readonly tracked: TrackedPartition
  readonly op: PartitionOp
}

const KINDS: ReadonlyArray<Kind> = ["Elections", "Changes", "InSync"]

export class ControllerContext {
  readonly options: ControllerOptions
  readonly random: Prng
  /** Unlike the other state, the extension outlives a term. */
  readonly extension: TimeoutExtension
  readonly partitions = new PartitionTable()
  /** Partitions whose next step needs to be decided. */
  readonly dirty = new Set<TrackedPartition>()
  /**
   * Dirty partitions whose clients are waiting for an election. They are reviewed first, because fencing a node also
   * marks thousands of partitions that only had a follower there.
   */
  readonly urgent = new Set<TrackedPartition>()
  image: MetadataImage = emptyImage("")
  nowMs = 0
  #lastTicket = 0
  readonly #purposes = new Map<number, Purpose>()
  readonly #changes: Record<Kind, Array<Change>> = { Elections: [], Changes: [], InSync: [] }
  #commands: Array<{ readonly ticket: number; readonly command: Command }> = []
  readonly #promises = new Map<number, Array<PromiseRequest["partitions"][number]>>()
  #transfers: Array<TransferRequest> = []

  constructor(options: ControllerOptions, random: Prng) {
    this.options = options
    this.random = random
    this.extension = new TimeoutExtension(options)
  }

  /** The current session timeout. */
  get sessionMs(): number {
    return this.options.sessionMs + this.extension.ms
  }

  isLive(replica: ReplicaId): boolean {
    return isLive(this.image.brokers, replica)
  }

  proposeForNode(nodeId: number, command: Command): void {
    this.#propose(command, { _tag: "Node", nodeId })
  }

  /** Proposes a command without tracking its result. The caller must check the image and propose it again if needed. */
  proposeUntracked(command: Command): void {
    this.#propose(command, { _tag: "Untracked" })
  }

  /**
   * Queues a partition change. `change` holds the changed fields; the rest of the operation, including its
   * preconditions, comes from the current image.
   */
  propose(kind: Kind, tracked: TrackedPartition, change: Partial<PartitionOp>): void {
    const { leaderEpoch, configVersion } = tracked.image
    const unchanged = { election: null, isr: null, replicas: null, adding: null, removing: null }
    this.#changes[kind].push({
      tracked,
      op: {
        topicId: tracked.topicId,
        partition: tracked.partition,
        expectedEpoch: leaderEpoch,
        expectedConfigVersion: configVersion,
        ...unchanged,
        ...change
      }
    })
  }

  requestPromise(nodeId: number, tracked: TrackedPartition, epoch: number): void {
    const { topicId, partition } = tracked
    this.#promises.getOrInsert(nodeId, []).push({ topicId, partition, epoch })
  }

  requestTransfer(request: TransferRequest): void {
    this.#transfers.push(request)
  }

  /**
   * Releases a ticket and returns its purpose, or undefined if it was already released or is from an earlier
   * activation.
   */
  releaseTicket(ticket: number): Purpose | undefined {
    assert(ticket <= this.#lastTicket, `ticket ${ticket} was never issued`)
    const purpose = this.#purposes.get(ticket)
    this.#purposes.delete(ticket)
    return purpose
  }

  /** Removes and returns all outputs queued since the last call. */
  takeOutputs(): ControllerReady | undefined {
    for (const kind of KINDS) this.#flush(kind)
    if (this.#commands.length + this.#promises.size + this.#transfers.length === 0) return undefined
    const outputs: ControllerReady = {
      commands: this.#commands,
      promises: [...this.#promises]
        .sort(([a], [b]) => a - b)
        .map(([nodeId, partitions]) => ({ nodeId, metadataOffset: this.image.offset, partitions })),
      transfers: this.#transfers
    }
    this.#commands = []
    this.#promises.clear()
    this.#transfers = []
    return outputs
  }

  /** Resets everything except the ticket counter, so that results for old tickets are recognized as stale. */
  clear(): void {
    this.partitions.clear()
    this.dirty.clear()
    this.urgent.clear()
    this.#purposes.clear()
    for (const kind of KINDS) this.#changes[kind] = []
    this.#commands = []
    this.#promises.clear()
    this.#transfers = []
    this.image = emptyImage("")
  }

  #flush(kind: Kind): void {
    // Skip topics that were deleted after the change was queued. Their operations would only be rejected.
    const changes = this.#changes[kind].filter(({ tracked }) => !tracked.deleted)
    this.#changes[kind] = []
    for (let i = 0; i < changes.length; i += this.options.opsMax) {
      const part = changes.slice(i, i + this.options.opsMax)
      const ops = part.map(({ op }) => op)
      this.#propose({ _tag: "PartitionOps", ops }, { _tag: kind, of: part.map(({ tracked }) => tracked) })
    }
  }

  #propose(command: Command, purpose: Purpose): void {
    const ticket = ++this.#lastTicket
    this.#purposes.set(ticket, purpose)
    this.#commands.push({ ticket, command })
  }
}
