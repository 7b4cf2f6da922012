/**
 * Rejects ACLs that a cluster without a cluster secret cannot enforce. Such a cluster corresponds to a Kafka cluster
 * whose controller listener is unauthenticated.
 *
 * With `allow.everyone.if.no.acl.found=true`, Kafka lets any process act as a node through that listener, but only
 * until the cluster resource has an ACL. The peer port (the port for traffic between nodes) does not check ACLs, so it
 * would stay open after Kafka's listener had closed. An ACL on the cluster resource therefore needs a cluster secret.
 */
import { superUsersOf } from "@chronik-effect/core/config/BrokerSecurityConfigs.ts"
import { type Acl, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { Effect, HashMap } from "effect"
import { InvalidNodeConfig, type NodeConfigShape } from "../config/NodeConfig.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"

const NEEDS_SECRET =
  'With allow.everyone.if.no.acl.found=true and no cluster secret, any process could bypass an ACL on the cluster resource through the peer port. Restart each node with the same --cluster-secret-file and "--previous-cluster-secret-file none", then again without the second flag.'

/** Returns the reason why this node cannot enforce the ACL, or undefined if it can. */
export const unenforceable = ({ peersWithoutSecret, broker }: NodeConfigShape, acl: Acl): string | undefined =>
  peersWithoutSecret === true &&
  acl.resourceType === ResourceType.CLUSTER &&
  broker.text("authorizer.class.name") &&
  !superUsersOf(broker.text("super.users") ?? "").includes("User:ANONYMOUS")
    ? NEEDS_SECRET
    : undefined

/** Fails startup if the cluster has an ACL that this node cannot enforce. The node's metadata must be current. */
export const checkStoredAcls = (config: NodeConfigShape): Effect.Effect<void, InvalidNodeConfig, MetadataStore> =>
  Effect.flatMap(MetadataStore, ({ image }) =>
    HashMap.some(image().acls, (acl) => unenforceable(config, acl) !== undefined)
      ? Effect.fail(new InvalidNodeConfig({ problems: [NEEDS_SECRET] }))
      : Effect.void
  )
