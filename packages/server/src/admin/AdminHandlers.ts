/** The handlers of all admin calls. Each subject has its own file. */

import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Effect } from "effect"
import { nodeRegistry } from "../client/schemas/NodeRegistry.ts"
import { ShareGroups } from "../share/ShareGroups.ts"
import { accessHandlers } from "./AccessHandlers.ts"
import { clusterHandlers } from "./ClusterHandlers.ts"
import { configHandlers } from "./ConfigHandlers.ts"
import { devHandlers } from "./DevHandlers.ts"
import { eventHandlers } from "./EventHandlers.ts"
import { groupHandlers } from "./GroupHandlers.ts"
import { makeInternalClient } from "./InternalClient.ts"
import { jobHandlers } from "./JobHandlers.ts"
import { memberHandlers } from "./MemberHandlers.ts"
import { nodeHandlers } from "./NodeHandlers.ts"
import { produceHandlers } from "./ProduceHandlers.ts"
import { quotaHandlers } from "./QuotaHandlers.ts"
import { recordHandlers } from "./RecordHandlers.ts"
import { schemaHandlers } from "./SchemaHandlers.ts"
import { statusHandlers } from "./StatusHandlers.ts"
import { tokenHandlers } from "./TokenHandlers.ts"
import { topicHandlers } from "./TopicHandlers.ts"
import { transactionHandlers } from "./TransactionHandlers.ts"
import { inFlightHandlers } from "./traces/InFlight.ts"
import { traceHandlers } from "./traces/TraceHandlers.ts"

export const handlers = Effect.gen(function* () {
  const kafka = yield* makeInternalClient
  const registry = yield* nodeRegistry
  return AdminRpcs.of({
    ...(yield* statusHandlers),
    ...clusterHandlers(kafka),
    ...(yield* topicHandlers(kafka)),
    ...configHandlers(kafka),
    ...groupHandlers(kafka, yield* ShareGroups),
    ...jobHandlers(kafka),
    ...memberHandlers(kafka),
    ...transactionHandlers(kafka),
    ...accessHandlers(kafka),
    ...tokenHandlers(kafka),
    ...quotaHandlers(kafka),
    ...recordHandlers(kafka, registry),
    ...produceHandlers(kafka, registry),
    ...schemaHandlers(registry),
    ...(yield* traceHandlers),
    InFlight: (yield* inFlightHandlers).InFlight,
    ...(yield* eventHandlers),
    ...(yield* nodeHandlers),
    ...(yield* devHandlers)
  })
})

/** The node services that the handlers require. */
export type HandlerServices = Effect.Services<typeof handlers>
