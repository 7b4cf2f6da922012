/**
 * The options of a run: sizes, times, thresholds and the weight of every fault. They are drawn from the seed, and are
 * flat so that they can be printed, overridden with `--set key=value`, and shrunk one key at a time.
 *
 * Durations are virtual milliseconds,
 * chances range from 0 to 1, and weights are relative.
 */
import { assert } from "../../../packages/core/src/base/Assert.ts"

/** Faults that react to what a node just did, because chance alone rarely hits the critical moment. */
export const BIASES = [
  "none",
  /** Crash a node right after it became the leader of the metadata or of a partition. */
  "killNewLeader",
  /** The same, and restart it immediately, before any node has noticed (rule 19). */
  "restartNewLeader",
  /** Cut a new leader off from all, or from all but one, or in one direction only. */
  "isolateLeader",
  /** Cut the link from a new leader to the controller, which then elects without it (rules 9 and 10). */
  "muteLeader",
  /** Cut a partition's leader and one follower off when its set of counted replicas is about to change (rule 17). */
  "isolateReassigned",
  /** Crash a node that just wrote a promise (or a vote) to its disk, durable or not (rules 9-11). */
  "killPromised",
  /** Crash the controller while promises are being given (rule 12). */
  "killController",
  /** Leaders that reach one follower only and die after a few appends, in terms as short as can be (Raft, figure 8). */
  "figure8",
  /** One disk at a time is much slower than the others. */
  "slowDisk",
  /** Replace disks as often as the quorums allow. */
  "wipe"
] as const
export type Bias = (typeof BIASES)[number]

export interface Options {
  // the cluster
  readonly voters: number
  /**
   * The number of nodes that are not voters. They are learners of the metadata log, and host partitions like any other
   * node.
   */
  readonly observers: number
  readonly topics: number
  readonly partitions: number
  /** At most the number of nodes. */
  readonly replicationFactor: number
  /** At most the replication factor. */
  readonly minInSync: number
  readonly uncleanElections: boolean
  /** The cluster starts old. Server runs with `archives` or `operatorFaults` do not. */
  readonly aged: boolean
  // the metadata log
  readonly electionTimeoutMs: number
  readonly heartbeatMs: number
  readonly lease: boolean
  /** Whether one voter bootstraps the cluster and the others join it. Otherwise all get the same configuration. */
  readonly bootstrapByOne: boolean
  readonly appendBytesMax: number
  readonly raftInflightBytesMax: number
  readonly cacheBytesMax: number
  readonly snapshotAfterBytes: number
  readonly snapshotChunkBytes: number
  // nodes and partitions
  readonly nodeHeartbeatMs: number
  readonly nodeSessionMs: number
  readonly promiseWaitMs: number
  readonly lagTimeMaxMs: number
  readonly metadataWaitMs: number
  readonly transferMs: number
  readonly retryMs: number
  readonly inflightBytesMax: number
  readonly inflightFramesMax: number
  readonly caughtUpOffsets: number
  readonly highWatermarkDelayMs: number
  readonly highWatermarkNoteOffsets: number
  /** The number of batches at the end of a log that are sent as a tail. Older batches are sent in bulk. */
  readonly tailBatches: number
  /** The simulated clients are too few to reach the default. */
  readonly loadBatchesMin: number
  // clients
  readonly producers: number
  readonly consumers: number
  readonly metadataClients: number
  readonly produceEveryMs: number
  readonly produceTimeoutMs: number
  readonly recordsMax: number
  readonly recordBytesMax: number
  /** Share of producers that are idempotent. */
  readonly idempotentShare: number
  /** Relative to each other. */
  readonly acksAllWeight: number
  readonly acksOneWeight: number
  readonly acksNoneWeight: number
  readonly fetchEveryMs: number
  readonly metadataEveryMs: number
  /** The mean time between admin operations of each kind, or 0 for never. */
  readonly topicChangeEveryMs: number
  readonly reassignEveryMs: number
  readonly membershipEveryMs: number
  readonly transferEveryMs: number
  readonly handOverEveryMs: number
  readonly deleteRecordsEveryMs: number
  readonly minInSyncChangeEveryMs: number
  /** The members of the one consumer group. Server simulator only. */
  readonly groupMembers: number
  /** The number of transactional producers. Server simulator only. */
  readonly tellers: number
  /** The members of the one share group. Server simulator only. */
  readonly shareWorkers: number
  // the network
  readonly delayMs: number
  readonly jitterMs: number
  readonly tailChance: number
  readonly tailMs: number
  readonly lossChance: number
  /** The bandwidth with which a node receives from all other nodes until the healing. 0 is unlimited. */
  readonly linkBytesPerMs: number
  /** A server run is a `CatchUpRun`. No seed draws this. */
  readonly catchesUp: boolean
  /** A server run is a `LastingRun`. No seed draws this. */
  readonly lasting: boolean
  readonly duplicateChance: number
  /** The chance that a message may overtake earlier ones. With 0, each link and lane is FIFO. */
  readonly reorderChance: number
  /** Whether messages sent over a cut link are delivered when it heals, as with TCP. */
  readonly holdCut: boolean
  /** Messages to a process that died may reach its successor. */
  readonly staleDelivery: boolean
  // disks and clocks
  readonly fsyncMs: number
  readonly fsyncJitterMs: number
  readonly fsyncTailChance: number
  readonly fsyncTailMs: number
  /** The rate of each node's clock is drawn from 1 ± this. */
  readonly clockDrift: number
  // faults
  readonly bias: Bias
  /** Chance that the bias acts when it could. */
  readonly biasChance: number
  /** Whether the bias ignores the metadata log, which then stays available to elect the partitions' next leaders. */
  readonly biasPartitionsOnly: boolean
  /** Mean time between two faults of a kind of weight 1; 0: none. */
  readonly faultEveryMs: number
  readonly faultMs: number
  readonly downMs: number
  readonly crashWeight: number
  readonly crashAllWeight: number
  readonly pauseWeight: number
  readonly wipeWeight: number
  readonly oneWayWeight: number
  readonly partitionWeight: number
  readonly isolateWeight: number
  readonly bridgeWeight: number
  readonly ringWeight: number
  readonly slowLinkWeight: number
  readonly resetWeight: number
  readonly slowDiskWeight: number
  /** The time that is added to every fsync of one disk or all disks, even after the healing (`SlowDisks`). */
  readonly slowFsyncMs: number
  readonly slowsAllDisks: boolean
  /** The faults from here on exist only in the server simulator. */
  readonly fullDiskWeight: number
  readonly brokenDiskWeight: number
  readonly clientLinkWeight: number
  readonly clockSetWeight: number
  /** The disk of one node stays full, or stalled, while the other faults heal. */
  readonly fillsDisk: boolean
  readonly stallsDisk: boolean
  /** Disks replaced in one run; `Faults` keeps it within what the quorums survive. */
  readonly wipesMax: number
  /** An operator polls `cluster status`, and stops a node when it is healthy. Server simulator only. */
  readonly pollsStatus: boolean
  /** A disk is lost during a reassignment. */
  readonly wipesInMove: boolean
  /** A replica lags while its set shrinks or grows, and then a disk of the new set is lost (`LaggingMove`). */
  readonly lagsInMove: boolean
  /** An operator removes a node, and later adds it again with an empty disk. */
  readonly removesNode: boolean
  /** Whether that node has failed permanently before its removal. Otherwise it is drained while running. */
  readonly removesDead: boolean
  /** The mean time between flipped bits or deleted segment files, or 0 for none. Server simulator only. */
  readonly damageEveryMs: number
  /** A node is restored from a snapshot of its running volume. Server simulator only. */
  readonly restoresSnapshot: boolean
  /** The number of faults of a `TimedRun`, which replace the others, or 0 for a usual run. Server simulator only. */
  readonly timedFaults: number
  /** An operator's mistakes replace all other faults. This and the next five are for the server simulator only. */
  readonly operatorFaults: boolean
  /** The number of mistakes. With 0, the operator only rolls the nodes, gated by the probe. */
  readonly mistakes: number
  /** Whether the nodes are configured with a cluster id. */
  readonly namesCluster: boolean
  /** The most by which a host's wall clock is off, in either direction. */
  readonly wallSkewDays: number
  /** The time of an fsync on the hosts with slow disks, or 0 for none. */
  readonly hostFsyncMs: number
  /** The throttle for copying replicas, or 0 for none. */
  readonly copyBytesPerSecond: number
  /** The nodes have an archive. No seed draws this. It and the next ten are for the server simulator only. */
  readonly archives: boolean
  readonly archiveLagMs: number
  readonly archiveRetentionMs: number
  readonly packBytes: number
  readonly progressMs: number
  readonly mergeInterval: number
  readonly pageExtents: number
  readonly compactionWaitMs: number
  readonly storeDelayMs: number
  readonly storePageKeys: number
  /** The mean time between faults of the object store, or 0 for none. */
  readonly storeFaultEveryMs: number
  /** The mean time between two objects that are damaged, in the store or on their way to it, or 0 for none. */
  readonly rotEveryMs: number
  /** The size of the cluster that is restored after the run, or 0 for none. */
  readonly restoredNodes: number
  /** A server run is a `ForkRun`. No seed draws this. */
  readonly forks: boolean
  /** The topics are tiered, which implies `archives`. No seed draws this. The next six apply only with it. */
  readonly tiers: boolean
  readonly localRetentionMs: number
  readonly localRetentionBytes: number
  /** The total retention of one topic, or 0 for none. */
  readonly retentionMs: number
  readonly retentionBytes: number
  /** The mean time after which that topic's `remote.storage.enable` is set again, or 0 if it is always on. */
  readonly toggleEveryMs: number
  /** That topic loses a majority of its replicas for a while, and an operator requests unclean elections. */
  readonly losesMajority: boolean
  // duration
  readonly safetyMs: number
  readonly livenessMs: number
  readonly eventsMax: number
}

export type OptionKey = keyof Options

/** Applies `key=value` overrides in order. Returns a problem for an unknown key or a value of the wrong type. */
export const overrideOptions = (
  options: Options,
  sets: ReadonlyArray<string>
): { readonly options: Options } | { readonly problem: string } => {
  const changed: Record<string, unknown> = { ...options }
  for (const text of sets) {
    const at = text.indexOf("=")
    const key = text.slice(0, at).trim()
    const value = text.slice(at + 1).trim()
    if (at < 0 || !Object.hasOwn(options, key)) return { problem: `there is no option "${at < 0 ? text : key}"` }
    const parsed = parseAs(key, options[key as OptionKey], value)
    if (parsed === undefined) return { problem: `"${value}" is not a valid value for ${key}` }
    changed[key] = parsed
  }
  // Each value was parsed as the type of the option that it replaces.
  return { options: boundOptions(changed as unknown as Options) }
}

const parseAs = (key: string, like: number | boolean | string, text: string): number | boolean | string | undefined => {
  if (typeof like === "boolean") return text === "true" ? true : text === "false" ? false : undefined
  if (typeof like === "string")
    return key === "bias" && (BIASES as ReadonlyArray<string>).includes(text) ? text : undefined
  const number = text === "" ? Number.NaN : Number(text.replaceAll("_", ""))
  return Number.isFinite(number) && number >= 0 ? number : undefined
}

/** Clamps the options that depend on other options, after an override. */
const boundOptions = (options: Options): Options => {
  assert(options.voters >= 1, "a cluster needs a voter")
  const nodes = options.voters + options.observers
  const replicationFactor = Math.max(1, Math.min(options.replicationFactor, nodes))
  const minInSync = Math.max(1, Math.min(options.minInSync, replicationFactor))
  return { ...options, replicationFactor, minInSync, archives: options.archives || options.tiers }
}

/** Returns the options that differ, as `key=value`, in key order. */
export const differences = (from: Options, to: Options): ReadonlyArray<string> =>
  (Object.keys(from) as Array<OptionKey>).filter((key) => from[key] !== to[key]).map((key) => `${key}=${to[key]}`)

/** Renders the options in three columns. */
export const renderOptions = (options: Options): string => {
  const cells = Object.entries(options).map(([key, value]) => `${key}=${value}`.padEnd(36))
  const rows = Math.ceil(cells.length / 3)
  const lines: Array<string> = []
  for (let row = 0; row < rows; row++) {
    lines.push(
      `  ${[cells[row], cells[row + rows], cells[row + 2 * rows]].filter((cell) => cell !== undefined).join("")}`.trimEnd()
    )
  }
  return lines.join("\n")
}
