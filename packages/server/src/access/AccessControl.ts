/**
 * The node's authorizer: what `authorizer.class.name` asks for, over the ACLs of the metadata image, which it follows.
 *
 * Without one (the default) everybody may do everything, and nothing is asked anywhere. It decides here, on the node that a client
 * has asked: what is passed on to other nodes are decided commands.
 */
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { superUsersOf } from "@chronik-effect/core/config/BrokerSecurityConfigs.ts"
import { booleanOf } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { Authorizer } from "@chronik-effect/core/security/Authorizer.ts"
import { Context, Effect, HashMap, Layer } from "effect"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { type Audit, makeAudit } from "./Audit.ts"

export interface NodeAccess {
  /** Undefined: everybody may do everything. */
  readonly authorizer: Authorizer | undefined
  /** Undefined: nobody wants to know who did what. */
  readonly audit: Audit | undefined
}

const OPEN: NodeAccess = { authorizer: undefined, audit: undefined }

export const AccessControl: Context.Reference<NodeAccess> = Context.Reference("chronik/AccessControl", {
  defaultValue: () => OPEN
})

const hasAuthorizer = (broker: BrokerConfig): boolean => (broker.text("authorizer.class.name") ?? "") !== ""

export const layer: Layer.Layer<never, never, MetadataStore> = Layer.effect(
  AccessControl,
  Effect.gen(function* () {
    const store = yield* MetadataStore
    const broker = store.brokerConfig()
    const isAudited = broker.text("audit.log.enable") ?? String(hasAuthorizer(broker))
    const audit = booleanOf(isAudited) ? yield* makeAudit : undefined
    if (!hasAuthorizer(broker)) return { authorizer: undefined, audit }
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
