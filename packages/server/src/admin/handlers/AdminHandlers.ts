/** The handlers of all admin calls. Each subject has its own file. */

import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type { Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { Effect } from "effect"
import { AccessControl } from "../../access/AccessControl.ts"
import { WallClock } from "../../actor/WallClock.ts"
import { Archive } from "../../archive/service/Archive.ts"
import { Upgrade } from "../../cluster/Upgrade.ts"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { ShareGroups } from "../../share/ShareGroups.ts"
import { makeInternalClient } from "../caller/InternalClient.ts"
import { type Allows, allowsOf } from "../caller/Permissions.ts"
import { inFlightHandlers } from "../traces/InFlight.ts"
import { traceHandlers } from "../traces/TraceHandlers.ts"
import { accessHandlers } from "./AccessHandlers.ts"
import { allowedCallHandlers } from "./AllowedCalls.ts"
import { archiveHandlers } from "./ArchiveHandlers.ts"
import { auditedTransport, withAudit } from "./AuditedCalls.ts"
import { clockHandlers } from "./ClockHandlers.ts"
import { clusterHandlers } from "./ClusterHandlers.ts"
import { configHandlers } from "./ConfigHandlers.ts"
import { devHandlers } from "./DevHandlers.ts"
import { eventHandlers } from "./EventHandlers.ts"
import { groupHandlers } from "./GroupHandlers.ts"
import { jobHandlers } from "./JobHandlers.ts"
import { memberHandlers } from "./MemberHandlers.ts"
import { nodeHandlers } from "./NodeHandlers.ts"
import { type NodeRegistry, nodeRegistry } from "./NodeRegistry.ts"
import { planHandlers, withWarnings } from "./PlanHandlers.ts"
import { produceHandlers } from "./ProduceHandlers.ts"
import { quotaHandlers } from "./QuotaHandlers.ts"
import { type OpenStreams, recordHandlers, streamLimit } from "./RecordHandlers.ts"
import { scanHandlers } from "./ScanHandlers.ts"
import { schemaHandlers } from "./SchemaHandlers.ts"
import { statusHandlers } from "./StatusHandlers.ts"
import { throughputHandlers } from "./ThroughputHandlers.ts"
import { tokenHandlers } from "./TokenHandlers.ts"
import { topicHandlers } from "./TopicHandlers.ts"
import { transactionHandlers } from "./TransactionHandlers.ts"
import { upgradeHandlers } from "./UpgradeHandlers.ts"
import { wayHandlers } from "./WayHandlers.ts"
import { wholeClusterHandlers } from "./WholeClusterHandlers.ts"

/** Returns the handlers for a user, or for the node. Whatever bypasses `kafka` and `registry` must ask `allows`. */
export const handlersFor = Effect.fnUntraced(function* (
  user: Requester | undefined,
  known: NodeRegistry | undefined,
  streams: OpenStreams
) {
  const { authorizer, audit } = yield* AccessControl
  const registry =
    audit && known?.kind === "external"
      ? { ...known, transport: auditedTransport(known.transport, audit, user) }
      : known
  const kafka = yield* makeInternalClient(user)
  const unrestricted = user === undefined ? kafka : yield* makeInternalClient(undefined, user)
  const allows: Allows = user === undefined ? () => true : allowsOf(authorizer, user)
  const handlers = AdminRpcs.of({
    ...(yield* statusHandlers(user)),
    ...clusterHandlers(kafka),
    ...archiveHandlers(yield* Archive),
    ...upgradeHandlers(yield* Upgrade),
    ...(yield* topicHandlers(kafka, allows)),
    ...(yield* planHandlers(kafka, registry, user, unrestricted)),
    ...configHandlers(kafka),
    ...groupHandlers(kafka, { unrestricted, shares: yield* ShareGroups, allows, node: yield* NodeConfig }),
    ...jobHandlers(kafka),
    ...memberHandlers(kafka),
    ...transactionHandlers(kafka, unrestricted, allows),
    ...accessHandlers(kafka),
    ...tokenHandlers(kafka),
    ...quotaHandlers(kafka),
    ...recordHandlers(kafka, registry, streamLimit(streams, user !== undefined)),
    ...scanHandlers(kafka, registry, streamLimit(streams, user !== undefined)),
    ...(yield* wayHandlers(kafka, allows, streamLimit(streams, user !== undefined))),
    ...produceHandlers(kafka, { registry, stampMs: (yield* WallClock).stampMs }),
    ...schemaHandlers(registry),
    ...(yield* traceHandlers),
    InFlight: (yield* inFlightHandlers).InFlight,
    ...(yield* eventHandlers),
    ...(yield* nodeHandlers),
    ...(yield* clockHandlers),
    ...(yield* throughputHandlers),
    ...(yield* wholeClusterHandlers),
    ...(yield* allowedCallHandlers(user, allows, registry)),
    ...(yield* devHandlers)
  })
  return yield* withWarnings(
    withAudit(handlers, audit, user),
    unrestricted,
    registry?.kind === "built-in" ? yield* nodeRegistry : registry,
    user
  )
})

/** The node services that the handlers require. */
export type HandlerServices = Effect.Services<ReturnType<typeof handlersFor>>
