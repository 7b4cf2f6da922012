/** Converts the options of a run to the options of a node's state machines. */
import {
  type ControllerOptions,
  defaultControllerOptions
} from "../../../packages/core/src/controller/ControllerOptions.ts"
import type { Member } from "../../../packages/core/src/raft/Entry.ts"
import { defaultRaftOptions, type RaftOptions } from "../../../packages/core/src/raft/RaftOptions.ts"
import { defaultReplicaOptions, type ReplicaOptions } from "../../../packages/core/src/replication/Assignment.ts"
import type { Options } from "../kernel/Options.ts"
import { lagTimeOf, patienceMs, windowOf } from "../kernel/SlowDisks.ts"
import type { NodeSettings } from "./Host.ts"

const disconnectedMs = ({ nodeSessionMs }: Options): number => Math.round(nodeSessionMs / 3)

export const nodeSettings = (options: Options): NodeSettings => ({
  aged: options.aged,
  heartbeatMs: options.nodeHeartbeatMs,
  sessionMs: options.nodeSessionMs,
  disconnectedMs: disconnectedMs(options),
  promiseWaitMs: options.promiseWaitMs,
  snapshotAfterBytes: options.snapshotAfterBytes,
  produceTimeoutMs: options.produceTimeoutMs * 2 + patienceMs(options),
  metadataTimeoutMs: 2_000 + patienceMs(options),
  tailBatches: options.tailBatches
})

const raftOptions = (options: Options, self: Member): RaftOptions => ({
  ...defaultRaftOptions(self),
  electionTimeoutMs: options.electionTimeoutMs,
  heartbeatMs: options.heartbeatMs,
  lease: options.lease,
  // Covers two clocks that each drift by `clockDrift` in opposite directions.
  clockDriftMax: Math.max(0.01, options.clockDrift * 2.5),
  appendBytesMax: options.appendBytesMax,
  inflightBytesMax: windowOf(options, options.raftInflightBytesMax),
  cacheBytesMax: windowOf(options, options.cacheBytesMax),
  snapshotChunkBytes: options.snapshotChunkBytes,
  pendingReadsMax: 100,
  pendingProposalsMax: 200
})

const replicaOptions = (options: Options): ReplicaOptions => ({
  ...defaultReplicaOptions,
  lagTimeMaxMs: lagTimeOf(options),
  metadataWaitMs: options.metadataWaitMs,
  transferMs: options.transferMs,
  inflightBytesMax: windowOf(options, options.inflightBytesMax),
  inflightRequestsMax: options.inflightFramesMax,
  loadBatchesMin: options.loadBatchesMin,
  caughtUpOffsets: options.caughtUpOffsets,
  retryMs: options.retryMs,
  highWatermarkDelayMs: options.highWatermarkDelayMs,
  highWatermarkNoteOffsets: options.highWatermarkNoteOffsets
})

const controllerOptions = (options: Options): ControllerOptions => ({
  ...defaultControllerOptions,
  sessionMs: options.nodeSessionMs,
  heartbeatMs: options.nodeHeartbeatMs,
  disconnectedMs: disconnectedMs(options),
  uncleanElection: () => options.uncleanElections,
  uncleanWaitMs: options.nodeSessionMs * 2,
  // Half of the topics are compacted. Their learners are reset by each new leader, while other learners continue.
  compacts: ({ topicId }) => topicId.charCodeAt(topicId.length - 1) % 2 === 0,
  electionTimeoutMs: Math.max(20, options.promiseWaitMs),
  balanceIntervalMs: 500,
  transferMs: options.transferMs * 2
})

export const machineOptions = (
  options: Options,
  self: Member
): { readonly raft: RaftOptions; readonly replicas: ReplicaOptions; readonly controller: ControllerOptions } => ({
  raft: raftOptions(options, self),
  replicas: replicaOptions(options),
  controller: controllerOptions(options)
})
