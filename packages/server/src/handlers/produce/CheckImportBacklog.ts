/** CheckImportBacklog (private): says whether a restore must wait for this node's archiver. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { CheckImportBacklogApi } from "@chronik-effect/core/protocol/private/CheckImportBacklog.ts"
import { Effect } from "effect"
import type { HotHandler } from "../request/Handler.ts"
import { type ImportOperation, type ImportTopic, importHandler, rejected } from "./ImportCall.ts"
import type { ProduceServices } from "./ProduceServices.ts"

export const make = (services: ProduceServices): HotHandler =>
  importHandler(services, CheckImportBacklogApi, checkImportBacklog)

export const checkImportBacklog: ImportOperation<ImportTopic> = ({ archive, image }, { topic, topicId }) =>
  Effect.flatMap(archive?.backlog(topic || image().topicById(topicId)?.name) ?? Effect.undefined, (reason) =>
    reason === undefined ? Effect.succeed({}) : rejected(ErrorCode.THROTTLING_QUOTA_EXCEEDED, reason)
  )
