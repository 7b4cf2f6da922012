/**
 * The permissions that each admin call needs from a user. Commands use the table to explain a denial.
 *
 * A user's Kafka requests and registry requests pass the broker's own checks in any case. For them, the table lets a
 * denial name the permission, and ends a stream that loses it. For all other calls, it is the only check.
 */

import { capitalize } from "effect/String"
import { ResourceType } from "../security/Acl.ts"
import {
  type Need,
  type OperationName,
  on,
  onCluster,
  onConfigs,
  onGroup,
  onTopic,
  onTransaction
} from "../security/Denial.ts"
import type { AdminRpc, Input } from "./AdminRpcs.ts"

export const INSPECT: Need = { ...onCluster("DESCRIBE"), isExplicit: true }
export const CONTROL: Need = { ...onCluster("ALTER"), isExplicit: true }

type Rule<In> = (input: In, principal: string) => ReadonlyArray<Need>

const cluster =
  (...operations: ReadonlyArray<OperationName>): Rule<unknown> =>
  () =>
    operations.map(onCluster)
const topic =
  (operation: OperationName, ...more: ReadonlyArray<Need>): Rule<{ readonly topic: string }> =>
  (input) => [...more, onTopic(operation, input.topic)]
const group =
  (operation: OperationName): Rule<{ readonly group: string }> =>
  (input) => [onGroup(operation, input.group)]
const inspect: Rule<unknown> = () => [INSPECT]
const anyUser: Rule<unknown> = () => []
/** The call sees only the resources that the user may see. */
const filtered = anyUser
/** The registry checks the call, and names what is missing. */
const registry = anyUser

/** A change has the fields of its call's request that the rule of that call reads. */
const ofCreation: Rule<Input<"CreateTopic">> = ({ topic }) => [
  { ...onTopic("CREATE", topic), alternative: onCluster("CREATE") }
]

const ofChange: Rule<Input<"Plan">> = (change, principal) => NEEDS[capitalize(change.call)](change as never, principal)

const NEEDS: { readonly [Tag in AdminRpc["_tag"]]: Rule<Input<Tag>> } = {
  Status: anyUser,
  AllowedCalls: anyUser,
  Features: anyUser,
  SchemaRegistry: anyUser,
  Cluster: filtered,

  Plan: ofChange,
  ApplyPlan: ({ change }, principal) => ofChange(change, principal),

  Topics: filtered,
  Topic: topic("DESCRIBE"),
  CreateTopic: ofCreation,
  CheckTopic: ofCreation,
  DeleteTopic: topic("DELETE"),
  AddPartitions: topic("ALTER"),
  Records: topic("READ"),
  RecordRanges: topic("READ"),
  ScanRecords: topic("READ"),
  Produce: topic("WRITE"),
  ProduceWithSchema: topic("WRITE"),
  ResendRecord: (input) => [onTopic("READ", input.topic), onTopic("WRITE", input.topic)],
  DeleteRecords: topic("DELETE"),
  Configs: (input) => [onConfigs("DESCRIBE_CONFIGS", input)],
  AlterConfigs: (input) => [onConfigs("ALTER_CONFIGS", input)],

  Groups: filtered,
  Group: group("DESCRIBE"),
  ResetGroup: (input) => {
    const operation = input.dryRun === true ? "DESCRIBE" : "READ"
    const to = typeof input.to === "object" ? input.to : undefined
    // Even a dry run reads the records that it would skip.
    const onTopics = to && "skip" in to ? "READ" : operation
    return [
      onGroup(operation, input.group),
      ...(input.topics ?? []).map((one) => onTopic(onTopics, one.topic)),
      ...(to && "copyFrom" in to ? [onGroup("DESCRIBE", to.copyFrom)] : [])
    ]
  },
  DeleteOffsets: (input) => [onGroup("DELETE", input.group), onTopic("READ", input.topic)],
  DeleteGroup: group("DELETE"),
  Jobs: group("DESCRIBE"),
  Redrive: group("DESCRIBE"),
  Discard: group("DESCRIBE"),

  Transactions: filtered,
  Transaction: ({ transactionalId }) => [onTransaction("DESCRIBE", transactionalId)],
  HangingTransactions: filtered,
  CheckTransactions: filtered,
  TerminateTransaction: ({ transactionalId }) => [onTransaction("WRITE", transactionalId)],
  AbortTransaction: topic("READ", { ...onCluster("ALTER"), alternative: onCluster("CLUSTER_ACTION") }),
  Producers: topic("READ"),

  Quorum: cluster("DESCRIBE"),
  DiskUsage: cluster("DESCRIBE"),
  Reassign: (input) => [onCluster("ALTER"), ...(input.partitions ? [] : [onTopic("DESCRIBE", input.topic)])],
  SetReplicationFactor: topic("DESCRIBE", onCluster("ALTER")),
  ResetPartition: topic("DESCRIBE", onCluster("ALTER")),
  SpreadReplicas: cluster("ALTER"),
  ElectPreferred: cluster("ALTER"),
  TransferLeadership: cluster("ALTER"),
  ForgetNode: cluster("ALTER"),
  UpdateFeature: cluster("ALTER"),
  FinishUpgrade: cluster("ALTER"),
  AcceptClock: cluster("ALTER"),
  SyncArchive: cluster("ALTER"),
  AddNode: cluster("ALTER_CONFIGS"),
  RemoveNode: cluster("ALTER_CONFIGS"),
  Quotas: cluster("DESCRIBE_CONFIGS"),
  AlterQuotas: cluster("ALTER_CONFIGS"),

  Users: cluster("DESCRIBE"),
  SetPassword: cluster("ALTER"),
  DeleteUser: cluster("ALTER"),
  Acls: cluster("DESCRIBE"),
  TestAcl: cluster("DESCRIBE", "DESCRIBE_CONFIGS"),
  CreateAcls: cluster("ALTER"),
  DeleteAcls: cluster("ALTER"),
  DelegationTokens: filtered,
  CreateDelegationToken: ({ owner }, self) => (owner === self ? [] : [on(ResourceType.USER)("CREATE_TOKENS", owner)]),
  RenewDelegationToken: filtered,
  ExpireDelegationToken: filtered,

  Subjects: registry,
  Subject: registry,
  SchemaVersion: registry,
  SchemaById: registry,
  CheckSchema: registry,
  RegisterSchema: registry,
  DeleteSubject: registry,
  DeleteSchemaVersion: registry,
  SetCompatibility: registry,

  Traces: inspect,
  FollowTraces: inspect,
  ClusterTraces: inspect,
  FollowClusterTraces: inspect,
  InFlight: inspect,
  ReplicaWrites: inspect,
  RecordWay: topic("READ", INSPECT),
  TraceWays: (input) => [INSPECT, ...(input.topic === undefined ? [] : [onTopic("READ", input.topic)])],
  Events: inspect,
  Fibers: inspect,
  Metrics: inspect,
  Throughput: inspect,
  ClusterEvents: inspect,
  ClusterFibers: inspect,
  ClusterMetrics: inspect,
  ClusterLoad: inspect,
  DevNodes: inspect,
  DevOrder: () => [CONTROL]
}

export const needsOf = (tag: AdminRpc["_tag"], input: unknown, principal: string): ReadonlyArray<Need> =>
  NEEDS[tag](input as never, principal)
