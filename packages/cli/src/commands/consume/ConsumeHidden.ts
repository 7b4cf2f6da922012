/** Waits for the open transactions that hide records from `consume`, and tells the user about those that stay open. */
import { awaitStableOffsets } from "@chronik-effect/client/admin/StableOffsets.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type OpenTransactionReason, openTransactionAt } from "@chronik-effect/client/consume/OpenTransactions.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import * as Effect from "effect/Effect"
import { warnBesideResult } from "../../render/findings.ts"

const POLL_MS = 100
const WAIT_MS_MAX = 5_000

export const READ_UNCOMMITTED_ADVICE = "use --isolation-level read_uncommitted"

type Findings = ReadonlyArray<Finding<OpenTransactionReason>>
type Positions = ReadonlyMap<number, number>

/** The offsets that were hidden when the command started. Later transactions do not count, so a busy topic has an end. */
export class HiddenRecords {
  readonly #client: KafkaClient
  readonly #ends: Map<number, number>
  #findings: Findings
  #deadlineMs: number | undefined

  /** Raises the reader's `ends` as the transactions end. */
  constructor(client: KafkaClient, ends: Map<number, number>, findings: Findings) {
    this.#client = client
    this.#ends = ends
    this.#findings = findings
  }

  /** Returns the findings about offsets that a reader at `positions` has yet to read. */
  ahead(positions: Positions): Findings {
    return this.#findings.filter(
      ({ reason }) => (positions.get(reason.partition) ?? Infinity) < reason.offset + reason.hiddenOffsets
    )
  }

  /** Waits only briefly, so that a group's member can send heartbeats. Returns false if the reader should stop. */
  poll(positions: Positions): Effect.Effect<boolean, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const awaited = this.ahead(positions)
      if (awaited.length === 0) return false
      this.#deadlineMs ??= performance.now() + Math.min(WAIT_MS_MAX, this.#client.timeoutMs)
      if (performance.now() >= this.#deadlineMs) return false
      const places = awaited.map(({ reason }) => ({ ...reason, end: reason.offset + reason.hiddenOffsets }))
      const stable = yield* awaitStableOffsets(this.#client, places, POLL_MS)
      const passed = new Set(this.#findings).difference(new Set(awaited))
      const left = places.flatMap((place, at) => {
        // A new leader's offset may lag.
        const offset = Math.max(place.offset, stable[at]!)
        this.#ends.set(place.partition, Math.min(offset, place.end))
        return openTransactionAt(place, offset, place.end)
      })
      this.#findings = [...passed, ...left]
      return true
    })
  }
}

/** `howToSee` completes the sentence "To see them, ...". */
export function warnOfHidden(findings: ReadonlyArray<Finding>, isJson: boolean, howToSee: string): void {
  warnBesideResult(findings, isJson, `To see them, ${howToSee}. To find the transaction, run "transaction list".`)
}
