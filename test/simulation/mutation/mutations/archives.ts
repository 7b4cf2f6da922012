/** Mutations of the archive: the cut, the uploads, the journal and the sweeper. */

import type { Mutation } from "../Mutation.ts"
import { defineMutation, mutationsByScene } from "./define.ts"
import { TIMELINE_MUTATIONS } from "./timelines.ts"

const RULE = "archive"
const server = (name: string): string => `server/src/archive/${name}.ts`
const DRAFT = "core/src/archive/Draft.ts"
/** One busy node, whose store often fails. */
const ALONE = (
  "archives=true voters=1 observers=0 faultEveryMs=0 bias=none delayMs=0.5 jitterMs=0.1 lossChance=0 tailChance=0 " +
  "fsyncMs=3 fsyncJitterMs=0.1 tellers=2 produceEveryMs=15 safetyMs=1500 archiveLagMs=100 archiveRetentionMs=200 " +
  "packBytes=2000 mergeInterval=2 storePageKeys=8 storeDelayMs=1 storeFaultEveryMs=300 faultMs=100 restoredNodes=0"
).split(" ")

const bySeeds = (name: string, file: string, find: string, replace: string): Mutation =>
  defineMutation(name, RULE, file, find, replace, { sets: ALONE, seedsMax: 20 })
const inScene = mutationsByScene(RULE)
const inOutage = inScene("no deleted key returns after a long outage of the store")
const inStall = inScene("a point has whole transactions although a node stalls inside the cut")
const inFailover = inScene("a point has whole transactions although their coordinator fails inside the cut")
const whileOffline = inScene("an offline partition does not stop the archive")
const inRestore = inScene("a restore is exact although its nodes crash")

export const ARCHIVE_MUTATIONS: ReadonlyArray<Mutation> = [
  ...TIMELINE_MUTATIONS,
  inStall(
    "a cut counts although its hold has expired",
    server("upload/Participant"),
    "markers.passes === cut.passes",
    "markers !== undefined"
  ),
  inFailover(
    "a point counts every open transaction as committed",
    DRAFT,
    ".filter((id) => committingProducers.has(id))",
    ""
  ),
  inFailover(
    "a cut omits the transactions whose markers are being written",
    server("upload/Participant"),
    "committing: markers.committing()",
    "committing: []"
  ),
  inScene("no group is ahead of its log although a node stalls inside the cut")(
    "a cut reads the group offsets after the records",
    server("upload/Participant"),
    '[OFFSETS_TOPIC, "groups"]',
    '[OFFSETS_TOPIC, "release"]'
  ),
  bySeeds(
    "a cut includes uncommitted records",
    server("upload/Participant"),
    "?? log.highWatermark",
    "?? log.logEndOffset"
  ),
  whileOffline(
    "a point with part of a transaction is called consistent",
    server("rounds/Rounds"),
    'isConsistent ? "point" : "partial"',
    '"point"'
  ),
  whileOffline(
    "the lag ignores a log that is behind",
    server("upload/Participant"),
    'if (outcome === "complete") this.completeMs',
    'if (outcome !== "failed") this.completeMs'
  ),
  bySeeds(
    "the lag counts from the end of a round",
    server("upload/Participant"),
    "this.#poll.atMs - report.pollMs",
    "this.#parts.nowMs()"
  ),
  bySeeds("an upload that failed counts as stored", server("upload/Uploader"), "Fiber.join(put)", "Fiber.await(put)"),
  bySeeds("a pack's buffer is reused during its upload", server("upload/Uploader"), "count % MEMORY.archivePacks", "0"),
  bySeeds(
    "a retry reuses the name of a pack",
    server("upload/Uploader"),
    "const id = randomId()",
    "const id = String(count)"
  ),
  inRestore(
    "an extent forgets the transactions that began before it",
    server("upload/Pack"),
    "new ExtentScan(range.previous?.open)",
    "new ExtentScan()"
  ),
  inOutage(
    "a copy continues although compaction has overtaken it",
    server("upload/LedLog"),
    "isUsable && read.bytes > 0",
    "read.bytes > 0"
  ),
  inScene("the archive follows a log that has grown again after an unclean election")(
    "an uploader continues a copy that has diverged",
    server("upload/LedLog"),
    '? "diverged" : undefined',
    "? undefined : undefined"
  ),
  inScene("the archive follows a log that has its old length after an unclean election")(
    "the archiver compares offsets without their epochs",
    DRAFT,
    "(log.extents.at(-1)?.epoch ?? epoch) !== epoch",
    "false"
  ),
  inScene("a merge that takes many rounds keeps its first packs")(
    "the sweeper deletes the packs of an unfinished merge",
    DRAFT,
    "if (own !== undefined) packsFrom",
    "if (false) packsFrom"
  ),
  bySeeds("the sweeper ignores the retention", server("sweep/Sweeper"), "terms.retentionMs, time())", "0, time())"),
  bySeeds(
    "the sweeper reads only the start of a listing",
    server("sweep/Marking"),
    'if (sequence > last) return "stop"',
    'if (sequence > last || listed.length > 1) return "stop"'
  ),
  inScene("a deposed archiver and its sweeper do no harm")(
    "a deposed sweeper reports losses",
    server("proof/Audit"),
    "if (!(yield* journal.isCurrent)) return yield* new Unconfirmed()",
    "",
    [
      { file: `packages/${server("proof/Suspects")}`, find: "found.length > 0 &&", replace: "false &&" },
      { file: `packages/${server("proof/Suspects")}`, find: "if (!(yield* journal.isCurrent))", replace: "if (false)" }
    ]
  ),
  inScene("an archiver that is deposed at the first start adds no second timeline")(
    "a deposed archiver starts a timeline",
    server("journal/Ownership"),
    "Effect.flatMap(currentImage(metadata), (current)",
    "Effect.flatMap(Effect.succeed(image), (current)"
  ),
  inScene("the last entry of a deposed archiver with a fast clock hides no newer point")(
    "a point shares its number with an uncommitted entry",
    server("journal/JournalWriter"),
    "= ownership.writers.length > 1",
    "= false"
  ),
  inScene("an uncommitted entry hides no newer point after the clock is set back")(
    "a point shares its number with a failed write",
    server("journal/JournalWriter"),
    "this.#mayHaveRival = true",
    ""
  )
]
