/** Decides which errors of a loop are reported. An error is forgotten after a round without it. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import { failureOf, type MirrorReason } from "../state/MirrorReason.ts"
import type { OnFailure } from "./Copies.ts"
import type { PartitionCopy } from "./Copy.ts"

const RETRY_TICKS = 10
/** A failover or a cutover ends sooner, and is not worth a report. */
const PATIENCE_TICKS = 20

interface Trouble {
  readonly since: number
  readonly at: number
  readonly error: ClientError
  readonly reason: MirrorReason
}

const failed = (error: ClientError): MirrorReason => ({ _tag: "mirror-request-failed", ...failureOf(error) })

export class Troubles {
  /** What the last round has found. Undefined until the first one has ended. */
  problems: ReadonlyArray<MirrorReason> | undefined
  #earlier = new Map<unknown, Trouble>()
  #current = new Map(this.#earlier)
  readonly #ticks: () => number

  constructor(ticks: () => number) {
    this.#ticks = ticks
  }

  add(key: unknown, error: ClientError, reason: MirrorReason = failed(error)): void {
    const at = this.#ticks()
    this.#current.set(key, { since: this.#earlier.get(key)?.since ?? at, at, error, reason })
  }

  readonly note: OnFailure = (copy, error) => Effect.sync(() => this.add(copy, error))

  /** Whether to try again now. If not, the error stays. */
  readonly isDue = (copy: PartitionCopy): boolean => {
    const trouble = this.#earlier.get(copy)
    if (trouble === undefined || !this.#isLasting(trouble) || this.#ticks() >= trouble.at + RETRY_TICKS) return true
    this.#current.set(copy, trouble)
    return false
  }

  readonly #isLasting = ({ error, since }: Trouble): boolean =>
    !isPassing(error) || this.#ticks() >= since + PATIENCE_TICKS

  /** Runs one round, which returns its own problems. */
  round(step: Effect.Effect<ReadonlyArray<MirrorReason>, ClientError>): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* () {
      const problems = yield* Effect.catch(step, (error) => Effect.succeed([failed(error)]))
      this.problems = [...problems, ...this.#settle()]
    })
  }

  /** Ends a round, and returns one lasting error of each kind. */
  #settle(): ReadonlyArray<MirrorReason> {
    this.#earlier = this.#current
    this.#current = new Map()
    const lasting = [...this.#earlier.values()].filter(this.#isLasting)
    const kinds = Map.groupBy(lasting, ({ error }) => error.code || error.kind)
    return Array.from(
      kinds.values(),
      (troubles) => troubles.reduce((a, b) => (b.error.message < a.error.message ? b : a)).reason
    )
  }
}

/** A cutover causes the first of these codes, and a truncation the second. The next rounds find out about both. */
const isPassing = ({ retriable, code }: ClientError): boolean =>
  retriable || code === ErrorCode.INVALID_TOPIC_EXCEPTION || code === ErrorCode.OFFSET_OUT_OF_RANGE
