/** The part of the metadata store's actor that does the I/O for `core/node/Forwarding`. */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { acksOf, type MetadataAcks } from "@chronik-effect/core/metadata/Acknowledgement.ts"
import { checkAdmission } from "@chronik-effect/core/metadata/Admission.ts"
import type { Command, RegisterNode } from "@chronik-effect/core/metadata/Command.ts"
import { withFormerDirectories } from "@chronik-effect/core/metadata/DirectoryChange.ts"
import { releaseProblem } from "@chronik-effect/core/metadata/Formats.ts"
import { firstIdOf } from "@chronik-effect/core/metadata/Incarnation.ts"
import type { CommandResult } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { formationCommand } from "@chronik-effect/core/metadata/WantedReplicas.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Forwarding, type ForwardingHost, type WriteCallback } from "@chronik-effect/core/node/Forwarding.ts"
import { Deferred, Effect, Result, type Tracer } from "effect"
import type { Recipient } from "../actor/Actor.ts"
import type { Alarm } from "../actor/Alarm.ts"
import { afterCallback, monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { SharedLog } from "./MetadataLog.ts"
import { busy, MetadataError, type Origin, outcomeUnknown, type State, timedOut } from "./MetadataState.ts"
import { ReadBarrier } from "./ReadBarrier.ts"
import type { StoreMessage } from "./StoreMessage.ts"

/** This node's identity, clock and messaging, with a way to create alarms. */
export interface StoreHost extends ForwardingHost<Tracer.AnySpan> {
  readonly alarm: (ring: () => void) => Alarm
}

const RETRY_MS = 25

const RESPONSE_MS = 400

const WRITES_MAX = 16_384

const STALE_DECISION: CommandResult = {
  _tag: "Rejected",
  errorCode: ErrorCode.STALE_CONTROLLER_EPOCH,
  message: "The metadata has changed since the request was validated."
}

const codeOf = (error: MetadataError): ErrorCode => {
  switch (error.reason) {
    case "not-leader":
    case "stopped":
      return ErrorCode.NOT_CONTROLLER
    case "too-large":
      return ErrorCode.POLICY_VIOLATION
    case "timeout":
      return ErrorCode.REQUEST_TIMED_OUT
    case "busy":
      return ErrorCode.THROTTLING_QUOTA_EXCEEDED
  }
}

const failureOf = (errorCode: ErrorCode, timeoutMs: number): MetadataError => {
  if (errorCode === ErrorCode.REQUEST_TIMED_OUT) return timedOut(timeoutMs)
  if (errorCode === ErrorCode.UNKNOWN_SERVER_ERROR) return outcomeUnknown()
  if (errorCode === ErrorCode.POLICY_VIOLATION) {
    return new MetadataError({
      reason: "too-large",
      message: "The change is too large for one metadata log entry. Split it."
    })
  }
  return busy()
}

type ClusterMessage = Extract<
  StoreMessage,
  { readonly _tag: "Write" | "Forward" | "Read" | "SendReads" | "ReadsConfirmed" | "LeaderChanged" | "Tick" }
>

export class Forwarder {
  readonly #log: SharedLog
  readonly #state: State
  readonly #policy: MetadataAcks
  readonly #alarm: Alarm
  readonly #forwarding: Forwarding<Origin>
  readonly #barrier: ReadBarrier
  /** When each write and read in progress arrived, oldest first. */
  readonly #arrivals = new Map<ClusterMessage, number>()
  /** Whether a registration with another directory is proposed and not applied yet. */
  #isChangingDirectory = false
  /** The number of registrations that this node has proposed as the leader, and not applied yet. */
  #registrations = 0
  /** The same for commands that raise the format. */
  #raises = 0
  /** The incarnation of each node that was last turned away because of its release. */
  readonly #outdated = new Map<number, number>()
  /** The messages that the actor has not logged yet. */
  readonly problems: Array<string> = []

  constructor(host: StoreHost, log: SharedLog, state: State, actor: Recipient<StoreMessage>) {
    this.#log = log
    this.#state = state
    this.#policy = state.brokerConfig().text("metadata.acks") === "leader" ? "leader" : "quorum"
    this.#alarm = host.alarm(() => actor.tell({ _tag: "Tick" }))
    const whenApplied = (endOffset: number, wake: () => void) => state.whenReached(endOffset, wake)
    this.#forwarding = new Forwarding<Origin>(
      { ...host, send: (to, message, origin) => host.send(to, message, origin?.parent) },
      { firstId: firstIdOf(host.incarnation), retryMs: RETRY_MS, responseMs: RESPONSE_MS, writesMax: WRITES_MAX },
      {
        leads: log.leads,
        leader: log.leader,
        writeHere: (command, ended, origin, from) =>
          this.#writeHere(command, ended, { ...origin, kind: from === undefined ? "internal" : "server" }),
        whenApplied
      }
    )
    const sendSoon = () => afterCallback(() => actor.tell({ _tag: "SendReads" }))
    this.#barrier = new ReadBarrier({ nowMs: host.nowMs, sendSoon, readIndex: log.readIndex, whenApplied })
  }

  receive(message: ClusterMessage): void {
    const { stopped } = this.#state
    switch (message._tag) {
      case "Write": {
        const { command, expiresMs, timeoutMs, parent, change, reply } = message
        if (stopped !== undefined) return void Deferred.doneUnsafe(reply, Effect.fail(stopped))
        this.#arrivals.set(message, monotonicMicros())
        const respond: WriteCallback = (errorCode, result, endOffset) => {
          this.#arrivals.delete(message)
          // A rejected command may have no entry, and then reports the offset of an earlier one.
          if (change !== undefined && endOffset > 0 && result?._tag !== "Rejected")
            change.entry = this.#state.history.at(endOffset - 1)
          if (errorCode !== ErrorCode.NONE)
            return Deferred.doneUnsafe(reply, Effect.fail(this.#state.stopped ?? failureOf(errorCode, timeoutMs)))
          assert(result !== null, "an applied command must have a result")
          return Deferred.doneUnsafe(reply, Effect.succeed(result))
        }
        return this.#forwarding.write(
          command,
          expiresMs,
          respond,
          { parent, change },
          () => !Deferred.isDoneUnsafe(reply)
        )
      }
      case "Forward":
        return this.#forwarding.receive(message.from, message.message, { parent: message.parent })
      case "Read": {
        this.#arrivals.set(message, monotonicMicros())
        const respond = (isCurrent: boolean): void => {
          this.#arrivals.delete(message)
          Deferred.doneUnsafe(message.reply, Effect.succeed(isCurrent))
        }
        return stopped === undefined ? this.#barrier.wait(message.expiresMs, respond) : respond(false)
      }
      case "SendReads":
        return this.#barrier.sendRequest()
      case "ReadsConfirmed":
        return this.#barrier.receive(message.reads)
      case "LeaderChanged":
        this.#barrier.leaderChanged()
        return this.#forwarding.leaderChanged()
      case "Tick":
        this.#barrier.tick()
        return this.#forwarding.tick()
    }
  }

  /**
   * Proposes a command on this node, unless the admission check rejects it. A rejection carries this node's image
   * offset, so that the caller can catch up to that offset before it validates its request again.
   */
  #writeHere(command: Command, ended: WriteCallback, origin: Origin): void {
    const { image } = this.#state
    if ("decidedAt" in command && !this.#isCurrent(command.decidedAt)) return ended(ErrorCode.NONE, STALE_DECISION, 0)
    const isRegistration = command._tag === "RegisterNode"
    const isRaise = command._tag === "RaiseFormat"
    // This is an error and not a rejection, after which the node would mark its directory as unusable.
    if (isRegistration && !this.#admitsRelease(command)) return ended(ErrorCode.UNSUPPORTED_VERSION, null, -1)
    const changesDirectory =
      isRegistration && (image.brokers.get(command.nodeId) ?? command).directoryId !== command.directoryId
    // Rule 37: the review of a directory must see every earlier change of a directory. The node retries.
    if (isRegistration && (!this.#log.leadsAndCommittedBelow(image.offset) || this.#isChangingDirectory))
      return ended(ErrorCode.NOT_CONTROLLER, null, -1)
    // The end of an upgrade must see every earlier registration, which may be that of the previous release.
    if (isRaise && (this.#registrations > 0 || !this.#log.leadsAndCommittedBelow(image.offset)))
      return ended(ErrorCode.NOT_CONTROLLER, null, -1)
    // In turn, the check of a node's release must see every earlier end of an upgrade.
    if (isRegistration && this.#raises > 0) return ended(ErrorCode.NOT_CONTROLLER, null, -1)
    const formation = isRegistration ? formationCommand(image, this.#log.configuration().voters.length) : undefined
    // The registration reports a failure for both, because it cannot commit without the entry before it.
    if (formation !== undefined) this.#state.propose(formation, "quorum", origin, () => {})
    const rejection = checkAdmission(image, command)
    if (rejection === undefined) {
      this.#isChangingDirectory ||= changesDirectory
      if (isRegistration) this.#registrations++
      if (isRaise) this.#raises++
      const proposed = isRegistration ? withFormerDirectories(image, command) : command
      this.#state.propose(proposed, acksOf(command, this.#policy), origin, (outcome, endOffset) => {
        if (isRegistration) this.#registrations--
        if (isRaise) this.#raises--
        if (changesDirectory) this.#isChangingDirectory = false
        if (Result.isSuccess(outcome)) ended(ErrorCode.NONE, outcome.success, endOffset)
        else ended(codeOf(outcome.failure), null, -1)
      })
      return
    }
    // Reject the command only if this leader has applied everything from earlier terms. A new leader may not know about
    // an existing node yet.
    if (this.#log.leadsAndCommittedBelow(image.offset)) ended(ErrorCode.NONE, rejection, image.offset)
    else ended(ErrorCode.NOT_CONTROLLER, null, -1)
  }

  #admitsRelease(command: RegisterNode): boolean {
    const { nodeId, incarnation } = command
    const problem = releaseProblem(this.#state.image, command)
    if (problem === undefined) this.#outdated.delete(nodeId)
    else if (this.#outdated.get(nodeId) !== incarnation) {
      this.#outdated.set(nodeId, incarnation)
      this.problems.push(problem)
    }
    return problem === undefined
  }

  /**
   * Returns whether an image includes every acknowledged change (rule 24). A deposed leader may be wrong, but cannot
   * commit the command. With `metadata.acks=leader`, an acknowledged change may not be committed yet.
   */
  #isCurrent(offset: number): boolean {
    return this.#policy === "quorum" && this.#log.leadsAndCommittedBelow(offset)
  }

  /** Completes the applied writes, and sets the alarm for the next retry or timeout. */
  afterRound(): void {
    if (this.#state.stopped !== undefined) return
    this.#forwarding.applied(this.#state.image)
    this.#alarm.set(Math.min(this.#forwarding.nextDeadline(), this.#barrier.nextDeadline()))
  }

  /** Fails all writes and reads in progress. */
  failAll(): void {
    this.#alarm.stop()
    this.#forwarding.failAll(ErrorCode.UNKNOWN_SERVER_ERROR)
    this.#barrier.failAll()
    this.#arrivals.clear()
  }

  /** When the oldest write or read in progress arrived. */
  get oldestMicros(): number | undefined {
    return this.#arrivals.values().next().value
  }

  waitsFor(): string | undefined {
    const hasWrites = this.#forwarding.pending > 0
    if (!hasWrites && this.#barrier.pending === 0) return undefined
    const leader = this.#log.leader()?.node
    if (leader === undefined) return "the metadata log has no leader"
    if (!hasWrites) return `node ${leader} has not confirmed that this node's metadata is current`
    return this.#forwarding.isCatchingUp
      ? `this node has not received metadata offset ${this.#state.image.offset} from node ${leader}`
      : `node ${leader}, the controller, has not responded to a metadata change`
  }
}
