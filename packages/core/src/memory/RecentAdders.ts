/**
 * Remembers who has recently added most to each kind of stored state. Nothing of this is stored.
 *
 * "Recently" is measured in bytes and not in time, so the answer outlasts an application that is being rejected.
 *
 * **Bounds** `NAMES_MAX` names per kind.
 */
import { printable, shortened } from "../base/Printable.ts"
import { anonymous, type Principal, samePrincipal } from "../security/Principal.ts"
import type { StateKind } from "./StateKinds.ts"

export interface Caller {
  readonly principal: Principal
  readonly host: string
  readonly clientId?: string | null | undefined
}

const NAMES_MAX = 512
const NAME_LENGTH_MAX = 100
/** All counts of a kind are halved whenever it has grown by this share of the limit. */
const HALF_LIFE_SHARE = 0.25

/** The bytes by name, and in total. */
interface Tally {
  readonly clients: Map<string, number>
  readonly origins: Map<string, number>
  bytes: number
}

const quoted = (name: string): string => JSON.stringify(printable(shortened(name, NAME_LENGTH_MAX)))

/** Names the user, or else the address. */
const originOf = ({ principal, host }: Caller): string =>
  samePrincipal(principal, anonymous) ? `address ${host}` : `user ${quoted(principal.name)}`

export const callerText = (caller: Caller): string =>
  caller.clientId ? `client ${quoted(caller.clientId)} of ${originOf(caller)}` : originOf(caller)

const largestFirst = (counts: ReadonlyMap<string, number>): Array<[string, number]> =>
  [...counts].sort(([, a], [, b]) => b - a)

const count = (counts: Map<string, number>, name: string, bytes: number): void => {
  counts.set(name, (counts.get(name) ?? 0) + bytes)
  if (counts.size <= NAMES_MAX) return
  for (const [small] of largestFirst(counts).slice(NAMES_MAX / 2)) counts.delete(small)
}

export class RecentAdders {
  readonly #tallies = new Map<StateKind, Tally>()
  readonly #halfLifeBytes: number

  constructor(limitBytes: number) {
    this.#halfLifeBytes = limitBytes * HALF_LIFE_SHARE
  }

  add(kind: StateKind, caller: Caller | undefined, bytes: number): void {
    if (caller === undefined) return
    const tally = this.#tallies.getOrInsertComputed(kind, () => ({ clients: new Map(), origins: new Map(), bytes: 0 }))
    count(tally.clients, callerText(caller), bytes)
    count(tally.origins, originOf(caller), bytes)
    tally.bytes += bytes
    if (tally.bytes < 2 * this.#halfLifeBytes) return
    for (const counts of [tally.clients, tally.origins]) for (const [name, sum] of counts) counts.set(name, sum / 2)
    tally.bytes /= 2
  }

  /**
   * Names the client that has added most. If no client has added half as much as some user or address, it names that
   * one instead, because Java's default client id differs for each group.
   */
  largest(kind: StateKind): string | undefined {
    const tally = this.#tallies.get(kind)
    if (tally === undefined) return undefined
    const [client] = largestFirst(tally.clients)
    const [origin] = largestFirst(tally.origins)
    return client![1] * 2 >= origin![1] ? client![0] : origin![0]
  }
}
