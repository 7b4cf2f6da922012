/**
 * A node's account of the stored state that lives in its heap. It makes sure that a node accepts only what it can load
 * and report again.
 *
 * Each holder of state (a coordinator shard, the metadata image, the schema registry) opens a `Ledger`, which measures
 * what it holds. A holder asks before it stores more, and never asks before it loads or deletes anything. So the account
 * can be above its limit, and it drops nothing.
 *
 * - A new **entry**, such as a group or a topic, must fit below the limit.
 * - The **growth** of something that exists, such as a group's first offset in a partition, must fit below the ceiling,
 *   which is higher. An established application therefore keeps working beside one that has filled the account.
 *
 * An entry counts at its size in use from its admission on, and what only serves a display is in the `DisplayCache`.
 *
 * **Failover.** In a cluster, both the limit and the ceiling leave room for as much coordinator state as the node has of
 * its own. The shards of a failed node use up that room first.
 *
 * **Backstop.** The sizes are estimates. While the measured heap is full, nothing fits.
 *
 * **Loading.** The size of a shard is unknown until it has loaded. Meanwhile the account admits only a small allowance.
 */
import { assert, unreachable } from "../base/Assert.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { hasRole } from "../model/TopicRoles.ts"
import { sizeText } from "../text/Units.ts"
import { type Cached, DisplayCache } from "./DisplayCache.ts"
import { type Caller, RecentAdders } from "./RecentAdders.ts"
import { type BytesByKind, KIND_NAMES, STATE_KINDS, type StateKind } from "./StateKinds.ts"

export const LIMIT_CONFIG = "stored.state.max.bytes"

/** The ceiling is at least this multiple of the limit. */
const CEILING_FACTOR = 1.25
/** What may be added while a shard loads, as a share of the limit. Loaded state may always grow by this share too. */
const ALLOWANCE_SHARE = 0.02

export type Claim = "entry" | "growth"

/**
 * Returns the claim of a new group or transactional id. An established queue creates those of its movers and redrives
 * when it first needs them, and names them after their topics.
 */
export const claimOfNewId = (id: string): Claim => (hasRole(id, "wait", "redrive") ? "growth" : "entry")

/** `loading` means that the answer is not known yet. */
export type Verdict = "fits" | "loading" | "full"

/**
 * `fixed` state stays on this node. A coordinator shard of a cluster is the node's `own` if the node is its preferred
 * leader, and is `inherited` otherwise.
 */
export type Tenancy = "fixed" | "own" | "inherited"

export type Problem = readonly [errorCode: ErrorCode, message: string]

/** For a member of an established group. Its client would end at POLICY_VIOLATION, although room may return at any time. */
export const asRetriable = (problem: Problem | undefined): Problem | undefined =>
  problem && [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, problem[1]]

/** The part of a ledger that a state machine needs. */
export interface Room {
  /** Holds the bytes until the holder's own measure includes them, or returns why the request must be rejected. */
  readonly admit: (kind: StateKind, bytes: number, claim: Claim) => Problem | undefined
  /** See `DisplayCache.keep`. */
  readonly keep: (state: Cached, bytes: number, nowMs: number) => boolean
  readonly isHeapFull: boolean
}

/** For a state machine that a test runs without a node. */
export const UNLIMITED_ROOM: Room = { admit: () => undefined, keep: () => true, isHeapFull: false }

export interface AccountOptions {
  readonly limitBytes: number
  /** The heap that stored state can take before the node is in danger. The ceiling is never lower. */
  readonly usableBytes?: number
  /** The size of the `DisplayCache`. Default: 0. */
  readonly cacheBytes?: number
  readonly isHeapFull?: (() => boolean) | undefined
  readonly onRejected?: (kind: StateKind, caller: Caller | undefined) => void
}

const sumOf = (bytes: BytesByKind): number => {
  let sum = 0
  for (const kind in bytes) sum += bytes[kind as StateKind]!
  return sum
}

/** Returns what a client is told. It names no other client, because teams may share the node. */
export const fullMessage = (kind: StateKind, node: string, limitBytes?: number): string =>
  `There is no room for more ${STATE_KINDS[kind].noun}, because the limit "memory" of ${node} is ` +
  `full${limitBytes === undefined ? ", or its heap is" : ` (${sizeText(limitBytes)})`}. "chronik-effect doctor" says what fills it. ` +
  `Delete what is unused, or give the node more memory. The config ${LIMIT_CONFIG} sets the limit.`

export class Ledger implements Room {
  /** Whose request is being decided. */
  caller: Caller | undefined
  /** Admitted bytes that `measure` does not include yet. */
  heldBytes = 0
  /** The holder sets it. */
  measure: () => BytesByKind = () => ({})
  readonly tenancy: () => Tenancy
  readonly account: MemoryAccount

  constructor(account: MemoryAccount, tenancy: () => Tenancy) {
    this.account = account
    this.tenancy = tenancy
  }

  get isHeapFull(): boolean {
    return this.account.isHeapFull
  }

  keep(state: Cached, bytes: number, nowMs: number): boolean {
    return this.account.cache.keep(this, state, bytes, nowMs)
  }

  admit(kind: StateKind, bytes: number, claim: Claim): Problem | undefined {
    if (bytes <= 0) return undefined
    const { account } = this
    const verdict = account.judge(bytes, claim, this.tenancy())
    switch (verdict) {
      case "fits":
        this.heldBytes += bytes
        account.noteAdmitted(bytes)
        account.adders.add(kind, this.caller, bytes)
        return undefined
      case "loading":
        return [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, "The node is still loading its stored state."]
      case "full":
        account.noteRejected(kind, this.caller)
        return [ErrorCode.POLICY_VIOLATION, account.fullMessage(kind, "the node")]
      default:
        return unreachable(verdict)
    }
  }

  /** Called when `measure` includes everything that was admitted and has been stored. */
  settle(): void {
    this.heldBytes = 0
  }
}

type Totals = Record<Tenancy, number>

/** Returns the bytes that count toward the limit, which include the room for a failed node's shards. */
const chargeOf = ({ fixed, own, inherited }: Totals): number => fixed + own + Math.max(own, inherited)

export class MemoryAccount {
  readonly limitBytes: number
  readonly adders: RecentAdders
  readonly cache: DisplayCache
  /** Each coordinator counts the partitions that this node leads, and that are empty or have their state in the account. */
  readonly shardCounters = new Set<() => number>()
  readonly #options: AccountOptions
  /** Each holder, with the bytes that it has loaded. */
  readonly #ledgers = new Map<Ledger, number>()
  /** Invariant: a subset of `#ledgers`. */
  readonly #loading = new Set<Ledger>()
  #admittedWhileLoading = 0

  constructor(options: AccountOptions) {
    assert(options.limitBytes > 0, "the limit on stored state must be positive")
    this.limitBytes = options.limitBytes
    this.adders = new RecentAdders(options.limitBytes)
    this.cache = new DisplayCache(options.cacheBytes ?? 0)
    this.#options = options
  }

  /** Adds a holder that is loading until `loaded` or `close` is called. */
  open(tenancy: () => Tenancy = () => "fixed"): Ledger {
    const ledger = new Ledger(this, tenancy)
    this.#ledgers.set(ledger, 0)
    this.#loading.add(ledger)
    return ledger
  }

  /** Marks an open holder as loading again. */
  loading(ledger: Ledger): void {
    if (this.#ledgers.has(ledger)) this.#loading.add(ledger)
  }

  loaded(ledger: Ledger): void {
    if (!this.#loading.delete(ledger)) return
    this.#ledgers.set(ledger, sumOf(ledger.measure()))
    if (this.#loading.size === 0) this.#admittedWhileLoading = 0
  }

  close(ledger: Ledger): void {
    this.loaded(ledger)
    this.#ledgers.delete(ledger)
    this.cache.forget(ledger)
  }

  get isHeapFull(): boolean {
    return this.#options.isHeapFull?.() === true
  }

  /** Returns why this node has no room. A higher limit does not help a full heap. */
  fullMessage(kind: StateKind, node: string): string {
    if (!this.isHeapFull) return fullMessage(kind, node, this.limitBytes)
    return (
      `There is no room for more ${STATE_KINDS[kind].noun}, because the heap of ${node} is nearly full. ` +
      'Run "chronik-effect doctor". Delete what is unused, or give the node more memory.'
    )
  }

  /** What entries may still take. It is negative above the limit. */
  get freeBytes(): number {
    return Math.min(this.limitBytes - this.chargedBytes, this.isHeapFull ? 0 : Number.POSITIVE_INFINITY)
  }

  /** What may be added while the size of some state is unknown. */
  get allowanceBytes(): number {
    return this.limitBytes * ALLOWANCE_SHARE
  }

  /** The bytes that count toward the limit. */
  get chargedBytes(): number {
    return chargeOf(this.#totals())
  }

  /** Divides the charged bytes among the kinds. The room for a failed node's shards goes to the kinds that need it. */
  chargedByKind(): Record<StateKind, number> {
    const { own, inherited } = this.#totals()
    const ownFactor = own > inherited ? 2 - inherited / own : 1
    const charged = Object.fromEntries(KIND_NAMES.map((kind) => [kind, 0])) as Record<StateKind, number>
    for (const ledger of this.#ledgers.keys()) {
      const bytes = ledger.measure()
      const factor = ledger.tenancy() === "own" ? ownFactor : 1
      for (const kind of KIND_NAMES) charged[kind] += Math.round((bytes[kind] ?? 0) * factor)
    }
    return charged
  }

  /** Decides whether more bytes fit. It changes nothing. */
  judge(bytes: number, claim: Claim, tenancy: Tenancy): Verdict {
    if (this.isHeapFull && bytes > 0) return "full"
    const totals = this.#totals()
    totals[tenancy] += bytes
    const isLoading = this.#loading.size > 0
    if (claim === "entry") {
      if (chargeOf(totals) > this.limitBytes) return "full"
      return isLoading && this.#admittedWhileLoading + bytes > this.allowanceBytes ? "loading" : "fits"
    }
    if (chargeOf(totals) <= this.#ceilingBytes) return "fits"
    // The ceiling rises once the load has ended.
    return isLoading ? "loading" : "full"
  }

  noteAdmitted(bytes: number): void {
    if (this.#loading.size > 0) this.#admittedWhileLoading += bytes
  }

  noteRejected(kind: StateKind, caller: Caller | undefined): void {
    this.#options.onRejected?.(kind, caller)
  }

  /** State that has been loaded fits in the heap, whatever the estimate says, so its applications may go on. */
  get #ceilingBytes(): number {
    const loaded = { fixed: 0, own: 0, inherited: 0 }
    for (const [ledger, bytes] of this.#ledgers) loaded[ledger.tenancy()] += bytes
    const usableBytes = this.#options.usableBytes ?? 0
    return Math.max(this.limitBytes * CEILING_FACTOR, usableBytes, chargeOf(loaded) * (1 + ALLOWANCE_SHARE))
  }

  #totals(): Totals {
    const totals = { fixed: 0, own: 0, inherited: 0 }
    for (const ledger of this.#ledgers.keys()) totals[ledger.tenancy()] += sumOf(ledger.measure()) + ledger.heldBytes
    return totals
  }
}
