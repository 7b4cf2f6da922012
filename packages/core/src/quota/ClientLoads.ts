/**
 * Counts a node's requests, bytes and throttled time by client and topic, in a fixed number of entries.
 *
 * If the table is full, a sweep keeps the half that has recently been busiest, by each measure in turn. A new client
 * therefore always gets in. An entry counts only what happened since it was added, so it never overstates. The counts
 * of a dropped entry stay in the totals.
 *
 * While a connection keeps its client ID, counting a request is a few comparisons and additions, and allocates nothing.
 */
import { assert } from "../base/Assert.ts"
import { shortened } from "../base/Printable.ts"
import { anonymous, type Principal, principalText, samePrincipal, USER } from "../security/Principal.ts"

export const CLIENT_LOADS_MAX = 512
const NAME_LENGTH_MAX = 128
const HALF_LIFE_MS = 5_000

export interface Counts {
  requests: number
  bytesIn: number
  bytesOut: number
}

export interface ClientCounts extends Readonly<Counts> {
  /** Differs for an entry that was dropped and added again. */
  readonly id: number
  readonly clientId: string
  /** Null without a login. */
  readonly user: string | null
  /** Null for requests that read and write no topic. */
  readonly topic: string | null
  readonly throttledMs: number
}

/** Returns up to `count` items: the largest by each measure in turn. A measure of 0 earns no place. */
export function busiest<A>(
  items: ReadonlyArray<A>,
  count: number,
  measures: ReadonlyArray<(item: A) => number>
): Set<A> {
  const rankings = measures.map((of) => items.filter((item) => of(item) > 0).sort((a, b) => of(b) - of(a)))
  const chosen = new Set<A>()
  for (let place = 0; place < count; place++) {
    for (const ranking of rankings) if (place < ranking.length && chosen.size < count) chosen.add(ranking[place]!)
  }
  return chosen
}

interface Client {
  readonly key: string
  readonly clientId: string
  readonly user: string | null
  readonly topics: Map<string | null, Entry>
}

class Entry implements Counts {
  readonly id: number
  readonly client: Client
  readonly topic: string | null
  requests = 0
  bytesIn = 0
  bytesOut = 0
  /** Includes the part of the last pause that is still to come. */
  throttledMs = 0
  throttledUntilMs = 0
  /** Each measure at the last sweep, and its recent part then. */
  readonly swept = [0, 0, 0]
  readonly recent = [0, 0, 0]

  constructor(id: number, client: Client, topic: string | null) {
    this.id = id
    this.client = client
    this.topic = topic
  }
}

const MEASURES: ReadonlyArray<(entry: Entry) => number> = [
  ({ bytesIn, bytesOut }) => bytesIn + bytesOut,
  ({ requests }) => requests,
  ({ throttledMs }) => throttledMs
]

/** Remembers a connection's last entry. It is valid until the next sweep. */
export interface LoadCursor {
  readonly sweep: number
  readonly clientId: string | null
  readonly principal: Principal
  entry: Entry
}

/** A request, as far as the table needs it. */
export interface LoadSource {
  readonly clientId: string | null
  readonly connection: { readonly principal: Principal; load?: LoadCursor | undefined }
}

function userOf(principal: Principal): string | null {
  if (samePrincipal(principal, anonymous)) return null
  return shortened(principal.type === USER ? principal.name : principalText(principal), NAME_LENGTH_MAX)
}

export class ClientLoads {
  readonly #clients = new Map<string, Client>()
  readonly #dropped: Counts = { requests: 0, bytesIn: 0, bytesOut: 0 }
  readonly #nowMs: () => number
  #entries: Array<Entry> = []
  #nextId = 0
  #sweeps = 0
  #sweptMs: number

  /** `nowMs` is a monotonic clock. Only a sweep, a pause and `read` call it. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
    this.#sweptMs = nowMs()
  }

  /** Counts a request. If the client must pause, overlapping pauses of its connections count once. */
  requested(source: LoadSource, topic: string | null, pauseMs: number): void {
    const entry = this.#entryOf(source, topic)
    entry.requests++
    if (pauseMs <= 0) return
    const fromMs = this.#nowMs()
    entry.throttledMs += Math.max(0, fromMs + pauseMs - Math.max(fromMs, entry.throttledUntilMs))
    entry.throttledUntilMs = Math.max(entry.throttledUntilMs, fromMs + pauseMs)
  }

  received(source: LoadSource, topic: string, bytes: number): void {
    this.#entryOf(source, topic).bytesIn += bytes
  }

  sent(source: LoadSource, topic: string, bytes: number): void {
    this.#entryOf(source, topic).bytesOut += bytes
  }

  /** Returns the entries, and the totals of all clients since the start. */
  read(): { readonly clockMs: number; readonly totals: Counts; readonly entries: ReadonlyArray<ClientCounts> } {
    const clockMs = this.#nowMs()
    const totals = { ...this.#dropped }
    const entries = this.#entries.map((entry): ClientCounts => {
      const { id, client, topic, requests, bytesIn, bytesOut } = entry
      addTo(totals, entry)
      const throttledMs = entry.throttledMs - Math.max(0, entry.throttledUntilMs - clockMs)
      return { id, clientId: client.clientId, user: client.user, topic, requests, bytesIn, bytesOut, throttledMs }
    })
    return { clockMs, totals, entries }
  }

  #entryOf(source: LoadSource, topic: string | null): Entry {
    const { load, principal } = source.connection
    if (load?.sweep === this.#sweeps && load.clientId === source.clientId && load.principal === principal) {
      const entry = load.entry.topic === topic ? load.entry : load.entry.client.topics.get(topic)
      if (entry !== undefined) {
        load.entry = entry
        return entry
      }
    }
    const entry = this.#find(shortened(source.clientId ?? "", NAME_LENGTH_MAX), userOf(principal), topic)
    source.connection.load = { sweep: this.#sweeps, clientId: source.clientId, principal, entry }
    return entry
  }

  #find(clientId: string, user: string | null, topic: string | null): Entry {
    const key = JSON.stringify([user, clientId])
    const known = this.#clients.get(key)?.topics.get(topic)
    if (known !== undefined) return known
    if (this.#entries.length === CLIENT_LOADS_MAX) this.#sweep()
    const client = this.#clients.getOrInsert(key, { key, clientId, user, topics: new Map() })
    const entry = new Entry(this.#nextId++, client, topic)
    client.topics.set(topic, entry)
    this.#entries.push(entry)
    assert(this.#entries.length <= CLIENT_LOADS_MAX, "the table of client loads must stay bounded")
    return entry
  }

  #sweep(): void {
    const nowMs = this.#nowMs()
    const halfLives = (nowMs - this.#sweptMs) / HALF_LIFE_MS
    for (const entry of this.#entries) {
      for (const [i, of] of MEASURES.entries()) {
        // What was counted since the last sweep is taken as spread evenly over that time.
        entry.recent[i] = entry.recent[i]! * 2 ** -halfLives + (of(entry) - entry.swept[i]!) / Math.max(1, halfLives)
        entry.swept[i] = of(entry)
      }
    }
    const measures = MEASURES.map((_, i) => (entry: Entry) => entry.recent[i]!)
    const kept = busiest(this.#entries, CLIENT_LOADS_MAX / 2, measures)
    for (const entry of this.#entries) {
      if (kept.has(entry)) continue
      addTo(this.#dropped, entry)
      entry.client.topics.delete(entry.topic)
      if (entry.client.topics.size === 0) this.#clients.delete(entry.client.key)
    }
    this.#entries = [...kept]
    this.#sweptMs = nowMs
    this.#sweeps++
  }
}

function addTo(sum: Counts, { requests, bytesIn, bytesOut }: Counts): void {
  sum.requests += requests
  sum.bytesIn += bytesIn
  sum.bytesOut += bytesOut
}
