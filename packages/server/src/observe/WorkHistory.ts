/**
 * For whom a node has worked during the last hour, so that a trace can name the client that a request waited behind.
 *
 * Work is counted in slices of 100 ms. Of each busy slice, the history keeps the two largest shares and the sum of the
 * rest. A share belongs to a client or, for batches that the node stores as a follower, to a topic. Counting a request
 * allocates nothing, and a busy minute takes 60 kB.
 *
 * The *cost* of work is the time that it takes on a slow host. It makes requests and bytes comparable, and limits the
 * time that they can account for.
 */
import { shortened } from "@chronik-effect/core/base/Printable.ts"
import type { PauseSource } from "./Pauses.ts"
import { MINUTE_MICROS, MINUTES } from "./Rows.ts"

const SLICE_MICROS = 100_000
const REQUEST_MICROS = 250
const BYTES_PER_MICRO = 16
/** A slice that costs less is not kept. */
const BUSY_MICROS = 10_000
/** A stall that exceeds this, and two thirds of the cost of the largest request, means that the process was frozen. */
const FROZEN_MICROS = 250_000
/** The number of shares that a slice counts at once. A further one replaces the smallest. */
const COUNTED = 8
const KEPT = 2

/** The columns of a kept share. Its times are relative to its minute. */
const At = { begun: 0, from: 1, until: 2, done: 3, requests: 4, stored: 5, read: 6, rest: 7 } as const
const COLUMNS = 8

/** The work for one client, or for one topic as a follower, that overlapped an interval. */
export interface Work {
  /** Undefined for batches that were stored as a follower. A client without an id has "". */
  readonly clientId?: string | undefined
  /** The topic of the greater part of the work, if there is one. */
  readonly topic: string | null
  readonly requests: number
  readonly storedBytes: number
  readonly readBytes: number
  /** How much of the interval the work accounts for. */
  readonly coveredMicros: number
}

export interface NodeWork {
  readonly shares: ReadonlyArray<Work>
  /** The cost of all work, including that of the small shares. */
  readonly costMicros: number
}

export const costOf = (requests: number, bytes: number): number => requests * REQUEST_MICROS + bytes / BYTES_PER_MICRO

/** A share of the current slice. */
class Share {
  /** A client id, or a topic if `requests` is 0. */
  name = ""
  /** The topic of the largest request. */
  topic: string | null = null
  requests = 0
  stored = 0
  read = 0
  cost = 0
  largest = 0
  begun = 0
  done = 0
}

interface Minute {
  readonly number: number
  readonly rows: Float32Array
  readonly names: Array<string>
  readonly topics: Array<string | null>
}

/** A share of one slice. It accounts for the time from `from` to `until`. */
interface Piece extends Readonly<Record<keyof typeof At, number>> {
  readonly name: string
  readonly topic: string | null
}

const sumOf = (pieces: ReadonlyArray<Piece>, of: (piece: Piece) => number): number =>
  pieces.reduce((sum, piece) => sum + of(piece), 0)
const costOfPiece = ({ requests, stored, read }: Piece): number => costOf(requests, stored + read)

function workOf(pieces: ReadonlyArray<Piece>, fromMicros: number, toMicros: number): Work {
  let [coveredMicros, coveredUntil] = [0, fromMicros]
  for (const piece of pieces.toSorted((a, b) => a.from - b.from)) {
    const until = Math.min(piece.until, toMicros)
    coveredMicros += Math.max(0, until - Math.max(piece.from, coveredUntil))
    coveredUntil = Math.max(coveredUntil, until)
  }
  const half = sumOf(pieces, costOfPiece) / 2
  const main = [...Map.groupBy(pieces, ({ topic }) => topic)].find(([, some]) => sumOf(some, costOfPiece) > half)
  return {
    clientId: pieces[0]!.requests === 0 ? undefined : pieces[0]!.name,
    topic: main?.[0] ?? null,
    requests: sumOf(pieces, ({ requests }) => requests),
    storedBytes: sumOf(pieces, ({ stored }) => stored),
    readBytes: sumOf(pieces, ({ read }) => read),
    coveredMicros
  }
}

export class WorkHistory {
  readonly #process: PauseSource
  readonly #minutes: Array<Minute | undefined> = []
  readonly #shares = Array.from({ length: COUNTED }, () => new Share())
  #used = 0
  #cost = 0
  #sliceEnd = 0

  constructor(process: PauseSource) {
    this.#process = process
  }

  /** Counts a client's request that has ended. */
  served(clientId: string, topic: string | null, stored: number, read: number, begun: number, done: number): void {
    this.#add(clientId, topic, 1, stored, read, begun, done)
  }

  /** Counts a batch that this node has stored as a follower. */
  copied(topic: string, bytes: number, begun: number, done: number): void {
    this.#add(topic, topic, 0, bytes, 0, begun, done)
  }

  #add(
    name: string,
    topic: string | null,
    requests: number,
    stored: number,
    read: number,
    begun: number,
    done: number
  ): void {
    if (done >= this.#sliceEnd) this.#nextSlice(done)
    const share = this.#shareOf(name, requests === 0)
    const cost = costOf(requests, stored + read)
    this.#cost += cost
    share.cost += cost
    share.requests += requests
    share.stored += stored
    share.read += read
    if (begun < share.begun) share.begun = begun
    if (done > share.done) share.done = done
    if (cost <= share.largest) return
    share.largest = cost
    share.topic = topic
  }

  #shareOf(name: string, isCopy: boolean): Share {
    const shares = this.#shares
    let smallest = shares[0]!
    for (let i = 0; i < this.#used; i++) {
      const share = shares[i]!
      if (share.name === name && (share.requests === 0) === isCopy) return share
      if (share.cost < smallest.cost) smallest = share
    }
    const share = this.#used < COUNTED ? shares[this.#used++]! : smallest
    share.name = name
    share.requests = share.stored = share.read = share.cost = share.largest = share.done = 0
    share.begun = Number.POSITIVE_INFINITY
    return share
  }

  #currentPieces(): ReadonlyArray<Piece> {
    if (this.#cost < BUSY_MICROS) return []
    const largest = this.#shares
      .slice(0, this.#used)
      .sort((a, b) => b.cost - a.cost)
      .slice(0, KEPT)
    const rest = this.#cost - largest.reduce((sum, { cost }) => sum + cost, 0)
    return largest.map((share, i) => {
      const { topic, requests, stored, read, begun, done } = share
      // A write does its work first, and may then wait for its replicas.
      const until = Math.min(done, begun + share.cost)
      // Work that ends at once, as after a stall, accounts for no more than its slice and its largest request.
      const earliest = until - Math.min(share.cost, SLICE_MICROS + share.largest)
      const frozenMicros = Math.max(FROZEN_MICROS, (share.largest * 2) / 3)
      const freeze = this.#process
        .between(earliest, done)
        .findLast(({ kind, fromMicros, toMicros }) => kind === "event-loop" && toMicros - fromMicros > frozenMicros)
      const from = Math.min(until, freeze?.toMicros ?? earliest)
      return {
        name: shortened(share.name),
        topic,
        requests,
        stored,
        read,
        begun,
        from,
        until,
        done,
        rest: i === 0 ? rest : 0
      }
    })
  }

  #nextSlice(nowMicros: number): void {
    for (const piece of this.#currentPieces()) this.#keep(piece)
    this.#used = this.#cost = 0
    this.#sliceEnd = (Math.floor(nowMicros / SLICE_MICROS) + 1) * SLICE_MICROS
  }

  #keep({ name, topic, begun, from, until, done, requests, stored, read, rest }: Piece): void {
    const number = Math.floor((this.#sliceEnd - 1) / MINUTE_MICROS)
    let minute = this.#minutes[number % (MINUTES + 1)]
    if (minute?.number !== number) {
      const rows = new Float32Array((MINUTE_MICROS / SLICE_MICROS) * KEPT * COLUMNS)
      minute = { number, rows, names: [], topics: [] }
      this.#minutes[number % (MINUTES + 1)] = minute
    }
    const start = number * MINUTE_MICROS
    const row = [begun - start, from - start, until - start, done - start, requests, stored, read, rest]
    minute.rows.set(row, minute.names.length * COLUMNS)
    // Each connection has its own copy of a client id, and one copy is enough.
    minute.names.push(minute.names.slice(-2 * KEPT).find((known) => known === name) ?? name)
    minute.topics.push(topic)
  }

  /** Returns the work that had begun before the interval ended, and that ended after the interval began. */
  between(fromMicros: number, toMicros: number): NodeWork {
    const pieces = this.#currentPieces().filter(({ begun, done }) => begun < toMicros && done > fromMicros)
    for (const minute of this.#minutes) {
      if (minute === undefined) continue
      const { rows, names, topics } = minute
      const start = minute.number * MINUTE_MICROS
      if (start + MINUTE_MICROS <= fromMicros || start > toMicros + MINUTE_MICROS) continue
      for (let i = 0, at = 0; i < names.length; i++, at += COLUMNS) {
        const begun = start + rows[at + At.begun]!
        const done = start + rows[at + At.done]!
        if (begun >= toMicros || done <= fromMicros) continue
        pieces.push({
          name: names[i]!,
          topic: topics[i] ?? null,
          begun,
          from: start + rows[at + At.from]!,
          until: start + rows[at + At.until]!,
          done,
          requests: rows[at + At.requests]!,
          stored: rows[at + At.stored]!,
          read: rows[at + At.read]!,
          rest: rows[at + At.rest]!
        })
      }
    }
    const byOwner = Map.groupBy(pieces, ({ name, requests }) => `${requests === 0} ${name}`)
    return {
      shares: [...byOwner.values()]
        .sort((a, b) => sumOf(b, costOfPiece) - sumOf(a, costOfPiece))
        .slice(0, COUNTED)
        .map((own) => workOf(own, fromMicros, toMicros)),
      costMicros: sumOf(pieces, (piece) => costOfPiece(piece) + piece.rest)
    }
  }
}
