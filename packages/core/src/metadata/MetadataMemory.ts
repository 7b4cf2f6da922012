/**
 * The metadata's part of a node's `MemoryAccount`. It decides whether a command fits on every node, because each node
 * must apply whatever the log commits.
 *
 * The leader of the log decides. The other nodes report how much metadata they have room for. A node without a report,
 * because it is down or runs an earlier release, is assumed to have as much room as this one.
 */
import { HashMap } from "effect"
import { DEAD_LETTER_TOPIC } from "../config/GroupConfig.ts"
import { type Claim, fullMessage, type Ledger, type MemoryAccount } from "../memory/MemoryAccount.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { roleOf } from "../model/TopicRoles.ts"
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
  readonly ledger: Ledger
  readonly #account: MemoryAccount
  readonly #nodeId: number
  /** Invariant: the footprint of the image, plus that of `#proposed`. */
  #footprint: Footprint
  readonly #proposed = new Set<Addition>()
  /** The most bytes of metadata that each other node has room for. */
  readonly #reports = new Map<number, number>()

  constructor(account: MemoryAccount, nodeId: number, image: MetadataImage) {
    this.#account = account
    this.#nodeId = nodeId
    this.#footprint = footprintOf(image)
    this.ledger = account.open(() => this.#footprint.byKindOn(nodeId))
    account.loaded(this.ledger)
  }

  /** The most bytes of metadata that this node has room for, beside its other state. */
  get bytesMax(): number {
    return this.#account.limitBytes - this.#account.chargedBytes + this.#footprint.bytesOn(this.#nodeId)
  }

  reported(node: number, bytesMax: number): void {
    this.#reports.set(node, bytesMax)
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

  /** Whether this node should finish loading its other state before it proposes the addition. */
  mustWait({ footprint, claim }: Addition): boolean {
    return this.#account.judge(footprint.bytesOn(this.#nodeId), claim, "fixed") === "loading"
  }

  /** Returns why the addition does not fit, or undefined if it does. It changes nothing. */
  problem(image: MetadataImage, { kind, claim, footprint }: Addition): Rejected | undefined {
    const rejection = (node: number, limitBytes?: number): Rejected => ({
      _tag: "Rejected",
      errorCode: ErrorCode.POLICY_VIOLATION,
      message: fullMessage(kind, `node ${node}`, limitBytes)
    })
    if (this.#account.judge(footprint.bytesOn(this.#nodeId), claim, "fixed") === "full")
      return rejection(this.#nodeId, this.#account.limitBytes)
    if (claim === "growth") return undefined
    for (const { nodeId, fenced } of image.brokers.values()) {
      if (nodeId === this.#nodeId) continue
      // The groups of a fenced node have moved on, so its last report no longer holds.
      const bytesMax = (fenced ? undefined : this.#reports.get(nodeId)) ?? this.bytesMax
      if (this.#footprint.bytesOn(nodeId) + footprint.bytesOn(nodeId) > bytesMax) return rejection(nodeId)
    }
    return undefined
  }

  /** Counts a proposed addition until `release`. */
  hold(addition: Addition): void {
    this.#proposed.add(addition)
    this.#footprint.add(addition.footprint)
    this.#account.noteAdmitted(addition.footprint.bytesOn(this.#nodeId))
  }

  release(addition: Addition): void {
    if (this.#proposed.delete(addition)) this.#footprint.add(addition.footprint, -1)
  }
}
