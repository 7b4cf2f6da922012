/** Programs that were written against the last release keep working. */
import { expect, it } from "vitest"
import { publicNames } from "./PublicNames.ts"
import released from "./released.json" with { type: "json" }

/** The last release declared the same errors for most admin calls. These calls cannot have some of them. */
const IMPOSSIBLE_ERRORS: Readonly<Record<string, string>> = {
  "=NotFound":
    "Acls AddNode Cluster CreateAcls CreateTopic DeleteAcls DevNodes DevOrder ElectPreferred Fibers ForgetNode Groups " +
    "HangingTransactions Metrics Quorum RemoveNode SetPassword SpreadReplicas Status Topics Traces Transactions " +
    "TransferLeadership Users",
  "=InvalidInput": "Cluster DevNodes Quorum Status Users",
  "=Unavailable": "DevNodes DevOrder Fibers Metrics ReplicaWrites Status Topics Traces",
  _tag: "DevNodes Status",
  message: "DevNodes Status"
}

const exceptions = Object.entries(IMPOSSIBLE_ERRORS).flatMap(([name, calls]) =>
  calls.split(" ").map((call) => `admin call ${call}: ${name}`)
)

it("keeps every released command, flag, export, call, field, metric, variable and config", () => {
  const current = publicNames()
  const lost = Object.entries(released).flatMap(([group, names]) => {
    const kept = current[group]?.split(" ")
    if (kept === undefined) return [group]
    return names.split(" ").flatMap((name) => (name === "" || kept.includes(name) ? [] : [`${group}: ${name}`]))
  })
  expect(lost.toSorted()).toEqual(exceptions.toSorted())
})
