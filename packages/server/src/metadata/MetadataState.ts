/**
 * The state of the metadata store: the metadata image (this node's view of the cluster metadata), the proposals and
 * entries in progress, and the waiters. A waiter is a caller's registration for the result of its proposal, identified
 * by a ticket number.
 *
 * All methods are synchronous. A fiber in `MetadataStore` owns the instance, and no other module changes it.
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
import type { ProposalOutcome } from "@chronik-effect/core/raft/Ready.ts"
import { Data, Deferred, Effect, Exit } from "effect"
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
export interface Waiter {
  readonly ticket: number
  readonly payload: Uint8Array
  readonly acks: MetadataAcks
  /**
   * Completes the waiter, once. `endOffset` is the index of the applied entry plus one. It is 0 for a response before
   * the commit, and -1 for an error.
   */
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
    message:
      `The metadata log did not commit the change within ${timeoutMs} ms. It may still be committed, so check ` +
      "before you retry."
  })

/** The state that the store's fiber owns. Other fibers read only the image. */
export class State {
  image: MetadataImage
  readonly #config: BrokerConfig
  #effective: { readonly from: MetadataImage["brokerConfigs"]; readonly config: BrokerConfig } | undefined
  #listeners: ReadonlyArray<MetadataListener> = []
  #nextTicket = 0
  readonly #waiters = new Map<number, Waiter>()
  /** Proposals that are registered but not yet in the log. */
  #unproposed: Array<Waiter> = []
  /** Entries that are committed but not yet applied, oldest first. */
  #unapplied: Array<CommittedEntry | Snapshot> = []
  #offsetWaiters: Array<{ readonly endOffset: number; readonly wake: () => void }> = []
  /** Called after each batch of entries is applied and its waiters are woken. */
  applied: (() => void) | undefined
  #awaitsCapacity = false
  #stopped: string | undefined

  constructor(image: MetadataImage, config: BrokerConfig) {
    this.image = image
    this.#config = config
  }

  get pending(): number {
    return this.#waiters.size + this.#unproposed.length + this.#unapplied.length + this.#offsetWaiters.length
  }

  rejection(): MetadataError | undefined {
    if (this.#stopped !== undefined) return stoppedError(this.#stopped)
    if (this.#waiters.size < WAITERS_MAX) return undefined
    return new MetadataError({
      reason: "busy",
      message: `More than ${WAITERS_MAX} metadata changes are waiting to be committed. Try again later.`
    })
  }

  register(payload: Uint8Array, end: Waiter["end"], acks: MetadataAcks = "quorum"): Waiter {
    const waiter = { ticket: this.#nextTicket++, payload, acks, end }
    this.#waiters.set(waiter.ticket, waiter)
    return waiter
  }

  unregister(waiter: Waiter): void {
    this.#waiters.delete(waiter.ticket)
  }

  enqueue(event: Event): void {
    if (event._tag === "Propose") this.#unproposed.push(event.waiter)
    else if (event._tag === "Committed") this.#unapplied.push(...event.entries)
    else if (event._tag === "Restored") this.#unapplied.push(event.snapshot)
    else this.#awaitsCapacity = false
  }

  /**
   * Appends the pending proposals to the log. Returns true if the log is full and the caller must start waiting for
   * space.
   */
  proposeWaiting(log: MetadataLog["Service"]): boolean {
    let done = 0
    let wait = false
    const rejected: Array<readonly [Waiter, MetadataError]> = []
    for (const waiter of this.#unproposed) {
      // Skip a proposal whose caller has given up. It was never in the log, so it can be dropped.
      if (this.#waiters.has(waiter.ticket)) {
        const outcome = log.propose(waiter.payload, waiter.ticket)
        if (outcome === "no-room") {
          wait = !this.#awaitsCapacity
          this.#awaitsCapacity = true
          break
        }
        if (outcome === "too-large") rejected.push([waiter, tooLarge(waiter)])
        else if (outcome === "not-leader") rejected.push([waiter, notLeader()])
        else if (waiter.acks === "leader") log.shared?.respondEarly(() => this.#respondEarly(waiter))
      }
      done++
    }
    this.#unproposed.splice(0, done)
    for (const [waiter, error] of rejected) this.#end(waiter, Exit.fail(error), -1)
    return wait
  }

  /**
   * Responds to a proposal before it is committed (rule 27). The command is applied to a temporary image, so nothing
   * needs to be undone if the entry is lost. If the command is rejected there, the response waits for the commit,
   * because earlier entries may still change the result.
   */
  #respondEarly(waiter: Waiter): void {
    if (!this.#waiters.has(waiter.ticket)) return
    const { result } = replay(this.image, decodeCommand(waiter.payload), this.image.offset)
    if (result._tag === "Applied") this.#end(waiter, Exit.succeed(result), 0)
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
          const { image, delta, result } = applyEntry(this.image, entry)
          this.image = image
          this.#notify(delta, problems, false)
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
    for (const [waiter, result, endOffset] of woken) this.#end(waiter, Exit.succeed(result), endOffset)
    if (this.applied !== undefined) this.applied()
  }

  #end(waiter: Waiter, exit: Exit.Exit<CommandResult, MetadataError>, endOffset: number): void {
    this.#waiters.delete(waiter.ticket)
    waiter.end(exit, endOffset)
  }

  /** Fails the proposals that were lost, or whose outcome this node cannot know. */
  failLostProposals(fates: ReadonlyArray<ProposalOutcome>): void {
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

  awaitOffset(endOffset: number): Effect.Effect<void> {
    if (this.image.offset >= endOffset) return Effect.void
    const applied = Deferred.makeUnsafe<void>()
    const waiter = { endOffset, wake: () => void Deferred.doneUnsafe(applied, Exit.void) }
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

/** Applies one entry. An internal Raft entry has no command and no result, and only advances the image's offset. */
export const applyEntry = (
  image: MetadataImage,
  { index, payload }: CommittedEntry
): { readonly image: MetadataImage; readonly delta: MetadataDelta; readonly result: CommandResult | undefined } => {
  if (payload !== undefined) return replay(image, decodeCommand(payload), index)
  assert(index >= image.offset, `metadata entry ${index} was already applied: the image is at offset ${image.offset}`)
  return { image: image.with({ offset: index + 1 }), delta: EMPTY_DELTA, result: undefined }
}

export const describe = (error: unknown): string =>
  error instanceof Error ? (error.stack ?? error.message) : String(error)

const stoppedError = (reason: string): MetadataError =>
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
