/**
 * The node's authorizer, which `authorizer.class.name` enables. It follows the ACLs in the metadata image (this node's
 * view of the cluster metadata).
 *
 * By default there is no authorizer: everything is allowed and no checks run. Authorization happens on the node that
 * receives the client's request. Commands that are forwarded to other nodes are already authorized.
 */

import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { superUsersOf } from "@chronik-effect/core/config/BrokerSecurityConfigs.ts"
import { booleanOf } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { Authorizer } from "@chronik-effect/core/security/Authorizer.ts"
import { Context, Effect, HashMap, Layer } from "effect"
import type { NodeConfig } from "../config/NodeConfig.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { deriveConditions, type NodeHealth } from "../observe/NodeHealth.ts"
import { type Audit, makeAudit } from "./Audit.ts"

export interface NodeAccess {
  /** Undefined if everything is allowed. */
  readonly authorizer: Authorizer | undefined
  /** Undefined if the audit log is disabled. */
  readonly audit: Audit | undefined
}

export class AccessControl extends Context.Service<AccessControl, NodeAccess>()("chronik/AccessControl") {}

const hasAuthorizer = (broker: BrokerConfig): boolean => (broker.text("authorizer.class.name") ?? "") !== ""

export const layer: Layer.Layer<AccessControl, never, MetadataStore | NodeConfig | NodeHealth> = Layer.effect(
  AccessControl,
  Effect.gen(function* () {
    const store = yield* MetadataStore
    const broker = store.brokerConfig()
    const isAudited = broker.text("audit.log.enable") ?? String(hasAuthorizer(broker))
    const audit = booleanOf(isAudited) ? yield* makeAudit : undefined
    if (!hasAuthorizer(broker)) {
      yield* deriveConditions(() => {
        const acls = HashMap.size(store.image().acls)
        return acls === 0 || broker.isSet("authorizer.class.name") ? [] : [{ _tag: "acls-not-enforced", acls }]
      })
      return { authorizer: undefined, audit }
    }
    const authorizer = new Authorizer(
      {
        superUsers: new Set(superUsersOf(broker.text("super.users") ?? "")),
        allowUnlisted: broker.boolean("allow.everyone.if.no.acl.found")
      },
      HashMap.values(store.image().acls)
    )
    const unsubscribe = store.subscribe(({ aclsAdded, aclsRemoved }) => {
      for (const acl of aclsRemoved) authorizer.remove(acl)
      for (const acl of aclsAdded) authorizer.add(acl)
    })
    yield* Effect.addFinalizer(() => Effect.sync(unsubscribe))
    return { authorizer, audit }
  })
)
