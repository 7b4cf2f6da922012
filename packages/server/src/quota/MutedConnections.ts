/**
 * The connections that are muted because their clients are throttled. Each has one deadline, at which it is unmuted.
 *
 * A longer pause replaces a shorter one. The code that closes a connection must call `forget`.
 */
import type { Deadline, Deadlines } from "../actor/Deadlines.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { Connection } from "../network/RequestHandler.ts"

interface Muted {
  readonly untilMs: number
  readonly deadline: Deadline
  /** Shared with the connection, which reports it in traces. */
  readonly throttle: { quota: string; untilMicros: number }
}

export class MutedConnections {
  readonly #deadlines: Deadlines["Service"]
  readonly #nowMs: () => number
  readonly #byConnection = new Map<number, Muted>()

  constructor(deadlines: Deadlines["Service"], nowMs: () => number) {
    this.#deadlines = deadlines
    this.#nowMs = nowMs
  }

  get size(): number {
    return this.#byConnection.size
  }

  readonly mute = (connection: Connection, pauseMs: number, quota: string): void => {
    if (pauseMs <= 0 || !connection.isOpen) return
    const untilMs = this.#nowMs() + pauseMs
    const known = this.#byConnection.get(connection.id)
    if (known !== undefined && known.untilMs >= untilMs) return
    const throttle = Object.assign(known?.throttle ?? {}, { quota, untilMicros: monotonicMicros() + pauseMs * 1_000 })
    if (known === undefined) connection.mute(throttle)
    else this.#deadlines.remove(known.deadline)
    const deadline = this.#deadlines.add(pauseMs, () => {
      this.#byConnection.delete(connection.id)
      connection.unmute()
    })
    this.#byConnection.set(connection.id, { untilMs, deadline, throttle })
  }

  readonly forget = (connection: Connection): void => {
    const known = this.#byConnection.get(connection.id)
    if (known === undefined) return
    this.#byConnection.delete(connection.id)
    this.#deadlines.remove(known.deadline)
  }
}
