/** Mutations of share groups, at the partition's leader and at the coordinator. */
import type { Mutation } from "../Mutation.ts"
import { defineMutation, mutationsOf } from "./define.ts"

const RULE = "share groups"
const LEADER = "core/src/share/ShareLeader.ts"
const PARTITION = "core/src/share/SharePartition.ts"
const STORED = "core/src/group/share/StoredState.ts"
const WORKERS = ["shareWorkers=4", "voters=3", "observers=0", "topics=1", "safetyMs=3000"]
const CALM = ["faultEveryMs=0", "bias=none", "handOverEveryMs=0", "reassignEveryMs=0", "partitions=1", "tellers=0"]
const CRASHES = ["faultEveryMs=600", "crashWeight=1", "downMs=50", "bias=none"]

const inScene = mutationsOf(RULE)
const bySeeds = (name: string, file: string, find: string, replace: string, sets: ReadonlyArray<string>): Mutation =>
  defineMutation(name, RULE, file, find, replace, { sets: [...WORKERS, ...sets], seedsMax: 60 })

export const SHARE_MUTATIONS: ReadonlyArray<Mutation> = [
  bySeeds(
    "a share leader confirms an acknowledgement before it is committed",
    LEADER,
    "ranges.every(({ type }) => type === AcknowledgeType.RENEW)",
    "true",
    CRASHES
  ),
  inScene(
    "a share leader delivers records although their write failed",
    "core/src/share/WaitingFetch.ts",
    "if (error !== undefined) return\n",
    "\n",
    "the coordinator fences a deposed share leader"
  ),
  bySeeds(
    "the stored state leaves out locked records",
    PARTITION,
    "const last = unfinished.at(-1)",
    "if (holder !== undefined) continue\nconst last = unfinished.at(-1)",
    CRASHES
  ),
  bySeeds(
    "the stored state loses the delivery counts",
    PARTITION,
    "storesAttempts || holder === undefined ? count : count - 1",
    "0",
    CRASHES
  ),
  bySeeds(
    "a redelivery takes locked records too",
    PARTITION,
    "if (run.holder !== undefined) continue",
    "if (run.holder !== undefined && run.deliveryCount > 1) continue\nif (run.holder !== undefined) this.#locked -= sizeOf(run)",
    CALM
  ),
  inScene(
    "a member can acknowledge the records of another",
    PARTITION,
    "!isHeldBy(run, memberId)) return NOT_HELD",
    "run.holder === undefined) return NOT_HELD",
    "a lock passes to the next member unless it is renewed"
  ),
  bySeeds("a renewal does not extend the lock", PARTITION, "return this.#startLock(run, now)", "return", CALM),
  bySeeds(
    "a record gets one delivery too many",
    PARTITION,
    "run.deliveryCount >= this.#settings().deliveryCountMax) return",
    "run.deliveryCount > this.#settings().deliveryCountMax) return",
    CALM
  ),
  bySeeds("a share group reads aborted records", "server/src/share/PartitionLog.ts", "!isAborted && ", "", [
    ...CALM,
    "tellers=2"
  ]),
  inScene(
    "dead letters are dropped if their write fails",
    "core/src/share/ShareWork.ts",
    "if (count === 0) return",
    'if (count === 0) records.deadLetters.removeTo(records.deadLetters.end, "discarded")',
    "dead letters wait for their topic across restarts"
  ),
  inScene(
    "the coordinator accepts delivery state from any owner",
    STORED,
    "stored?.owner !== owner",
    "stored === undefined",
    "the coordinator fences a deposed share leader"
  ),
  inScene(
    "the coordinator accepts a claim from an earlier leader epoch",
    STORED,
    "leaderEpoch < stored.leaderEpoch",
    "false",
    "the coordinator fences a deposed share leader"
  ),
  bySeeds(
    "a claim keeps the sequence of the previous owner",
    STORED,
    "leaderEpoch, owner, sequence: 0 }",
    "leaderEpoch, owner }",
    CRASHES
  ),
  bySeeds(
    "the coordinator keeps delivery state only in memory",
    STORED,
    "store(table, builder, groupId, write, { ...stored, sequence, state: new Uint8Array(state) })",
    'table.apply({ ...write, _tag: "SharePartition", groupId, value: { ...stored, sequence, state: new Uint8Array(state) } })',
    CRASHES
  ),
  inScene(
    "an offset reset keeps the owner",
    STORED,
    "owner: null,",
    "owner: before?.owner ?? null,",
    "an offset reset fences the share leader"
  )
]
