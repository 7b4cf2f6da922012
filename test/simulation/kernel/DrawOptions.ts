/** Draws the options of a run from its seed. Every key has its own random stream, so overriding one does not shift the others. */

import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { uniform, weighted } from "./Draw.ts"
import { BIASES, type Bias, type Options } from "./Options.ts"
import { streamOf } from "./Streams.ts"

/** The ways a seed mixes faults. Some seeds have none, which exposes bugs that need no fault. */
const MIXES = ["calm", "crashes", "partitions", "storage", "everything", "bias", "biasAndFaults"] as const

interface Sources {
  readonly of: (key: string) => Prng
  readonly between: (key: string, first: number, last: number) => number
  readonly real: (key: string, low: number, high: number) => number
  readonly pick: <A>(key: string, items: ReadonlyArray<A>) => A
  readonly chance: (key: string, probability: number) => boolean
  /** Returns a value between `low` and `high` with this probability, and otherwise 0. */
  readonly some: (key: string, probability: number, low: number, high: number) => number
}

const sourcesOf = (seed: number): Sources => {
  const of = (key: string) => streamOf(seed, `option ${key}`)
  return {
    of,
    between: (key, first, last) => of(key).between(first, last),
    real: (key, low, high) => round(uniform(of(key), low, high)),
    pick: (key, items) => of(key).pick(items),
    chance: (key, probability) => of(key).chance(probability),
    some: (key, probability, low, high) => {
      const random = of(key)
      const seen = random.chance(probability)
      const value = round(uniform(random, low, high))
      return seen ? value : 0
    }
  }
}

const round = (value: number): number => Math.round(value * 10_000) / 10_000

export const drawOptions = (seed: number): Options => {
  const from = sourcesOf(seed)
  return {
    ...drawCluster(from),
    ...drawRaft(from),
    ...drawReplicas(from),
    ...drawClients(from),
    ...drawNetwork(from),
    ...drawFaults(from),
    ...drawOperator(from),
    ...drawArchive(from),
    safetyMs: from.pick("safetyMs", [1_000, 2_000, 2_000, 3_000, 6_000]),
    livenessMs: 20_000,
    eventsMax: 400_000
  }
}

const drawCluster = (from: Sources) => {
  const voters = weighted(from.of("voters"), [
    [1, 1],
    [2, 0.5],
    [3, 6],
    [4, 1],
    [5, 3]
  ] as const)!
  const observers = weighted(from.of("observers"), [
    [0, 6],
    [1, 2],
    [2, 1]
  ] as const)!
  const nodes = voters + observers
  const replicationFactor = Math.min(
    nodes,
    weighted(from.of("replicationFactor"), [
      [1, 0.5],
      [2, 1],
      [3, 6],
      [4, 1],
      [5, 2]
    ] as const)!
  )
  const minInSync = Math.min(
    replicationFactor,
    weighted(from.of("minInSync"), [
      [1, 3],
      [2, 4],
      [3, 2],
      [4, 0.5]
    ] as const)!
  )
  return {
    voters,
    observers,
    replicationFactor,
    minInSync,
    topics: from.between("topics", 1, 2),
    partitions: from.between("partitions", 1, 2),
    aged: from.chance("aged", 0.1),
    uncleanElections: from.chance("uncleanElections", 0.05)
  }
}

const drawRaft = (from: Sources) => {
  const electionTimeoutMs = from.pick("electionTimeoutMs", [60, 100, 150, 150])
  const tiny = from.chance("tinyLimits", 0.5)
  return {
    electionTimeoutMs,
    heartbeatMs: Math.round(electionTimeoutMs / from.between("heartbeatMs", 3, 5)),
    lease: from.chance("lease", 0.4),
    bootstrapByOne: from.chance("bootstrapByOne", 0.3),
    appendBytesMax: tiny ? from.between("appendBytesMax", 100, 800) : 65_536,
    raftInflightBytesMax: tiny ? from.between("raftInflightBytesMax", 200, 4_000) : 262_144,
    cacheBytesMax: tiny ? from.between("cacheBytesMax", 100, 2_000) : 65_536,
    snapshotAfterBytes: from.pick("snapshotAfterBytes", [300, 1_000, 3_000, 1_000_000]),
    snapshotChunkBytes: from.pick("snapshotChunkBytes", [64, 300, 2_000, 65_536])
  }
}

const drawReplicas = (from: Sources) => ({
  nodeHeartbeatMs: from.pick("nodeHeartbeatMs", [30, 50, 100]),
  nodeSessionMs: from.pick("nodeSessionMs", [200, 300, 600]),
  promiseWaitMs: from.pick("promiseWaitMs", [50, 150, 300]),
  lagTimeMaxMs: from.pick("lagTimeMaxMs", [150, 400, 1_000]),
  metadataWaitMs: from.pick("metadataWaitMs", [20, 100, 500]),
  transferMs: from.pick("handOverMs", [50, 200, 500]),
  retryMs: from.pick("retryMs", [30, 100, 300]),
  inflightBytesMax: from.pick("inflightBytesMax", [200, 2_000, 100_000]),
  inflightFramesMax: from.pick("inflightFramesMax", [1, 2, 8]),
  caughtUpOffsets: from.pick("caughtUpOffsets", [0, 2, 50]),
  highWatermarkDelayMs: from.pick("highWatermarkDelayMs", [0, 20, 200]),
  highWatermarkNoteOffsets: from.pick("highWatermarkNoteOffsets", [1, 5, 100]),
  tailBatches: from.pick("tailBatches", [2, 8, 1_000]),
  loadBatchesMin: from.pick("loadBatchesMin", [1, 1, 1, 2, 8])
})

const drawClients = (from: Sources) => ({
  producers: from.between("producers", 1, 3),
  consumers: from.between("consumers", 0, 2),
  metadataClients: from.between("metadataClients", 0, 2),
  produceEveryMs: from.pick("produceEveryMs", [5, 15, 40]),
  produceTimeoutMs: from.pick("produceTimeoutMs", [100, 400, 1_500]),
  recordsMax: from.between("recordsMax", 1, 5),
  recordBytesMax: from.pick("recordBytesMax", [20, 100, 400]),
  idempotentShare: from.pick("idempotentShare", [0, 0.5, 1, 1]),
  acksAllWeight: 1,
  acksOneWeight: from.some("acksOneWeight", 0.3, 0.1, 1),
  acksNoneWeight: from.some("acksNoneWeight", 0.2, 0.1, 0.5),
  fetchEveryMs: from.pick("fetchEveryMs", [20, 60]),
  metadataEveryMs: from.pick("metadataEveryMs", [10, 40, 100]),
  topicChangeEveryMs: from.some("topicChangeEveryMs", 0.3, 200, 1_500),
  reassignEveryMs: from.some("reassignEveryMs", 0.4, 150, 1_000),
  membershipEveryMs: from.some("membershipEveryMs", 0.3, 200, 1_500),
  transferEveryMs: from.some("transferEveryMs", 0.3, 200, 1_500),
  handOverEveryMs: from.some("handOverEveryMs", 0.4, 150, 1_000),
  deleteRecordsEveryMs: from.some("deleteRecordsEveryMs", 0.3, 150, 1_000),
  minInSyncChangeEveryMs: from.some("minInSyncChangeEveryMs", 0.2, 200, 1_000),
  groupMembers: from.pick("groupMembers", [0, 0, 1, 2, 3]),
  tellers: from.pick("tellers", [0, 0, 1, 2, 3]),
  shareWorkers: from.pick("shareWorkers", [0, 0, 0, 0, 2, 4])
})

const drawNetwork = (from: Sources) => ({
  delayMs: from.pick("delayMs", [0.1, 0.5, 2, 8]),
  jitterMs: from.pick("jitterMs", [0.1, 1, 5, 20]),
  tailChance: from.some("tailChance", 0.5, 0.001, 0.03),
  tailMs: from.pick("tailMs", [50, 200, 800]),
  linkBytesPerMs: from.some("linkBytesPerMs", 0.15, 100, 2_000),
  catchesUp: false,
  lasting: false,
  lossChance: from.some("lossChance", 0.4, 0.001, 0.1),
  duplicateChance: from.some("duplicateChance", 0.4, 0.001, 0.1),
  reorderChance: from.some("reorderChance", 0.4, 0.01, 0.5),
  holdCut: from.chance("holdCut", 0.3),
  staleDelivery: from.chance("staleDelivery", 0.5),
  fsyncMs: from.pick("fsyncMs", [0.1, 0.5, 3, 10]),
  fsyncJitterMs: from.pick("fsyncJitterMs", [0.1, 2, 15]),
  fsyncTailChance: from.some("fsyncTailChance", 0.4, 0.001, 0.03),
  fsyncTailMs: from.pick("fsyncTailMs", [30, 150, 500]),
  clockDrift: from.some("clockDrift", 0.6, 0.001, 0.08)
})

const drawFaults = (from: Sources) => {
  const mix = weighted(from.of("mix"), [
    ["calm", 0.5],
    ["crashes", 2],
    ["partitions", 2],
    ["storage", 1],
    ["everything", 3],
    ["bias", 3],
    ["biasAndFaults", 3]
  ] as ReadonlyArray<readonly [(typeof MIXES)[number], number]>)!
  const faulty = mix !== "calm" && mix !== "bias"
  const all = mix === "everything" || mix === "biasAndFaults"
  const weight = (key: string, mixes: ReadonlyArray<string>, likely = 0.7) =>
    all || mixes.includes(mix) ? from.some(key, likely, 0.1, 1) : 0
  return {
    bias: mix === "bias" || mix === "biasAndFaults" ? from.pick("bias", BIASES.slice(1)) : ("none" as Bias),
    biasChance: from.real("biasChance", 0.2, 1),
    biasPartitionsOnly: from.chance("biasPartitionsOnly", 0.4),
    faultEveryMs: faulty ? from.real("faultEveryMs", 100, 2_000) : 0,
    faultMs: from.pick("faultMs", [30, 150, 500, 1_500]),
    downMs: from.pick("downMs", [5, 50, 300, 1_000]),
    crashWeight: mix === "crashes" ? 1 : weight("crashWeight", ["storage"]),
    crashAllWeight: weight("crashAllWeight", ["crashes"], 0.3) * 0.2,
    pauseWeight: weight("pauseWeight", ["crashes"], 0.5),
    wipeWeight: weight("wipeWeight", ["storage"], 0.5) * 0.5,
    oneWayWeight: weight("oneWayWeight", ["partitions"]),
    partitionWeight: mix === "partitions" ? 1 : weight("partitionWeight", []),
    isolateWeight: weight("isolateWeight", ["partitions"]),
    bridgeWeight: weight("bridgeWeight", ["partitions"], 0.4),
    ringWeight: weight("ringWeight", ["partitions"], 0.3),
    slowLinkWeight: weight("slowLinkWeight", ["partitions"], 0.4),
    resetWeight: weight("resetWeight", ["partitions", "crashes"], 0.4),
    slowDiskWeight: weight("slowDiskWeight", ["storage"]),
    slowFsyncMs: from.some("slowFsyncMs", 0.06, 200, 2_000),
    slowsAllDisks: from.chance("slowsAllDisks", 0.6),
    fullDiskWeight: weight("fullDiskWeight", ["storage"], 0.4),
    brokenDiskWeight: weight("brokenDiskWeight", ["storage"], 0.4),
    clientLinkWeight: weight("clientLinkWeight", ["partitions"], 0.5),
    clockSetWeight: weight("clockSetWeight", ["crashes"], 0.3),
    fillsDisk: from.chance("fillsDisk", 0.12),
    stallsDisk: from.chance("stallsDisk", 0.12),
    wipesMax: from.between("wipesMax", 0, 2),
    pollsStatus: from.chance("pollsStatus", 0.4),
    wipesInMove: from.chance("wipesInMove", 0.25),
    damageEveryMs: from.some("damageEveryMs", 0.3, 50, 600),
    lagsInMove: from.chance("lagsInMove", 0.3),
    restoresSnapshot: from.chance("restoresSnapshot", 0.6),
    timedFaults: from.chance("timedFaults", 0.125) ? 10 : 0,
    removesNode: from.chance("removesNode", 0.15),
    removesDead: from.chance("removesDead", 0.5)
  }
}

const drawOperator = (from: Sources) => ({
  operatorFaults: from.chance("operatorFaults", 0.2),
  mistakes: from.pick("mistakes", [0, 1, 2, 3, 3, 4]),
  namesCluster: from.chance("namesCluster", 0.4),
  wallSkewDays: from.pick("wallSkewDays", [0, 1, 4_000]),
  hostFsyncMs: from.pick("hostFsyncMs", [0, 0, 0, 0, 30, 100, 300]),
  copyBytesPerSecond: from.pick("copyBytesPerSecond", [0, 30_000])
})

const drawArchive = (from: Sources) => ({
  archives: false,
  archiveLagMs: from.pick("archiveLagMs", [100, 100, 300]),
  archiveRetentionMs: from.pick("archiveRetentionMs", [0, 200, 1_000, 3_600_000]),
  packBytes: from.pick("packBytes", [2_000, 30_000, 500_000]),
  progressMs: from.pick("progressMs", [5, 100, 10_000]),
  mergeInterval: from.pick("mergeInterval", [2, 5, 32]),
  pageExtents: from.pick("pageExtents", [2, 2, 3, 5, 128]),
  compactionWaitMs: from.pick("compactionWaitMs", [150, 500, 600_000]),
  storeDelayMs: from.pick("storeDelayMs", [0.2, 1, 5]),
  storePageKeys: from.pick("storePageKeys", [4, 1_000]),
  storeFaultEveryMs: from.some("storeFaultEveryMs", 0.8, 200, 1_500),
  rotEveryMs: from.some("rotEveryMs", 0.4, 50, 800),
  restoredNodes: from.pick("restoredNodes", [0, 0, 0, 1, 3]),
  forks: false,
  tiers: false,
  localRetentionMs: from.pick("localRetentionMs", [1, 150, 400]),
  localRetentionBytes: from.pick("localRetentionBytes", [0, 3_000, 20_000]),
  retentionMs: from.pick("retentionMs", [0, 0, 0, 600, 2_000]),
  retentionBytes: from.pick("retentionBytes", [0, 0, 0, 20_000, 60_000]),
  toggleEveryMs: from.some("toggleEveryMs", 0.3, 50, 800),
  losesMajority: from.chance("losesMajority", 0.3)
})
