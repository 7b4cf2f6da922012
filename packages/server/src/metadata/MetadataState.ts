/**
 * The state of the metadata store: the metadata image (this node's view of the cluster metadata), the proposals and
 * entries in progress, and the waiters. A waiter is a caller's registration for the result of its proposal, identified
 * by a ticket number.
 *
 * All methods are synchronous. The store's actor (`StoreActor`) owns the instance.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import type { MetadataAcks } from "@chronik-effect/core/metadata/Acknowledgement.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { decodeCommand, encodeCommand } from "@chronik-effect/core/metadata/CommandCodec.ts"
import { commandProblem, conversionBefore, type Formats } from "@chronik-effect/core/metadata/Formats.ts"
import { deltaBetween } from "@chronik-effect/core/metadata/ImageDifference.ts"
import { EMPTY_DELTA, type MetadataDelta } from "@chronik-effect/core/metadata/MetadataDelta.ts"
import type { CommandResult, MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { additionOf, type MetadataMemory } from "@chronik-effect/core/metadata/MetadataMemory.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { decodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { configIn } from "@chronik-effect/core/metadata/WantedReplicas.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Snapshot } from "@chronik-effect/core/raft/Entry.ts"
import type { MembershipChange } from "@chronik-effect/core/raft/Raft.ts"
import type { ProposalOutcome } from "@chronik-effect/core/raft/Ready.ts"
import { Data, Deferred, Effect, Result, type Tracer } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { beginChange, type MetadataChange, type MetadataHistory } from "../observe/MetadataHistory.ts"
import type { Spans, StartOptions } from "../observe/Spans.ts"
import type { RejectionReason } from "./LogOutlet.ts"
import type { MetadataLog } from "./MetadataLog.ts"
import type { CommittedEntry } from "./RaftShell.ts"

/**
 * The error for a proposal that was not committed in time, or that the log cannot accept. The proposal may still be
 * committed later.
 */
export class MetadataError extends Data.TaggedError("MetadataError")<{
  readonly reason: "timeout" | "busy" | "too-large" | "stopped" | "not-leader"
  readonly message: string
}> {}

/**
 * A listener for applied entries. `whole` is true if a snapshot from the leader replaced the image. `delta` is then the
 * difference between the two images.
 */
export type MetadataListener = (delta: MetadataDelta, image: MetadataImage, whole?: boolean) => void

export const PROPOSE_TIMEOUT_MS = 2_000

const WAITERS_MAX = 16_384

export type Outcome = Result.Result<CommandResult, MetadataError>

/**
 * Receives the outcome of a proposal, once. `endOffset` is the index of the applied entry plus one. It is 0 for a
 * response before the commit, and -1 for an error.
 */
export type OnOutcome = (outcome: Outcome, endOffset: number) => void

interface Waiter {
  readonly ticket: number
  readonly payload: Uint8Array
  readonly span: Tracer.Span | undefined
  readonly sinceMicros: number
  readonly end: OnOutcome
}

/** Where the span and the times of a proposal belong. */
export interface Origin extends Pick<StartOptions, "parent" | "kind"> {
  readonly change?: MetadataChange | undefined
}

interface StateParts {
  readonly config: BrokerConfig
  readonly log: MetadataLog["Service"]
  readonly spans: Spans
  readonly formats: Formats
  readonly history: MetadataHistory
  readonly memory: MetadataMemory
}

export const timedOut = (timeoutMs: number): MetadataError =>
  new MetadataError({
    reason: "timeout",
    message:
      `The metadata log did not commit the change within ${timeoutMs} ms. It may still be committed, so check ` +
      "before you retry."
  })

/** The state that the store's actor owns. Other fibers read the image, and register as listeners or for an offset. */
export class State {
  image: MetadataImage
  readonly history: MetadataHistory
  readonly memory: MetadataMemory
  readonly #config: BrokerConfig
  readonly #log: MetadataLog["Service"]
  readonly #spans: Spans
  readonly #formats: Formats
  #effective:
    | {
        readonly from: MetadataImage["brokerConfigs"]
        readonly brokers: MetadataImage["brokers"]
        readonly config: BrokerConfig
      }
    | undefined
  #listeners: ReadonlyArray<MetadataListener> = []
  #nextTicket = 0
  readonly #waiters = new Map<number, Waiter>()
  /** Entries that are committed but not yet applied, oldest first. */
  readonly #unapplied: Array<CommittedEntry | Snapshot> = []
  #offsetWaiters: Array<{ readonly endOffset: number; readonly wake: () => void }> = []
  #stopped: string | undefined

  constructor(image: MetadataImage, { config, log, spans, formats, history, memory }: StateParts) {
    this.memory = memory
    this.image = image
    this.history = history
    this.#config = config
    this.#log = log
    this.#spans = spans
    this.#formats = formats
  }

  get pending(): number {
    return this.#waiters.size + this.#unapplied.length + this.#offsetWaiters.length
  }

  /** The number of this node's proposals that the log has not committed yet. */
  get proposals(): number {
    return this.#waiters.size
  }

  /** When the oldest of those proposals was made. */
  get oldestMicros(): number | undefined {
    return this.#waiters.values().next().value?.sinceMicros
  }

  /** The number of entries that are committed but not applied yet. */
  get unapplied(): number {
    return this.#unapplied.length
  }

  /** The error for all proposals, once the store has stopped. */
  get stopped(): MetadataError | undefined {
    return this.#stopped === undefined ? undefined : stoppedError(this.#stopped)
  }

  /** Appends a command to this node's log. Returns the proposal's ticket, unless it was rejected immediately. */
  propose(command: Command, acks: MetadataAcks, origin: Origin, end: OnOutcome): number | undefined {
    const problem = commandProblem(this.#formats, this.image, command)
    if (problem !== undefined)
      return this.#reject({ _tag: "Rejected", errorCode: ErrorCode.UNSUPPORTED_VERSION, message: problem }, end)
    const addition = additionOf(this.image, command)
    const noRoom = addition && this.memory.problem(this.image, addition)
    if (noRoom !== undefined) return this.#reject(noRoom, end)
    const conversion = conversionBefore(this.image, command)
    // The command reports a failure for both, because it cannot commit without the entry before it.
    if (conversion !== undefined) this.propose(conversion, "quorum", { parent: origin.parent }, () => {})
    const payload = encodeCommand(command)
    if (addition !== undefined) this.memory.hold(this.image, addition)
    const change = origin.change ?? beginChange()
    const waiter = this.#register(command._tag, payload, origin, (outcome, endOffset) => {
      if (addition !== undefined) this.memory.release(addition)
      end(outcome, endOffset)
    })
    if (waiter !== undefined) this.#log.propose(waiter.payload, waiter.ticket, acks, change)
    return waiter?.ticket
  }

  #reject(rejection: CommandResult, end: OnOutcome): undefined {
    // A new leader may not have applied the end of an upgrade, or a deletion, yet.
    if (this.#log.shared?.leadsAndCommittedBelow(this.image.offset) === false) end(Result.fail(notLeader()), -1)
    else end(Result.succeed(rejection), this.image.offset)
  }

  changeMembership(change: MembershipChange, end: OnOutcome): void {
    const { shared } = this.#log
    assert(shared !== undefined, "only a shared log can change its membership")
    const waiter = this.#register(change._tag, new Uint8Array(0), {}, end)
    if (waiter !== undefined) shared.changeMembership(waiter.ticket, change)
  }

  #register(name: string, payload: Uint8Array, origin: Origin, end: OnOutcome): Waiter | undefined {
    const rejected = this.stopped ?? (this.#waiters.size < WAITERS_MAX ? undefined : busy())
    if (rejected !== undefined) return void end(Result.fail(rejected), -1)
    const span = this.#spans.start("metadata commit", { ...origin, attributes: { "chronik.command": name } })
    const waiter = { ticket: this.#nextTicket++, payload, span, sinceMicros: monotonicMicros(), end }
    this.#waiters.set(waiter.ticket, waiter)
    return waiter
  }

  /** Ends a proposal without waiting for its outcome. The command may be in the log already. */
  abandon(ticket: number, error: MetadataError): void {
    if (!this.#waiters.has(ticket)) return
    this.#log.withdraw(ticket)
    this.#fail(ticket, error)
  }

  abandonAll(error: MetadataError): void {
    for (const ticket of [...this.#waiters.keys()]) this.abandon(ticket, error)
  }

  /** Keeps committed entries or a snapshot from the leader until `applyCommitted` has applied them. */
  keep(committed: ReadonlyArray<CommittedEntry | Snapshot>): void {
    for (const one of committed) this.#unapplied.push(one)
  }

  /** Fails a proposal that the log did not accept. */
  rejected(ticket: number, reason: RejectionReason): void {
    const waiter = this.#waiters.get(ticket)
    if (waiter === undefined) return
    this.#fail(ticket, reason === "too-large" ? tooLarge(waiter) : reason === "not-leader" ? notLeader() : busy())
  }

  /**
   * Responds to a proposal before it is committed (rule 27). The command is applied to a temporary image, so nothing
   * needs to be undone if the entry is lost. If the command is rejected there, the response waits for the commit,
   * because earlier entries may still change the result.
   */
  respondEarly(ticket: number): void {
    const waiter = this.#waiters.get(ticket)
    if (waiter === undefined) return
    const { result } = replay(this.image, decodeCommand(waiter.payload), this.image.offset)
    if (result._tag === "Applied") this.#end(waiter, Result.succeed(result), 0)
  }

  /**
   * Applies all committed entries. Errors from listeners are returned instead of thrown, because a listener must not
   * stop the log.
   */
  applyCommitted(): ReadonlyArray<string> {
    const problems: Array<string> = []
    const woken: Array<readonly [Waiter, CommandResult, endOffset: number]> = []
    let applied = 0
    try {
      for (const entry of this.#unapplied) {
        if ("configuration" in entry) this.#restore(entry, problems)
        else if (entry.index >= this.image.offset) {
          const fromMicros = monotonicMicros()
          const { image, delta, result, command } = applyEntry(this.image, entry)
          if (command !== undefined) this.memory.applied(command, this.image, image)
          this.image = image
          this.#notify(delta, problems, false)
          this.history.applied(entry.index, fromMicros)
          const waiter = entry.ticket === undefined ? undefined : this.#waiters.get(entry.ticket)
          // An entry that changes the log's membership has no result, so report it as applied.
          if (waiter !== undefined) woken.push([waiter, result ?? { _tag: "Applied" }, entry.index + 1])
        }
        applied++
      }
    } finally {
      // Runs even if an entry cannot be applied, so that the next run does not apply the earlier entries again.
      this.#unapplied.splice(0, applied)
      this.#wake(woken)
    }
    return problems
  }

  #restore(snapshot: Snapshot, problems: Array<string>): void {
    if (snapshot.index < this.image.offset) return
    const before = this.image
    this.image = decodeSnapshot(snapshot.payload)
    assert(this.image.offset === snapshot.index + 1, "a snapshot's image must match its index")
    this.memory.restored(this.image)
    this.#notify(deltaBetween(before, this.image), problems, true)
  }

  #notify(delta: MetadataDelta, problems: Array<string>, whole: boolean): void {
    for (const listener of this.#listeners) {
      try {
        listener(delta, this.image, whole)
      } catch (error) {
        problems.push(`A listener of the metadata log failed at offset ${this.image.offset}: ${describe(error)}`)
      }
    }
  }

  /** Wakes the waiters. This must come last, because waking a waiter runs its fiber immediately. */
  #wake(woken: ReadonlyArray<readonly [Waiter, CommandResult, number]>): void {
    const offset = this.image.offset
    const due = this.#offsetWaiters.filter((waiter) => waiter.endOffset <= offset)
    if (due.length > 0) this.#offsetWaiters = this.#offsetWaiters.filter((waiter) => waiter.endOffset > offset)
    for (const waiter of due) waiter.wake()
    for (const [waiter, result, endOffset] of woken) this.#end(waiter, Result.succeed(result), endOffset)
  }

  #end(waiter: Waiter, outcome: Outcome, endOffset: number): void {
    if (!this.#waiters.delete(waiter.ticket)) return
    if (endOffset > 0) waiter.span?.attribute("chronik.offset", endOffset - 1)
    this.#spans.end(waiter.span, Result.isFailure(outcome) ? outcome.failure.reason : undefined)
    waiter.end(outcome, endOffset)
  }

  #fail(ticket: number, error: MetadataError): void {
    const waiter = this.#waiters.get(ticket)
    if (waiter !== undefined) this.#end(waiter, Result.fail(error), -1)
  }

  /** Fails the proposals that were lost, or whose outcome this node cannot know. */
  failLostProposals(fates: ReadonlyArray<ProposalOutcome>): void {
    for (const { ticket, fate } of fates) this.#fail(ticket, fate === "Lost" ? notLeader() : outcomeUnknown())
  }

  /** Calls `wake` when every entry below `endOffset` is applied. */
  whenReached(endOffset: number, wake: () => void): void {
    if (this.image.offset >= endOffset) return wake()
    this.#offsetWaiters.push({ endOffset, wake })
  }

  awaitOffset(endOffset: number): Effect.Effect<void> {
    if (this.image.offset >= endOffset) return Effect.void
    const applied = Deferred.makeUnsafe<void>()
    const waiter = { endOffset, wake: () => void Deferred.doneUnsafe(applied, Effect.void) }
    this.#offsetWaiters.push(waiter)
    return Effect.onInterrupt(Deferred.await(applied), () =>
      Effect.sync(() => {
        this.#offsetWaiters = this.#offsetWaiters.filter((other) => other !== waiter)
      })
    )
  }

  subscribe(listener: MetadataListener): () => void {
    this.#listeners = [...this.#listeners, listener]
    return () => {
      this.#listeners = this.#listeners.filter((other) => other !== listener)
    }
  }

  brokerConfig(): BrokerConfig {
    const { brokerConfigs: from, brokers } = this.image
    if (this.#effective?.from !== from || this.#effective.brokers !== brokers) {
      this.#effective = { from, brokers, config: configIn(this.image, this.#config) }
    }
    return this.#effective.config
  }

  stop(reason: string): void {
    if (this.#stopped !== undefined) return
    this.#stopped = reason
    this.abandonAll(stoppedError(reason))
  }
}

interface AppliedEntry {
  readonly image: MetadataImage
  readonly delta: MetadataDelta
  readonly command?: Command
  readonly result: CommandResult | undefined
}

/** Applies one entry. An internal Raft entry has no command and no result, and only advances the image's offset. */
export const applyEntry = (image: MetadataImage, { index, payload }: CommittedEntry): AppliedEntry => {
  const command = payload && decodeCommand(payload)
  if (command !== undefined) return { ...replay(image, command, index), command }
  assert(index >= image.offset, `metadata entry ${index} was already applied: the image is at offset ${image.offset}`)
  return { image: image.with({ offset: index + 1 }), delta: EMPTY_DELTA, result: undefined }
}

export const describe = (error: unknown): string =>
  error instanceof Error ? (error.stack ?? error.message) : String(error)

export const busy = (): MetadataError =>
  new MetadataError({ reason: "busy", message: "Too many metadata changes are waiting. Try again later." })

export const outcomeUnknown = (): MetadataError =>
  new MetadataError({
    reason: "timeout",
    message: "This node has lost track of the metadata change. It may still be committed, so check before you retry."
  })

export const stoppedError = (reason: string): MetadataError =>
  new MetadataError({ reason: "stopped", message: `The metadata log no longer accepts changes: ${reason}.` })

const notLeader = (): MetadataError =>
  new MetadataError({
    reason: "not-leader",
    message: "This node is no longer the leader of the metadata log. Try again."
  })

const tooLarge = (waiter: Waiter): MetadataError =>
  new MetadataError({
    reason: "too-large",
    message: `The change is ${waiter.payload.length} bytes, which is too large for one metadata log entry. Split it.`
  })
