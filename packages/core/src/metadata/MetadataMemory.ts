/**
 * The metadata's part of a node's `MemoryAccount`. It decides whether a command fits on every node, because each node
 * must apply whatever the log commits.
 *
 * The leader of the log decides. The other nodes report how much metadata they have room for. A node without a report,
 * because it is down, is assumed to have as much room as this one.
 *
 * After a restart or a failover, some coordinator shards are in no node's account yet, so the nodes seem to have more
 * room than they do. Until the reports cover every shard again, the leader admits only the account's allowance.
 */
import { HashMap } from "effect"
import { DEAD_LETTER_TOPIC } from "../config/GroupConfig.ts"
import { type Claim, fullMessage, type Ledger, type MemoryAccount } from "../memory/MemoryAccount.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { OFFSETS_TOPIC, roleOf, TRANSACTIONS_TOPIC } from "../model/TopicRoles.ts"
import { type Command, ConfigResource } from "./Command.ts"
import { changeBy, type Footprint, footprintOf, type MetadataKind, touchedBy } from "./Footprint.ts"
import type { CommandResult, MetadataImage } from "./MetadataImage.ts"
import { replay } from "./Replay.ts"
import { isRestoring } from "./RestoreVariables.ts"
import { isDeadLetterTopic } from "./WantedReplicas.ts"

/** What a command would add. */
export interface Addition {
  readonly kind: MetadataKind
  readonly claim: Claim
  readonly footprint: Footprint
}

export type Rejected = Extract<CommandResult, { readonly _tag: "Rejected" }>

/** A part of a node's heartbeat. */
export interface RoomReport {
  /** The most bytes of metadata that the node has room for. */
  readonly metadataBytesMax?: number
  /** The number of coordinator shards that this figure takes into account. */
  readonly countedShards?: number
}

export const STILL_LOADING: Rejected = {
  _tag: "Rejected",
  errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  message: "A node is still loading its groups or schemas, and cannot tell whether it has room for this. Try again."
}

const isNamedForDeadLetters = ({ groupConfigs }: MetadataImage, topic: string): boolean =>
  HashMap.some(groupConfigs, (configs) => configs.get(DEAD_LETTER_TOPIC)?.trim() === topic)

/** Returns undefined if the command needs no admission, because it changes or removes what exists. */
function claimOf(image: MetadataImage, command: Command): Claim | undefined {
  // A restore loads stored data.
  if (isRestoring(image)) return undefined
  switch (command._tag) {
    case "CreateTopic": {
      if (command.internal) return undefined
      // An established queue creates the topics for its retries and dead letters when it first needs them. A new worker
      // creates its dead-letter topic before its group, and must not use up the room of the established ones.
      const isForLetters = isDeadLetterTopic({ configs: new Map(command.configs) })
      const serves = roleOf(command.name) !== undefined || (isForLetters && isNamedForDeadLetters(image, command.name))
      return serves ? "growth" : "entry"
    }
    case "CreatePartitions":
    case "CreateAcls":
      return "entry"
    case "AlterClientQuotas":
    case "AlterScramCredentials":
    case "PutDelegationToken":
      return touchedBy(command, image).kind === undefined ? "entry" : undefined
    case "AlterConfigs":
      if (command.resourceType === ConfigResource.CLIENT_METRICS && touchedBy(command, image).kind === undefined)
        return "entry"
      // An established group may get its first config at any time. An operator can always shorten a topic's retention.
      return command.resourceType === ConfigResource.TOPIC ? undefined : "growth"
    default:
      return undefined
  }
}

export function additionOf(image: MetadataImage, command: Command): Addition | undefined {
  const claim = claimOf(image, command)
  if (claim === undefined) return undefined
  const footprint = changeBy(command, image, replay(image, command, image.offset).image)
  const { kind } = footprint
  return kind && { kind, claim, footprint }
}

export class MetadataMemory {
  readonly #account: MemoryAccount
  readonly #nodeId: number
  /** A cluster node that has fallen behind holds the leader's snapshot beside its own image. */
  readonly #images: number
  /** Invariant: the footprint of the image, plus that of `#proposed`. */
  #footprint: Footprint
  readonly #proposed = new Set<Addition>()
  readonly #reports = new Map<number, RoomReport>()
  /** The bytes admitted since the reports last covered every shard. */
  #admittedInDoubt = 0

  constructor(ledger: Ledger, nodeId: number, image: MetadataImage, hasPeers = false) {
    this.#account = ledger.account
    this.#images = hasPeers ? 2 : 1
    this.#nodeId = nodeId
    this.#footprint = footprintOf(image)
    ledger.measure = () => this.#footprint.byKindOn(nodeId, this.#images)
    ledger.account.loaded(ledger)
  }

  get report(): Required<RoomReport> {
    const { freeBytes, shardCounters } = this.#account
    return {
      metadataBytesMax: freeBytes + this.#footprint.bytesOn(this.#nodeId, this.#images),
      countedShards: [...shardCounters].reduce((sum, count) => sum + count(), 0)
    }
  }

  reported(image: MetadataImage, node: number, report: RoomReport): void {
    this.#reports.set(node, report)
    if (this.#admittedInDoubt > 0 && this.#coversAllShards(image)) this.#admittedInDoubt = 0
  }

  /** Reports go to the leader of the log, so they are outdated once it has changed. */
  forgetReports(): void {
    this.#reports.clear()
  }

  applied(command: Command, before: MetadataImage, after: MetadataImage): void {
    this.#footprint.add(changeBy(command, before, after))
  }

  /** Counts an image that has replaced the last one. */
  restored(image: MetadataImage): void {
    this.#footprint = footprintOf(image)
    for (const { footprint } of this.#proposed) this.#footprint.add(footprint)
  }

  /** Returns the rejection that a command would end with, as far as this node knows. */
  preview(image: MetadataImage, command: Command): Rejected | undefined {
    const addition = additionOf(image, command)
    const problem = addition && this.problem(image, addition)
    return problem === STILL_LOADING ? undefined : problem
  }

  /** Returns why the addition does not fit, or `STILL_LOADING`, or undefined if it fits. It changes nothing. */
  problem(image: MetadataImage, { kind, claim, footprint }: Addition): Rejected | undefined {
    const rejection = (node: number): Rejected => ({
      _tag: "Rejected",
      errorCode: ErrorCode.POLICY_VIOLATION,
      message:
        node === this.#nodeId ? this.#account.fullMessage(kind, `node ${node}`) : fullMessage(kind, `node ${node}`)
    })
    const bytes = footprint.bytesOn(this.#nodeId, this.#images)
    const verdict = this.#account.judge(bytes, claim, "fixed")
    if (verdict === "full") return rejection(this.#nodeId)
    if (verdict === "loading") return STILL_LOADING
    if (claim === "growth") return undefined
    for (const { nodeId, fenced } of image.brokers.values()) {
      if (nodeId === this.#nodeId) continue
      // The groups of a fenced node have moved on, so its last report no longer holds.
      const bytesMax =
        (fenced ? undefined : this.#reports.get(nodeId)?.metadataBytesMax) ?? this.report.metadataBytesMax
      if (this.#footprint.bytesOn(nodeId, this.#images) + footprint.bytesOn(nodeId, this.#images) > bytesMax)
        return rejection(nodeId)
    }
    const isAllowed = this.#admittedInDoubt + bytes <= this.#account.allowanceBytes
    return isAllowed || this.#coversAllShards(image) ? undefined : STILL_LOADING
  }

  /**
   * A shard without a leader counts only while it waits for a replica to return to a live one, because otherwise it may
   * never load.
   */
  #coversAllShards(image: MetadataImage): boolean {
    const isLive = (node: number): boolean => image.brokers.get(node)?.fenced === false
    const shards = [OFFSETS_TOPIC, TRANSACTIONS_TOPIC]
      .flatMap((name) => image.topic(name)?.partitions ?? [])
      .filter(({ leader, replicas }) => leader >= 0 || (replicas.some(isLive) && !replicas.every(isLive)))
    let counted = this.report.countedShards
    for (const [node, { countedShards = 0 }] of this.#reports)
      if (node !== this.#nodeId && isLive(node)) counted += countedShards
    return counted >= shards.length
  }

  /** Counts a proposed addition until `release`. */
  hold(image: MetadataImage, addition: Addition): void {
    const bytes = addition.footprint.bytesOn(this.#nodeId, this.#images)
    this.#admittedInDoubt = this.#coversAllShards(image) ? 0 : this.#admittedInDoubt + bytes
    this.#proposed.add(addition)
    this.#footprint.add(addition.footprint)
    this.#account.noteAdmitted(bytes)
  }

  release(addition: Addition): void {
    if (this.#proposed.delete(addition)) this.#footprint.add(addition.footprint, -1)
  }
}
