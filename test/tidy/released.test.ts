/** Every name of every release still exists. `test/releases` generates the list, and checks that it is complete. */
import { expect, it } from "vitest"
import { RELEASES } from "../releases/Commits.ts"
import { missingNames, RECORD_COMMAND, readList } from "../releases/NameList.ts"
import { publicNames } from "../releases/PublicNames.ts"
import { REPOSITORY } from "./Documents.ts"

/** Release 6c70fb8 declared the same errors for most admin calls. These calls cannot have some of them. */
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

it("lists the names of all releases", () => {
  expect(readList().releases, `Run "${RECORD_COMMAND}"`).toEqual(RELEASES)
})

it("keeps every released command, flag, export, member, call, field, metric, variable and config", async () => {
  const lost = missingNames(readList().groups, await publicNames(REPOSITORY))
  expect(lost.toSorted()).toEqual(exceptions.toSorted())
})
