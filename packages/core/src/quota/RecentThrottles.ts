/**
 * Remembers which clients a node has recently kept from fetching. A Fetch request names no group, so a client is known
 * by its id and its host.
 *
 * **Bounds** It keeps `CLIENTS_MAX` clients, and says so if it has had no room for another.
 */
import { shortened } from "../base/Printable.ts"

/** A client counts as throttled for this long after its last pause. */
export const THROTTLED_MS = 30_000
const CLIENTS_MAX = 1_000
const ID_LENGTH_MAX = 128

export interface Client {
  readonly clientId: string
  /** For example `/127.0.0.1`. */
  readonly clientHost: string
}

export interface ThrottledClients {
  readonly throttled: ReadonlyArray<Client & { readonly quota: string }>
  readonly listsAllThrottled: boolean
}

export const clientKey = ({ clientId, clientHost }: Client): string =>
  `${clientHost} ${shortened(clientId, ID_LENGTH_MAX)}`

export class RecentThrottles {
  readonly #clients = new Map<string, Client & { quota: string; untilMs: number }>()
  #incompleteUntilMs = Number.NEGATIVE_INFINITY
  #sweptMs = Number.NEGATIVE_INFINITY

  note(client: Client, quota: string, pauseMs: number, nowMs: number): void {
    const [key, untilMs] = [clientKey(client), nowMs + pauseMs + THROTTLED_MS]
    if (this.#clients.size >= CLIENTS_MAX && nowMs - this.#sweptMs >= 1_000) this.#sweep(nowMs)
    if (this.#clients.size < CLIENTS_MAX || this.#clients.has(key))
      this.#clients.set(key, { ...client, clientId: shortened(client.clientId, ID_LENGTH_MAX), quota, untilMs })
    else this.#incompleteUntilMs = Math.max(this.#incompleteUntilMs, untilMs)
  }

  list(nowMs: number): ThrottledClients {
    this.#sweep(nowMs)
    const throttled = Array.from(this.#clients.values(), ({ untilMs: _, ...client }) => client)
    return { throttled, listsAllThrottled: nowMs >= this.#incompleteUntilMs }
  }

  #sweep(nowMs: number): void {
    this.#sweptMs = nowMs
    for (const [key, { untilMs }] of this.#clients) if (untilMs <= nowMs) this.#clients.delete(key)
  }
}
