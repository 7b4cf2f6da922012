/**
 * A task computes the response to one request from the registry's state, which it never changes. It yields a job
 * whenever it needs a schema parsed, so its shell can run the job elsewhere and serve other clients in between. It
 * throws `RegistryError`.
 */
import type { RuleJob, RuleResult } from "../rules/RuleJob.ts"
import type { RegistryRecord } from "./Records.ts"

export type Task<A> = Generator<RuleJob, A, RuleResult>

export interface Outcome {
  /** The response's body. */
  readonly body: string
  /** The records that must be committed, in one batch, before the response is sent. */
  readonly records: ReadonlyArray<RegistryRecord>
}

export const outcome = (value: unknown, records: ReadonlyArray<RegistryRecord> = []): Outcome => ({
  body: JSON.stringify(value),
  records
})
