/**
 * The contract of the admin port: everything that an operator's program can ask a node for.
 *
 * The same calls are served in two ways on one port: over `effect/rpc` (`POST /rpc`, one JSON message a line), and as plain JSON
 * (`/api/<Tag>`), for curl and for web pages. Fields are only ever added, so that older clients understand newer nodes.
 */
import { RpcGroup } from "effect/rpc"
import { Acls, CreateAcls, DeleteAcls, DeleteUser, SetPassword, Users } from "./AccessRpcs.ts"
import {
  AddNode,
  Cluster,
  ElectPreferred,
  ForgetNode,
  Quorum,
  Reassign,
  RemoveNode,
  SetReplicationFactor,
  SpreadReplicas,
  TransferLeadership
} from "./ClusterRpcs.ts"
import { AlterConfigs, Configs } from "./ConfigRpcs.ts"
import { DevNodes, DevOrder } from "./DevRpcs.ts"
import { Events } from "./EventRpcs.ts"
import { DeleteGroup, Group, Groups, ResetGroup } from "./GroupRpcs.ts"
import { Fibers, Metrics } from "./NodeRpcs.ts"
import { DeleteRecords, Produce, Records } from "./RecordRpcs.ts"
import { Status } from "./StatusRpcs.ts"
import { AddPartitions, CreateTopic, DeleteTopic, Topic, Topics } from "./TopicRpcs.ts"
import { FollowTraces, ReplicaWrites, Traces } from "./TraceRpcs.ts"
import { AbortTransaction, HangingTransactions, Transaction, Transactions } from "./TransactionRpcs.ts"

/** What looks and changes nothing: a GET may ask for it. */
export class AdminViews extends RpcGroup.make(
  Status,
  Cluster,
  Topics,
  Topic,
  Configs,
  Groups,
  Group,
  Quorum,
  Transactions,
  Transaction,
  HangingTransactions,
  Users,
  Acls,
  Records,
  Traces,
  FollowTraces,
  ReplicaWrites,
  Events,
  Fibers,
  Metrics,
  DevNodes
) {}

export class AdminRpcs extends AdminViews.add(
  CreateTopic,
  DeleteTopic,
  AddPartitions,
  AlterConfigs,
  ResetGroup,
  DeleteGroup,
  Reassign,
  ElectPreferred,
  ForgetNode,
  AddNode,
  RemoveNode,
  TransferLeadership,
  SpreadReplicas,
  SetReplicationFactor,
  AbortTransaction,
  SetPassword,
  DeleteUser,
  CreateAcls,
  DeleteAcls,
  Produce,
  DeleteRecords,
  DevOrder
) {}
