/** Every kind of change that goes through Kafka's protocol, by the name of its admin call. */
import { abortTransaction } from "@chronik-effect/client/plans/AbortTransaction.ts"
import { createAcls, deleteAcls } from "@chronik-effect/client/plans/Acls.ts"
import { deleteUser, expireDelegationToken, setPassword } from "@chronik-effect/client/plans/Logins.ts"
import { forgetNode, nodeRemoval } from "@chronik-effect/client/plans/Nodes.ts"
import type { Change, ChangeOf, Kind } from "@chronik-effect/client/plans/Plan.ts"
import { alterQuotas } from "@chronik-effect/client/plans/Quotas.ts"
import { reassign, setReplicationFactor, spreadReplicas } from "@chronik-effect/client/plans/Replicas.ts"
import { resetPartition } from "@chronik-effect/client/plans/ResetPartition.ts"
import { updateFeature } from "@chronik-effect/client/plans/Versions.ts"
import { alterConfigs } from "./ConfigKind.ts"
import { deleteGroup, deleteOffsets, discard } from "./GroupKinds.ts"
import { resetGroup } from "./ResetKind.ts"
import { addPartitions, deleteRecords, deleteTopic } from "./TopicKinds.ts"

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
  abortTransaction
} satisfies { readonly [Call in Change["call"]]?: Kind<ChangeOf<Call>, unknown, unknown> }
