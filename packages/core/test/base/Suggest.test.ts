import { expect, it } from "vitest"
import { nearMiss } from "../../src/base/Suggest.ts"

const KNOWN = ["dryRun", "topic", "partitions", "sinceMs", "port", "ip", "to", "replicationFactor"]

it.each([
  ["dry_run", "dryRun"],
  ["DRY-RUN", "dryRun"],
  ["dryRnu", "dryRun"],
  ["topc", "topic"],
  ["partions", "partitions"],
  ["since", "sinceMs"],
  ["ot", "to"],
  ["IP", "ip"]
])("%s is a near miss of %s", (written, meant) => expect(nearMiss(written, KNOWN)).toBe(meant))

it.each(["_", "", "t", "id", "host", "positions", "replicationOrder"])("%j is no near miss", (written) =>
  expect(nearMiss(written, KNOWN)).toBeUndefined()
)
