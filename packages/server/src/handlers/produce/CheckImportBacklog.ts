/** CheckImportBacklog (private): says whether a restore must wait for this node's archiver. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  CheckImportBacklogApi,
  type CheckImportBacklogRequest
} from "@chronik-effect/core/protocol/private/CheckImportBacklog.ts"
import { Effect } from "effect"
import type { HotHandler } from "../request/Handler.ts"
import { type ImportOperation, importHandler, rejected } from "./ImportCall.ts"
import type { ProduceServices } from "./ProduceServices.ts"

export const make = (services: ProduceServices): HotHandler =>
  importHandler(services, CheckImportBacklogApi, checkImportBacklog)

const checkImportBacklog: ImportOperation<CheckImportBacklogRequest> = ({ archive, image }, { topicId }) =>
  Effect.flatMap(archive?.backlog(image().topicById(topicId)?.name) ?? Effect.undefined, (reason) =>
    reason === undefined ? Effect.succeed({}) : rejected(ErrorCode.THROTTLING_QUOTA_EXCEEDED, reason)
  )
