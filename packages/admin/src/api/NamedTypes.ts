/**
 * The schemas of the admin calls that have a name in the published types. Both clients export every one, because a
 * program's declarations must be able to name it. The package has this module fully expanded, as it has `Contract.ts`.
 */
import type * as AccessRpcs from "@chronik-effect/core/admin/AccessRpcs.ts"
import type * as ClusterRpcs from "@chronik-effect/core/admin/ClusterRpcs.ts"
import type * as ConfigRpcs from "@chronik-effect/core/admin/ConfigRpcs.ts"
import type * as EventRpcs from "@chronik-effect/core/admin/EventRpcs.ts"
import type * as GroupRpcs from "@chronik-effect/core/admin/GroupRpcs.ts"
import type * as KafkaNames from "@chronik-effect/core/admin/KafkaNames.ts"
import type * as NodeRpcs from "@chronik-effect/core/admin/NodeRpcs.ts"
import type * as PlanRpcs from "@chronik-effect/core/admin/PlanRpcs.ts"
import type * as ProduceRpcs from "@chronik-effect/core/admin/ProduceRpcs.ts"
import type * as QuotaRpcs from "@chronik-effect/core/admin/QuotaRpcs.ts"
import type * as Reasons from "@chronik-effect/core/admin/Reasons.ts"
import type * as RecordRpcs from "@chronik-effect/core/admin/RecordRpcs.ts"
import type * as SchemaRpcs from "@chronik-effect/core/admin/SchemaRpcs.ts"
import type * as StatusRpcs from "@chronik-effect/core/admin/StatusRpcs.ts"
import type * as ThroughputRpcs from "@chronik-effect/core/admin/ThroughputRpcs.ts"
import type * as TokenRpcs from "@chronik-effect/core/admin/TokenRpcs.ts"
import type * as TopicRpcs from "@chronik-effect/core/admin/TopicRpcs.ts"
import type * as TraceRpcs from "@chronik-effect/core/admin/TraceRpcs.ts"
import type * as TransactionRpcs from "@chronik-effect/core/admin/TransactionRpcs.ts"
import type * as WayRpcs from "@chronik-effect/core/admin/WayRpcs.ts"

export type AclAsked = typeof AccessRpcs.AclAsked.Type
export type AclView = typeof AccessRpcs.AclView.Type
export type User = typeof AccessRpcs.User.Type

export type ClusterNode = typeof ClusterRpcs.ClusterNode.Type
export type Condition = typeof ClusterRpcs.Condition.Type
export type NodeProblem = typeof ClusterRpcs.NodeProblem.Type
export type PartitionProblem = typeof ClusterRpcs.PartitionProblem.Type
export type Refused = typeof ClusterRpcs.Refused.Type
export type Spreading = typeof ClusterRpcs.Spreading.Type

export type ConfigValue = typeof ConfigRpcs.ConfigValue.Type
export type ConfigsAsked = typeof ConfigRpcs.ConfigsAsked.Type

export type ClusterEvent = typeof EventRpcs.ClusterEvent.Type

export type Deliveries = typeof GroupRpcs.Deliveries.Type
export type GroupPosition = typeof GroupRpcs.GroupPosition.Type
export type GroupState = typeof GroupRpcs.GroupState.Type
export type GroupSummary = typeof GroupRpcs.GroupSummary.Type
export type GroupType = typeof GroupRpcs.GroupType.Type
export type ResetTo = typeof GroupRpcs.ResetTo.Type

export type ApiName = typeof KafkaNames.ApiName.Type
export type ApiNameAsked = typeof KafkaNames.ApiNameAsked.Type
export type ErrorName = typeof KafkaNames.ErrorName.Type

export type FiberView = typeof NodeRpcs.FiberView.Type
export type Metric = typeof NodeRpcs.Metric.Type
export type MetricSample = typeof NodeRpcs.MetricSample.Type

export type Change = typeof PlanRpcs.Change.Type
export type ChangePlan = typeof PlanRpcs.ChangePlan.Type
export type PlanEffect = typeof PlanRpcs.PlanEffect.Type

export type RecordToProduce = typeof ProduceRpcs.RecordToProduce.Type
export type SchemaChoice = typeof ProduceRpcs.SchemaChoice.Type

export type QuotaEntity = typeof QuotaRpcs.QuotaEntity.Type
export type QuotaValues = typeof QuotaRpcs.QuotaValues.Type

export type Finding = typeof Reasons.Finding.Type
export type Reason = typeof Reasons.Reason.Type

export type DecodedView = typeof RecordRpcs.DecodedView.Type
export type ReadFrom = typeof RecordRpcs.ReadFrom.Type
export type RecordHeaderView = typeof RecordRpcs.RecordHeaderView.Type
export type RecordRange = typeof RecordRpcs.RecordRange.Type
export type RecordView = typeof RecordRpcs.RecordView.Type
export type ScannedRange = typeof RecordRpcs.ScannedRange.Type

export type SchemaTypeName = typeof SchemaRpcs.SchemaTypeName.Type
export type SchemaVersionView = typeof SchemaRpcs.SchemaVersionView.Type
export type SubjectDetails = typeof SchemaRpcs.SubjectDetails.Type
export type SubjectSummary = typeof SchemaRpcs.SubjectSummary.Type
export type VersionNumber = typeof SchemaRpcs.VersionNumber.Type

export type NodeAddress = typeof StatusRpcs.NodeAddress.Type
export type NodeStatus = typeof StatusRpcs.NodeStatus.Type

export type TrafficTotals = typeof ThroughputRpcs.TrafficTotals.Type

export type DelegationToken = typeof TokenRpcs.DelegationToken.Type

export type TopicPartitionStatus = typeof TopicRpcs.TopicPartitionStatus.Type
export type TopicSummary = typeof TopicRpcs.TopicSummary.Type

export type InFlightNode = typeof TraceRpcs.InFlightNode.Type
export type InFlightRequest = typeof TraceRpcs.InFlightRequest.Type
export type Trace = typeof TraceRpcs.Trace.Type
export type TraceGap = typeof TraceRpcs.TraceGap.Type
export type TraceNeighbor = typeof TraceRpcs.TraceNeighbor.Type
export type TraceSpan = typeof TraceRpcs.TraceSpan.Type
export type TracesOfNodes = typeof TraceRpcs.TracesOfNodes.Type

export type HangingTransaction = typeof TransactionRpcs.HangingTransaction.Type
export type TransactionPlace = typeof TransactionRpcs.TransactionPlace.Type
export type TransactionSummary = typeof TransactionRpcs.TransactionSummary.Type

export type GroupWay = typeof WayRpcs.GroupWay.Type
export type Way = typeof WayRpcs.Way.Type
export type WayTime = typeof WayRpcs.WayTime.Type
export type WayWait = typeof WayRpcs.WayWait.Type
