/**
 * Tells a client that aborts another producer's transaction what has become of it. A description shows only an id's
 * latest transaction, which the client recognizes by its start time.
 */

interface Description {
  readonly transactionState: string
  readonly transactionStartTimeMs: number
}

/** Whether the client has sent a request that may fence the producer, or has seen that the transaction cannot commit. */
export type Progress = "none" | "sent" | "decided"

export type Verdict =
  | "open"
  | "aborting"
  | "aborted"
  | "committed"
  /** The id has gone on before the client sent anything. */
  | "ended"
  /** The id has gone on, and the client's request may have met the transaction or its successor. */
  | "unknown"

export const progressAfter = (progress: Progress, startedAtMs: number, found: Description): Progress =>
  found.transactionStartTimeMs === startedAtMs && found.transactionState === "PrepareAbort" ? "decided" : progress

export function verdictOn(progress: Progress, startedAtMs: number, found: Description): Verdict {
  if (found.transactionStartTimeMs === startedAtMs) {
    switch (found.transactionState) {
      case "Ongoing":
      case "PrepareEpochFence":
        return "open"
      case "PrepareAbort":
        return "aborting"
      case "CompleteAbort":
        return "aborted"
      case "PrepareCommit":
      case "CompleteCommit":
        return "committed"
    }
  }
  // An id goes on only after its transaction has ended in all partitions.
  return progress === "decided" ? "aborted" : progress === "sent" ? "unknown" : "ended"
}
