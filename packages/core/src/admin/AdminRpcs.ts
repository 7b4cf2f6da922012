/**
 * The admin API: every call that a program can make on a node's admin port.
 *
 * The port serves the same calls in two ways: over `effect/rpc` (`POST /rpc`, NDJSON), and as plain JSON (`/api/<Tag>`)
 * for curl and web pages. Fields are only ever added, so that older clients can read the responses of newer nodes.
 */

import { type Rpc, RpcGroup } from "effect/rpc"
import { Acls, CreateAcls, DeleteAcls, DeleteUser, SetPassword, TestAcl, Users } from "./AccessRpcs.ts"
import {
  AddNode,
  Cluster,
  DiskUsage,
  ElectPreferred,
  Features,
  FinishUpgrade,
  ForgetNode,
  Quorum,
  Reassign,
  RemoveNode,
  ResetPartition,
  SetReplicationFactor,
  SpreadReplicas,
  SyncArchive,
  TransferLeadership,
  UpdateFeature
} from "./ClusterRpcs.ts"
import { AlterConfigs, Configs } from "./ConfigRpcs.ts"
import { DevNodes, DevOrder } from "./DevRpcs.ts"
import { Events } from "./EventRpcs.ts"
import { DeleteGroup, DeleteOffsets, Group, Groups, ResetGroup } from "./GroupRpcs.ts"
import { Discard, Jobs, Redrive } from "./JobRpcs.ts"
import { AcceptClock, Fibers, Metrics } from "./NodeRpcs.ts"
import { ApplyPlan, Plan } from "./PlanRpcs.ts"
import { Produce, ProduceWithSchema, ResendRecord } from "./ProduceRpcs.ts"
import { AlterQuotas, Quotas } from "./QuotaRpcs.ts"
import { DeleteRecords, RecordRanges, Records, ScanRecords } from "./RecordRpcs.ts"
import {
  CheckSchema,
  DeleteSchemaVersion,
  DeleteSubject,
  RegisterSchema,
  SchemaById,
  SchemaRegistry,
  SchemaVersion,
  SetCompatibility,
  Subject,
  Subjects
} from "./SchemaRpcs.ts"
import { AllowedCalls, Status } from "./StatusRpcs.ts"
import { Throughput } from "./ThroughputRpcs.ts"
import { CreateDelegationToken, DelegationTokens, ExpireDelegationToken, RenewDelegationToken } from "./TokenRpcs.ts"
import { AddPartitions, CheckTopic, CreateTopic, DeleteTopic, Topic, Topics } from "./TopicRpcs.ts"
import { ClusterTraces, FollowClusterTraces, FollowTraces, InFlight, ReplicaWrites, Traces } from "./TraceRpcs.ts"
import {
  AbortTransaction,
  CheckTransactions,
  HangingTransactions,
  Producers,
  TerminateTransaction,
  Transaction,
  Transactions
} from "./TransactionRpcs.ts"
import { RecordWay, TraceWays } from "./WayRpcs.ts"
import { ClusterEvents, ClusterFibers, ClusterLoad, ClusterMetrics } from "./WholeClusterRpcs.ts"

/** The read-only calls. These may also be made with GET. */
export class AdminViews extends RpcGroup.make(
  Status,
  Cluster,
  Topics,
  Topic,
  Configs,
  Groups,
  Group,
  Jobs,
  Quorum,
  Transactions,
  Transaction,
  HangingTransactions,
  CheckTransactions,
  Users,
  Acls,
  TestAcl,
  DelegationTokens,
  Quotas,
  DiskUsage,
  Features,
  Producers,
  Records,
  RecordRanges,
  ScanRecords,
  SchemaRegistry,
  Subjects,
  Subject,
  SchemaVersion,
  SchemaById,
  Traces,
  FollowTraces,
  ClusterTraces,
  FollowClusterTraces,
  InFlight,
  ReplicaWrites,
  RecordWay,
  TraceWays,
  Events,
  Fibers,
  Metrics,
  Throughput,
  ClusterEvents,
  ClusterFibers,
  ClusterMetrics,
  ClusterLoad,
  AllowedCalls,
  DevNodes
) {}

export class AdminRpcs extends AdminViews.add(
  Plan,
  ApplyPlan,
  CreateTopic,
  CheckTopic,
  DeleteTopic,
  AddPartitions,
  AlterConfigs,
  ResetGroup,
  DeleteGroup,
  Redrive,
  Discard,
  Reassign,
  ElectPreferred,
  ForgetNode,
  AddNode,
  RemoveNode,
  TransferLeadership,
  SpreadReplicas,
  SetReplicationFactor,
  AbortTransaction,
  TerminateTransaction,
  SetPassword,
  DeleteUser,
  CreateAcls,
  DeleteAcls,
  CreateDelegationToken,
  RenewDelegationToken,
  ExpireDelegationToken,
  AlterQuotas,
  DeleteOffsets,
  ResetPartition,
  UpdateFeature,
  SyncArchive,
  FinishUpgrade,
  AcceptClock,
  Produce,
  ProduceWithSchema,
  ResendRecord,
  DeleteRecords,
  CheckSchema,
  RegisterSchema,
  DeleteSubject,
  DeleteSchemaVersion,
  SetCompatibility,
  DevOrder
) {}

export type AdminRpc = RpcGroup.Rpcs<typeof AdminRpcs>

/** The input of a call. */
export type Input<Tag extends AdminRpc["_tag"]> = Rpc.Payload<Rpc.ExtractTag<AdminRpc, Tag>>
