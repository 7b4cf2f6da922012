/** Every kind of change that goes through Kafka's protocol, by the name of its admin call. */

import type { Change, ChangeOf, Kind } from "../engine/Plan.ts"
import { abortTransaction } from "./AbortTransaction.ts"
import { createAcls, deleteAcls } from "./Acls.ts"
import { alterConfigs } from "./ConfigKind.ts"
import { deleteGroup, deleteOffsets, discard } from "./GroupKinds.ts"
import { deleteUser, expireDelegationToken, setPassword } from "./Logins.ts"
import { forgetNode, nodeRemoval } from "./Nodes.ts"
import { alterQuotas } from "./Quotas.ts"
import { reassign, setReplicationFactor, spreadReplicas } from "./Replicas.ts"
import { resetGroup } from "./ResetKind.ts"
import { resetPartition } from "./ResetPartition.ts"
import { terminateTransaction } from "./TerminateTransaction.ts"
import { addPartitions, deleteRecords, deleteTopic } from "./TopicKinds.ts"
import { updateFeature } from "./Versions.ts"

export const KINDS = {
  deleteTopic,
  deleteRecords,
  addPartitions,
  alterConfigs,
  resetGroup,
  deleteOffsets,
  deleteGroup,
  discard,
  deleteUser,
  setPassword,
  createAcls,
  deleteAcls,
  alterQuotas,
  expireDelegationToken,
  reassign,
  setReplicationFactor,
  spreadReplicas,
  removeNode: nodeRemoval("fewerReplicas"),
  forgetNode,
  resetPartition,
  updateFeature,
  abortTransaction,
  terminateTransaction
} satisfies { readonly [Call in Change["call"]]?: Kind<ChangeOf<Call>, unknown, unknown> }
