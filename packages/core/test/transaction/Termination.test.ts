import { expect, it } from "vitest"
import { type Progress, progressAfter, type Verdict, verdictOn } from "../../src/transaction/Termination.ts"

const WANTED = 100

it.each<[Progress, string, number, Verdict]>([
  ["none", "Ongoing", WANTED, "open"],
  ["sent", "PrepareEpochFence", WANTED, "open"],
  ["sent", "PrepareAbort", WANTED, "aborting"],
  ["sent", "CompleteAbort", WANTED, "aborted"],
  ["sent", "PrepareCommit", WANTED, "committed"],
  ["none", "CompleteCommit", WANTED, "committed"],
  ["none", "Ongoing", 200, "ended"],
  ["sent", "Empty", -1, "unknown"],
  ["sent", "PrepareAbort", 200, "unknown"],
  ["sent", "CompleteAbort", 200, "unknown"],
  ["decided", "Empty", -1, "aborted"],
  ["decided", "Ongoing", 200, "aborted"]
])("after %s, the state %s of the transaction from %i means %s", (before, transactionState, startMs, verdict) => {
  const found = { transactionState, transactionStartTimeMs: startMs }
  const progress = progressAfter(before, WANTED, found)
  expect([progress, verdictOn(progress, WANTED, found)]).toEqual([verdict === "aborting" ? "decided" : before, verdict])
})
