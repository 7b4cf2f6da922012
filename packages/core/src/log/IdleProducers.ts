/**
 * Makes room in a node's budget of producers, by forgetting those that have been idle the longest, as expiry would.
 *
 * Invariants:
 * - A producer stays if it has an open transaction, an uncommitted batch, or an append within `idleMsMin`, because it
 *   may still retry. Idle time counts on the node's clock from a batch's arrival, and omits time that is in doubt.
 * - Apart from those, no producer that stays has been idle for longer than one that is forgotten.
 *
 * Each replica decides for itself. No log depends on the decision, because only a leader checks sequences, and it accepts
 * any sequence from an unknown producer.
 */
import type { Work } from "../base/Work.ts"
import type { ProducerBudget, ProducerState } from "./ProducerState.ts"
import { hashOfProducer } from "./ProducerTable.ts"

/** The cutoff comes from a sample of about this size, so that the work needs no memory per producer. */
const SAMPLES = 4_096

export interface ProducerLog {
  readonly producers: ProducerState
  readonly highWatermark: number
}

/** Returns whether it has freed as much as the budget wants, or else the other producers may still retry. */
export function* forgetLongestIdle(
  budget: ProducerBudget,
  logs: ReadonlyArray<ProducerLog>,
  time: { readonly nowMillis: number; readonly idleMsMin: number }
): Work<boolean> {
  const { surplus } = budget
  const stride = Math.ceil(budget.counted / SAMPLES)
  const sample: Array<number> = []
  let seen = 0
  for (const { producers, highWatermark } of logs) {
    // A fixed stride would pick the same few producers in each partition.
    yield* producers.forgetIdle({ ...time, highWatermark }, (lastAppendMillis, isEstimated) => {
      if (!isEstimated && hashOfProducer(seen++) % stride === 0) sample.push(lastAppendMillis)
      return false
    })
  }
  if (surplus <= 0) return true
  const cutoffMillis = sample.sort((a, b) => a - b)[Math.ceil(surplus / stride) - 1] ?? Number.POSITIVE_INFINITY
  for (const { producers, highWatermark } of seen === 0 ? [] : logs)
    yield* producers.forgetIdle({ ...time, highWatermark }, (lastAppendMillis) => lastAppendMillis <= cutoffMillis)
  return seen >= surplus
}
