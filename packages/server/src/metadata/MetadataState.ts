/**
 * What the owner of the metadata image holds: the image, who waits for what, and what is on its way through the log.
 *
 * Plain calls, no waiting. `MetadataStore` has the fiber that owns one of these; nobody else changes it.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import type { MetadataAcks } from "@chronik-effect/core/metadata/Acknowledgement.ts"
import { decodeCommand } from "@chronik-effect/core/metadata/CommandCodec.ts"
import { deltaBetween } from "@chronik-effect/core/metadata/ImageDifference.ts"
import { EMPTY_DELTA, type MetadataDelta } from "@chronik-effect/core/metadata/MetadataDelta.ts"
import type { CommandResult, MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { decodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import type { Snapshot } from "@chronik-effect/core/raft/Entry.ts"
import type { ProposalFate } from "@chronik-effect/core/raft/Ready.ts"
import { Data, Deferred, Effect, Exit } from "effect"
import type { MetadataLog } from "./MetadataLog.ts"
import type { CommittedEntry } from "./RaftShell.ts"

/** The proposal did not become part of the log in time, or cannot any more. It may still do so later. */
export class MetadataError extends Data.TaggedError("MetadataError")<{
  readonly reason: "timeout" | "busy" | "too-large" | "stopped" | "not-leader"
  readonly message: string
}> {}

/** `whole`: the image was replaced by a leader's snapshot, and `delta` is what is different. */
export type MetadataListener = (delta: MetadataDelta, image: MetadataImage, whole?: boolean) => void

export const PROPOSE_TIMEOUT_MS = 2_000

const WAITERS_MAX = 16_384
export interface Waiter {
  readonly ticket: number
  readonly payload: Uint8Array
  readonly acks: MetadataAcks
  /** Once. `endOffset`: behind the entry that applied it; 0 with an answer before the commit, -1 with an error. */
  readonly end: (exit: Exit.Exit<CommandResult, MetadataError>, endOffset: number) => void
}

export type Event =
  | { readonly _tag: "Propose"; readonly waiter: Waiter }
  | { readonly _tag: "Committed"; readonly entries: ReadonlyArray<CommittedEntry> }
  | { readonly _tag: "Restored"; readonly snapshot: Snapshot }
  | { readonly _tag: "Room" }

export const timedOut = (timeoutMs: number): MetadataError =>
  new MetadataError({
    reason: "timeout",
    message: `The metadata log did not commit the change within ${timeoutMs} ms. It may still do so: look before trying again.`
  })

/** Everything the owner fiber owns. Plain calls, no waiting; the image is the only part that others read. */
export class State {
  image: MetadataImage
  readonly #config: BrokerConfig
  #effective: { readonly from: MetadataImage["brokerConfigs"]; readonly config: BrokerConfig } | undefined
  #listeners: ReadonlyArray<MetadataListener> = []
  #nextTicket = 0
  readonly #waiters = new Map<number, Waiter>()
  /** Registered, not yet in the log. */
  #unproposed: Array<Waiter> = []
  /** Committed, not yet applied; emptied from the front as the image moves. */
  #unapplied: Array<CommittedEntry | Snapshot> = []
  #offsetWaiters: Array<{ readonly endOffset: number; readonly wake: () => void }> = []
  /** Called after each pass, when all that it woke has been told. */
  applied: (() => void) | undefined
  #awaitsRoom = false
  #stopped: string | undefined

  constructor(image: MetadataImage, config: BrokerConfig) {
    this.image = image
    this.#config = config
  }

  get pending(): number {
    return this.#waiters.size + this.#unproposed.length + this.#unapplied.length + this.#offsetWaiters.length
  }

  refusal(): MetadataError | undefined {
    if (this.#stopped !== undefined) return stoppedError(this.#stopped)
    if (this.#waiters.size < WAITERS_MAX) return undefined
    return new MetadataError({
      reason: "busy",
      message: `More than ${WAITERS_MAX} metadata changes are waiting to be committed: try again later.`
    })
  }

  register(payload: Uint8Array, end: Waiter["end"], acks: MetadataAcks = "quorum"): Waiter {
    const waiter = { ticket: this.#nextTicket++, payload, acks, end }
    this.#waiters.set(waiter.ticket, waiter)
    return waiter
  }

  leave(waiter: Waiter): void {
    this.#waiters.delete(waiter.ticket)
  }

  take(event: Event): void {
    if (event._tag === "Propose") this.#unproposed.push(event.waiter)
    else if (event._tag === "Committed") this.#unapplied.push(...event.entries)
    else if (event._tag === "Restored") this.#unapplied.push(event.snapshot)
    else this.#awaitsRoom = false
  }

  /** Appends what waits to be proposed. True when the log had no room and somebody must wait for it. */
  proposeWaiting(log: MetadataLog["Service"]): boolean {
    let done = 0
    let wait = false
    const refused: Array<readonly [Waiter, MetadataError]> = []
    for (const waiter of this.#unproposed) {
      // Nobody waits for it any more: it was never in the log, so it need not get there.
      if (this.#waiters.has(waiter.ticket)) {
        const outcome = log.propose(waiter.payload, waiter.ticket)
        if (outcome === "no-room") {
          wait = !this.#awaitsRoom
          this.#awaitsRoom = true
          break
        }
        if (outcome === "too-large") refused.push([waiter, tooLarge(waiter)])
        else if (outcome === "not-leader") refused.push([waiter, notLeader()])
        else if (waiter.acks === "leader") log.shared?.answerEarly(() => this.#answerEarly(waiter))
      }
      done++
    }
    this.#unproposed.splice(0, done)
    for (const [waiter, error] of refused) this.#end(waiter, Exit.fail(error), -1)
    return wait
  }

  /**
   * Rule 27: the command is tried on an image that is thrown away, so one that is lost needs no undo. A rejection waits for the
   * commit: entries before it may change the verdict.
   */
  #answerEarly(waiter: Waiter): void {
    if (!this.#waiters.has(waiter.ticket)) return
    const { result } = replay(this.image, decodeCommand(waiter.payload), this.image.offset)
    if (result._tag === "Applied") this.#end(waiter, Exit.succeed(result), 0)
  }

  /** Applies all committed entries; gives the problems of listeners, which must not stop the log. */
  applyCommitted(): ReadonlyArray<string> {
    const problems: Array<string> = []
    const woken: Array<readonly [Waiter, CommandResult, endOffset: number]> = []
    let applied = 0
    try {
      for (const entry of this.#unapplied) {
        if ("configuration" in entry) this.#restore(entry, problems)
        else if (entry.index >= this.image.offset) {
          const { image, delta, result } = applyEntry(this.image, entry)
          this.image = image
          this.#notify(delta, problems, false)
          const waiter = entry.ticket === undefined ? undefined : this.#waiters.get(entry.ticket)
          // A change of the log's own members has no result.
          if (waiter !== undefined) woken.push([waiter, result ?? { _tag: "Applied" }, entry.index + 1])
        }
        applied++
      }
    } finally {
      // Also when an entry cannot be applied: those before it have been, and are not applied again by the next run.
      this.#unapplied.splice(0, applied)
      this.#wake(woken)
    }
    return problems
  }

  #restore(snapshot: Snapshot, problems: Array<string>): void {
    if (snapshot.index < this.image.offset) return
    const before = this.image
    this.image = decodeSnapshot(snapshot.payload)
    assert(this.image.offset === snapshot.index + 1, "a snapshot holds the image at its index")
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

  /** Waking runs the waiter's fiber at once, so it comes after everything else. */
  #wake(woken: ReadonlyArray<readonly [Waiter, CommandResult, number]>): void {
    const offset = this.image.offset
    const reached = this.#offsetWaiters.filter((waiter) => waiter.endOffset <= offset)
    if (reached.length > 0) this.#offsetWaiters = this.#offsetWaiters.filter((waiter) => waiter.endOffset > offset)
    for (const waiter of reached) waiter.wake()
    for (const [waiter, result, endOffset] of woken) this.#end(waiter, Exit.succeed(result), endOffset)
    if (this.applied !== undefined) this.applied()
  }

  #end(waiter: Waiter, exit: Exit.Exit<CommandResult, MetadataError>, endOffset: number): void {
    this.#waiters.delete(waiter.ticket)
    waiter.end(exit, endOffset)
  }

  /** Proposals that will not be applied, or of which this node cannot know it. */
  lost(fates: ReadonlyArray<ProposalFate>): void {
    for (const { ticket, fate } of fates) {
      const waiter = this.#waiters.get(ticket)
      if (waiter !== undefined) this.#end(waiter, Exit.fail(fate === "Lost" ? notLeader() : timedOut(0)), -1)
    }
  }

  /** Calls `wake` when every entry below `endOffset` is applied. */
  whenReached(endOffset: number, wake: () => void): void {
    if (this.image.offset >= endOffset) return wake()
    this.#offsetWaiters.push({ endOffset, wake })
  }

  reached(endOffset: number): Effect.Effect<void> {
    if (this.image.offset >= endOffset) return Effect.void
    const reached = Deferred.makeUnsafe<void>()
    const waiter = { endOffset, wake: () => void Deferred.doneUnsafe(reached, Exit.void) }
    this.#offsetWaiters.push(waiter)
    return Effect.onInterrupt(Deferred.await(reached), () =>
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
    const from = this.image.brokerConfigs
    if (this.#effective?.from !== from) {
      const own = from.get(this.#config.text("node.id") ?? "") ?? new Map()
      this.#effective = { from, config: this.#config.withDynamic(from.get("") ?? new Map(), own) }
    }
    return this.#effective.config
  }

  stop(reason: string): void {
    if (this.#stopped !== undefined) return
    this.#stopped = reason
    for (const waiter of [...this.#waiters.values()]) this.#end(waiter, Exit.fail(stoppedError(reason)), -1)
    this.#unproposed = []
  }
}

/** An entry of the log's own has no command and no result: only the end of what is applied moves. */
export const applyEntry = (
  image: MetadataImage,
  { index, payload }: CommittedEntry
): { readonly image: MetadataImage; readonly delta: MetadataDelta; readonly result: CommandResult | undefined } => {
  if (payload !== undefined) return replay(image, decodeCommand(payload), index)
  assert(index >= image.offset, `metadata entry ${index} was applied before: the image is at ${image.offset}`)
  return { image: image.with({ offset: index + 1 }), delta: EMPTY_DELTA, result: undefined }
}

export const describe = (error: unknown): string =>
  error instanceof Error ? (error.stack ?? error.message) : String(error)

const stoppedError = (reason: string): MetadataError =>
  new MetadataError({ reason: "stopped", message: `The metadata log takes no more changes: ${reason}.` })

const notLeader = (): MetadataError =>
  new MetadataError({ reason: "not-leader", message: "This node does not lead the metadata log any more: ask again." })

const tooLarge = (waiter: Waiter): MetadataError =>
  new MetadataError({
    reason: "too-large",
    message: `The change takes ${waiter.payload.length} bytes, more than one entry of the metadata log may have: split it.`
  })
