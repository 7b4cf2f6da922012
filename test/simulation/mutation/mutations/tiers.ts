/** Mutations of tiered storage: offloading, deleting and reading. */
import type { Mutation } from "../Mutation.ts"
import { defineMutation, mutationsByScene } from "./define.ts"

const RULE = "tier"
const archive = (name: string): string => `server/src/archive/${name}.ts`
const TIERS = "core/src/metadata/Tiers.ts"
/** One node that deletes records, and whose store often fails. */
export const ALONE: ReadonlyArray<string> = (
  "tiers=true voters=1 observers=0 faultEveryMs=0 bias=none delayMs=0.5 jitterMs=0.1 lossChance=0 tailChance=0 " +
  "fsyncMs=0.5 fsyncJitterMs=0.1 topics=1 tellers=0 groupMembers=0 produceEveryMs=40 safetyMs=1500 archiveLagMs=100 " +
  "mergeInterval=2 storeDelayMs=1 storeFaultEveryMs=300 faultMs=100 restoredNodes=0 toggleEveryMs=0 " +
  "losesMajority=false deleteRecordsEveryMs=500"
).split(" ")

const bySeeds = (name: string, file: string, find: string, replace: string): Mutation =>
  defineMutation(name, RULE, file, find, replace, { sets: ALONE, seedsMax: 20 })
const inScene = mutationsByScene(RULE)
const inMerge = inScene("a tier stays readable after a merge of the extent in which it starts")
const whenOff = inScene("a late offload has no effect once tiered storage is off (Redpanda 14484)")
const afterElection = inScene("the offsets of a deposed leader do not advance a tier")
const atNewLeader = inScene("a new leader keeps the log's start, and counts no byte twice (KAFKA-15351, KAFKA-20732)")

export const TIER_MUTATIONS: ReadonlyArray<Mutation> = [
  bySeeds(
    "a leader deletes local records beyond its tier",
    archive("upload/Participant"),
    "Math.min(due, tier.endOffset)",
    "(this.#offloadOffsets.get(log) ?? 0)"
  ),
  bySeeds(
    "DeleteRecords leaves the records in the tier",
    "server/src/replication/TierStart.ts",
    "!log.settings.isTiered ||",
    "true ||"
  ),
  bySeeds(
    "a merge of stored extents forgets their aborted transactions",
    archive("upload/Pack"),
    "taken.flatMap((one) => one.aborted ?? [])",
    "[]"
  ),
  bySeeds(
    "a read of a tier ignores the markers in later extents",
    "core/src/archive/Aborted.ts",
    " && undecided.length === 0",
    ""
  ),
  bySeeds(
    "a merged extent has the time of its first part",
    archive("upload/Pack"),
    "scan.result.maxTimestamp",
    "taken[0]!.maxTimestamp"
  ),
  inMerge("a merge continues in the same pack", archive("upload/Pack"), " || this.#hasRest", ""),
  inMerge(
    "a merged extent begins with deleted batches",
    archive("upload/Pack"),
    "RecordBatch.endOffset(slices[0]!, 0) <= range.baseOffset",
    "false"
  ),
  atNewLeader(
    "retention counts the bytes that are in both parts twice",
    archive("tier/TierRetention"),
    "extent.endOffset > end ? UNKNOWN_BYTES : extent.bytes",
    "extent.bytes"
  ),
  atNewLeader(
    "a log starts at its local start",
    "server/src/replication/PartitionState.ts",
    "hasRecords(tier) ? tier.startOffset :",
    ""
  ),
  inScene("no replica calls an offloaded offset out of range (KAFKA-16073)")(
    "a fetch below the local start is out of range",
    "server/src/handlers/fetch/FetchRead.ts",
    "target.fetchOffset < partition.logStartOffset",
    "target.fetchOffset < partition.localStartOffset"
  ),
  inScene("a late offload does not undo a deletion (Redpanda 27952)")(
    "an offload moves the tier's start back",
    TIERS,
    "Math.max(before.startOffset, change.startOffset)",
    "change.startOffset"
  ),
  whenOff("a topic gets a tier although tiered storage is off", TIERS, " || !isTiered(topic)) continue", ") continue"),
  whenOff(
    "an offload ignores that tiered storage was off since its cut",
    archive("rounds/Offload"),
    "=== image.topicById(topicId)!.configs",
    "!== undefined"
  ),
  inScene("a deposed archiver does not advance a tier")(
    "a deposed archiver advances a tier",
    TIERS,
    "archiver !== null &&",
    "false &&"
  ),
  afterElection(
    "a tier advances by the offsets of an earlier epoch",
    TIERS,
    "?.leaderEpoch !== change.leaderEpoch",
    " === undefined"
  ),
  afterElection(
    "an unclean leader writes below its tier's end",
    "core/src/replication/Leader.ts",
    "const restarts = ",
    "const restarts = false && "
  )
]
