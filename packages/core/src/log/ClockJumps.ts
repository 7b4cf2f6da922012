/**
 * Decides which time is in doubt, and so does not count toward the age of data (`model/Expiry`). A clock that is set a
 * year ahead would otherwise expire everything at once.
 *
 * A node doubts a jump of a day or more, or a downtime of that length, until its operator accepts the time, or until
 * another node's clock agrees and none is a day or more behind. A node whose clock is a day or more ahead of all others
 * goes by their time.
 *
 * Nodes that start with the same time confirm each other, because that is how the end of a downtime looks. A jump on a
 * running node is no such evidence, because one wrong time server can move all clocks at once. Until that jump is
 * settled, the node's clock can contradict another, but cannot confirm it. Only a clock without any doubt settles it,
 * because a node that was down during the jump takes it for a downtime.
 */
import type { DoubtedMs } from "../model/Expiry.ts"

/** Smaller steps count as time that has passed. They are usual: a restart, a correction, a wrong time zone. */
export const JUMP_MS_MIN = 86_400_000

const JUMPS_MAX = 64
const MINUTE_MS = 60_000

export interface Jump {
  /** The time that the clock showed after the jump. */
  readonly toMs: number
  readonly byMs: number
  /** Absent for a gap between two runs. */
  readonly wasRunning?: true
}

/** What a node knows of its earlier runs. */
export interface ClockHistory {
  readonly lastRunMs: number
  /** Undefined if their record is damaged. */
  readonly jumps: ReadonlyArray<Jump> | undefined
}

/** What a node tells its peers. Only a time that is vouched for confirms another clock. */
export interface ToldTime {
  readonly wallMs: number
  readonly isVouched: boolean
  /** Whether the time may follow a downtime in doubt. It then confirms no jump on a running node. */
  readonly mayFollowGap?: boolean
}

/** What is in doubt at one moment. */
export interface Doubt {
  /** How far the clock may be ahead. It returns to 0 when the clock is set back. */
  readonly jumpedMs: number
  readonly isAheadOfPeers: boolean
  /** The nodes whose clocks are a day or more behind. */
  readonly nodesBehind: ReadonlyArray<number>
  /** Whether earlier jumps are unknown. Older data then ages only from this run's start. */
  readonly lacksHistory: boolean
  readonly doubtedMs: DoubtedMs
}

export const isInDoubt = ({ jumpedMs, lacksHistory }: Doubt): boolean => jumpedMs > 0 || lacksHistory

const sumOf = (jumps: ReadonlyArray<Jump>): number => jumps.reduce((sum, { byMs }) => sum + byMs, 0)

/** A clock that is set back undoes its newest jumps first. */
const setBack = (jumps: ReadonlyArray<Jump>, backMs: number): ReadonlyArray<Jump> => {
  const last = jumps.at(-1)
  if (last === undefined || backMs < JUMP_MS_MIN) return jumps
  const earlier = jumps.slice(0, -1)
  const byMs = last.byMs - backMs
  return byMs < JUMP_MS_MIN ? setBack(earlier, -byMs) : [...earlier, { ...last, toMs: last.toMs - backMs, byMs }]
}

/** Joins the two oldest jumps if there are too many. */
const bounded = (jumps: ReadonlyArray<Jump>): ReadonlyArray<Jump> => {
  if (jumps.length <= JUMPS_MAX) return jumps
  const [first, second, ...rest] = jumps as [Jump, Jump, ...Array<Jump>]
  return [{ ...first, ...second, toMs: second.toMs + first.byMs / 2, byMs: first.byMs + second.byMs }, ...rest]
}

/** The boundary is halfway through a jump, because clients have their own clocks. */
const jumpedSince = (jumps: ReadonlyArray<Jump>, sinceMs: number): number =>
  jumps.reduce((sum, { toMs, byMs }) => (sinceMs < toMs - byMs / 2 ? sum + byMs : sum), 0)

export class ClockJumps {
  #wallMs: number
  #monotonicMs: number
  #jumps: ReadonlyArray<Jump>
  /** The start of this run, if the earlier jumps are unknown. */
  #unknownUntilMs: number | undefined
  /** By node id, the last time that a peer has told. The offset is that time minus the monotonic clock. */
  readonly #peers = new Map<number, { readonly offsetMs: number; readonly told: ToldTime }>()

  constructor({ lastRunMs, jumps }: ClockHistory, wallMs: number, monotonicMs: number) {
    this.#jumps = jumps ?? []
    this.#unknownUntilMs = jumps === undefined ? wallMs : undefined
    this.#wallMs = wallMs
    this.#monotonicMs = monotonicMs
    this.#step({ toMs: wallMs, byMs: wallMs - lastRunMs })
  }

  /** The jumps in doubt, oldest first, or undefined if some are unknown. A change replaces the array. */
  get all(): ReadonlyArray<Jump> | undefined {
    return this.#unknownUntilMs === undefined ? this.#jumps : undefined
  }

  get told(): ToldTime {
    const isVouched = this.all?.every(({ wasRunning }) => wasRunning === undefined) ?? false
    return {
      wallMs: Math.floor(this.#wallMs),
      isVouched,
      mayFollowGap: this.#jumps.some(({ wasRunning }) => !wasRunning)
    }
  }

  /** As of the last `observe`. Later events do not change the result. */
  get doubt(): Doubt {
    const jumps = this.#jumps
    const unknownUntilMs = this.#unknownUntilMs
    const leads = this.#leads()
    const nodesBehind = leads.filter(({ leadMs }) => leadMs >= JUMP_MS_MIN).map(({ node }) => node)
    const isAheadOfPeers = leads.length > 0 && nodesBehind.length === leads.length
    const aheadMs = isAheadOfPeers ? Math.min(...leads.map(({ leadMs }) => leadMs)) : 0
    return {
      jumpedMs: Math.max(sumOf(jumps), aheadMs),
      isAheadOfPeers,
      nodesBehind,
      lacksHistory: unknownUntilMs !== undefined,
      doubtedMs: (sinceMs) => {
        const agesFromMs = Math.max(sinceMs, unknownUntilMs ?? sinceMs)
        return Math.max(agesFromMs - sinceMs + jumpedSince(jumps, agesFromMs), aheadMs)
      }
    }
  }

  /**
   * Returns the time to store: the wall clock, or the time that all peers have reached if that is a day or more later.
   * Other nodes would expire fresh data with an old stamp. If the peers are wrong, the data only stays longer.
   */
  stampAt(wallMs: number, monotonicMs: number): number {
    let offsetMs = Number.POSITIVE_INFINITY
    for (const peer of this.#peers.values()) offsetMs = Math.min(offsetMs, peer.offsetMs)
    const peersMs = monotonicMs + offsetMs
    return this.#peers.size > 0 && peersMs - wallMs >= JUMP_MS_MIN ? peersMs : wallMs
  }

  observe(wallMs: number, monotonicMs: number): void {
    const byMs = wallMs - this.#wallMs - (monotonicMs - this.#monotonicMs)
    this.#wallMs = wallMs
    this.#monotonicMs = monotonicMs
    if (Math.abs(byMs) >= JUMP_MS_MIN) this.#step({ toMs: wallMs, byMs, wasRunning: true })
  }

  /** Takes a peer's time, which keeps counting while the peer is down. Undefined forgets the peer. */
  hear(node: number, told: ToldTime | undefined): void {
    if (told === undefined) this.#peers.delete(node)
    else this.#peers.set(node, { offsetMs: told.wallMs - this.#monotonicMs, told })
  }

  /** Ends all doubt if the peers confirm the clock. This is final, so call it only when they have had time to connect. */
  settle(): void {
    const leads = this.#leads()
    const confirms = ({ isVouched, mayFollowGap }: ToldTime): boolean =>
      isVouched && !(mayFollowGap && this.#jumps.some(({ wasRunning }) => wasRunning))
    const isAgreed = leads.some(({ leadMs, told }) => confirms(told) && Math.abs(leadMs) < JUMP_MS_MIN)
    if (isAgreed && leads.every(({ leadMs }) => leadMs < JUMP_MS_MIN)) this.accept()
  }

  /** Counts all jumps as time that has passed. A clock that is ahead of all peers stays in doubt. */
  accept(): void {
    if (this.all?.length !== 0) this.#jumps = []
    this.#unknownUntilMs = undefined
  }

  #step(jump: Jump): void {
    if (jump.byMs >= JUMP_MS_MIN) this.#jumps = bounded([...this.#jumps, jump])
    else this.#jumps = setBack(this.#jumps, -jump.byMs)
    // The run cannot have started later than now. Otherwise, a corrected clock would stop all expiry.
    if (this.#unknownUntilMs !== undefined) this.#unknownUntilMs = Math.min(this.#unknownUntilMs, jump.toMs)
  }

  /** Returns how far this clock is ahead of each peer's. Whole minutes keep the values steady. */
  #leads(): ReadonlyArray<{ readonly node: number; readonly leadMs: number; readonly told: ToldTime }> {
    return Array.from(this.#peers, ([node, { offsetMs, told }]) => ({
      node,
      told,
      leadMs: Math.round((this.#wallMs - this.#monotonicMs - offsetMs) / MINUTE_MS) * MINUTE_MS
    }))
  }
}
