/** The names of the previous release still exist. `test/releases` generates the list, and checks that it is complete. */
import { expect, it } from "vitest"
import { RELEASE } from "../releases/Commits.ts"
import { missingNames, RECORD_COMMAND, readList } from "../releases/NameList.ts"
import { publicNames } from "../releases/PublicNames.ts"
import { REPOSITORY } from "./Documents.ts"

const each = (names: string, name: (one: string) => string): ReadonlyArray<string> => names.split(/\s+/).map(name)

/** The changelog has the upgrade step for each of these that the manual had. */
const REMOVED: ReadonlyArray<string> = [
  "broker configs: num.tls.threads",
  ...each("ClusterTraces FollowClusterTraces", (call) => `admin call ${call}: partial`),
  ...each("admin admin/promises", (entry) => `chronik-effect/${entry} type RecordToWrite`),
  ...each(
    `ConnectedQueue ConnectedTopic ConnectedWork ConnectedWorkOptions JobHandler QueueOptions ReceivedJob StoredJob
      TlsOptions`,
    (type) => `chronik-effect/queue type ${type}`
  ),
  ...each(
    `ConnectedJobQueue ConnectedTopic ConnectedWorkerOptions EmittedJob JobQueueKey QueueOptions ReceivedJob StoredJob
      TlsOptions`,
    (type) => `chronik-effect/queue/effect type ${type}`
  ),
  "chronik-effect/queue/effect value JobQueue: discard"
]

/** The list leaves out what a class inherits from Effect. */
const INHERITED = each("use useSync ~effect/Effect", (name) => `chronik-effect/queue/effect value JobQueue: ${name}`)

/** A node of the previous release never sends these to a node of this one. */
const UNSENT: ReadonlyArray<string> = [
  "peer call ArchivePoll",
  ...each(
    `ArchiveCut ArchivePollHome ArchiveReport ArchiveSync ArchiveUpload DescribeRelease MetadataTimes NewTraces
      OwnInFlight OwnTraffic PlanRebuild ProducerAges ReplicaWrites Share Traces Transaction WriteSchemas`,
    (call) => `peer call ${call}: =unsupported`
  ),
  ...each(
    `=AppendDeadLetters =ClaimShareState =End =InspectShares =Join =ListShareGroups =ReadShareState =ShareCall =ShareReply
      =TransactionCodes =TransactionQuestion =Verify =WriteShareState batch call committed coordinatorEpoch errorCodes
      groupId groupIds inFlight inspected leaderEpoch logStartOffset name owner producerEpoch producerId question
      redelivered reply sequence state topics transactionVersion transactionalId`,
    (name) => `peer call Control: ${name}`
  )
]

it("lists the names of the previous release", () => {
  expect(readList().release, `Run "${RECORD_COMMAND}"`).toBe(RELEASE)
})

it("keeps every released command, flag, export, member, call, field, metric, variable and config", async () => {
  const lost = missingNames(readList().groups, await publicNames(REPOSITORY))
  expect(lost.toSorted()).toEqual([...REMOVED, ...INHERITED, ...UNSENT].toSorted())
})
