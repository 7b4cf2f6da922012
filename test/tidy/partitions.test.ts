/** A loop over a read of one partition sends a request for each. Every other call of the client takes a list. */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, it } from "vitest"
import { inSource, PACKAGES } from "./Layers.ts"
import { listFiles, REPOSITORY } from "./Source.ts"

const ONE_PARTITION = {
  "cli/commands/bench/Modes.ts": "measures single fetches",
  "client/consume/LagTimes.ts": "follows a shared fetch that had no whole batch",
  "client/consume/RangePages.ts": "follows a shared fetch that did not move a range",
  "client/consume/RangeWalk.ts": "each step depends on the records of the last",
  "server/admin/way/StoredRecords.ts": "reads one record",
  "server/registry/SchemaLog.ts": "its topic has one partition",
  "testkit/operations/Ranges.ts": "counts a backlog in the process that stores it",
  "transfer/backup/FetchBatches.ts":
    "for a mirror's state, which has one partition, and for the check after a benchmark",
  "transfer/backup/StableRange.ts": "only for a transaction that has outlasted the wait",
  "transfer/mirror/records/LogReader.ts": "its fetches are merged",
  "transfer/mirror/records/MergedFetch.ts": "follows a shared fetch that had no whole batch"
}

it("only the files with a reason read one partition at a time", () => {
  const imports = /^import \{[^}]*\b(fetchOnce|readNext)\b/m
  const files = listFiles(...PACKAGES.map(inSource))
  const users = files.filter((path) => imports.test(readFileSync(join(REPOSITORY, path), "utf8")))
  const allowed = Object.keys(ONE_PARTITION).map(inSource)
  expect(users.toSorted()).toEqual(allowed.toSorted())
})
