/** Names and counts the calls of one run, and says which of them fails. Every tap asks here. */
import { Effect } from "effect"
import { here } from "../SimProcess.ts"

export type Channel = "kafka" | "peer" | "store" | "disk"

/** An `error` strikes once, so that no later failure hides a swallowed one. The other ways also strike every retry. */
export type Way = "error" | "silence" | "no connection" | `partial: ${string}`

export interface Call {
  /** The caller, the callee, the operation and its subject. It has no id that changes between runs. */
  readonly name: string
  /** The number of earlier calls with this name. */
  readonly repeat: number
  /** The ways in which it can fail. A tap adds those that depend on the response. */
  readonly ways: Array<Way>
}

export interface Fault extends Omit<Call, "ways"> {
  readonly way: Way
}

export const labelOf = ({ name, repeat, way }: Fault): string => `${name} (call ${repeat + 1}), ${way}`

/** Some callers would retry for minutes. */
const FAULT_MS = 8_000

export class Run {
  readonly calls: Array<Call> = []
  /** When the fault first struck. */
  struckMs: number | undefined
  readonly #channels: ReadonlyArray<Channel>
  readonly #fault: Fault | undefined
  readonly #repeats = new Map<string, number>()
  readonly #endings: Array<() => void> = []

  constructor(channels: ReadonlyArray<Channel>, fault?: Fault) {
    this.#channels = channels
    this.#fault = fault
  }

  /** Records a call, and returns the way in which it must fail, if any. */
  meet(channel: Channel, name: string, ways: Array<Way>): Way | undefined {
    if (!this.#channels.includes(channel)) return undefined
    const repeat = this.#repeats.get(name) ?? 0
    const fault = this.#fault
    this.#repeats.set(name, repeat + 1)
    this.calls.push({ name, repeat, ways })
    if (fault?.name !== name || repeat < fault.repeat) return undefined
    this.struckMs ??= Date.now()
    const lasts = fault.way !== "error" && Date.now() < this.struckMs + FAULT_MS
    return repeat === fault.repeat || lasts ? fault.way : undefined
  }

  /** Calls `action` in the running process once the run has ended. */
  atEnd(action: () => void): void {
    const process = here()
    this.#endings.push(() => process.receive(action))
  }

  /** Completes when the run has ended. */
  readonly ended: Effect.Effect<void> = Effect.callback((resume) => this.atEnd(() => resume(Effect.void)))

  /** The run whose decision is being made. */
  static current: Run | undefined

  async during<A>(body: () => A | Promise<A>): Promise<A> {
    Run.current = this
    try {
      return await body()
    } finally {
      Run.current = undefined
      for (const end of this.#endings) end()
    }
  }
}

/** Simulated clients have the host numbers from 101 on. */
export const callerName = ({ machine } = here()): string => (machine > 100 ? "client" : `node ${machine}`)
