/** What ImportBatches and CheckImportBacklog share: the permissions, the produce quota and the measurements. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import type { CheckImportBacklogResponse } from "@chronik-effect/core/protocol/private/CheckImportBacklog.ts"
import {
  IMPORT_PARTITIONS_MAX,
  type ImportBatchesResponse
} from "@chronik-effect/core/protocol/private/ImportBatches.ts"
import { Cause, Effect } from "effect"
import { logAssertion } from "../../actor/Assertions.ts"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import type { Request } from "../../network/RequestHandler.ts"
import { importAccessError } from "../access/RecordAccess.ts"
import type { HotHandler } from "../request/Handler.ts"
import { bodyOf } from "../request/RequestBody.ts"
import { CodecTurns } from "./CodecTurns.ts"
import type { ProduceServices } from "./ProduceServices.ts"

type Response = Partially<ImportBatchesResponse>
export type Outcome = Effect.Effect<Response>

/** Runs in the socket's callback, and returns the rest of the work. */
export type ImportOperation<Call> = (
  services: ProduceServices,
  call: Call,
  request: Request,
  codecs: CodecTurns
) => Outcome

const DENIED = "Writing at chosen offsets needs Alter on the cluster and Write on the topic."
const TOO_MANY = `An import request has at most ${IMPORT_PARTITIONS_MAX} partitions.`

export const rejected = (errorCode: ErrorCode, errorMessage: string | null = null): Outcome =>
  Effect.succeed({ errorCode, errorMessage })

const joined = (outcomes: ReadonlyArray<Outcome>): Outcome =>
  outcomes.length === 1
    ? outcomes[0]!
    : Effect.map(Effect.all(outcomes, { concurrency: "unbounded" }), ([first, ...more]) => ({ ...first, more }))

/** Authorizes and runs each partition of a request like a request of its own. */
export const importHandler = <Call extends { readonly topicId: string }>(
  services: ProduceServices,
  api: Api<Call & { readonly more?: ReadonlyArray<Call> }, CheckImportBacklogResponse | ImportBatchesResponse>,
  operation: ImportOperation<Call>
): HotHandler => ({
  api,
  handleHot: (request) => {
    const { access, quotas, recorder, measures } = services
    const { apiVersion, correlationId } = request
    const call = codecOf(api.request, apiVersion).decode(bodyOf(request))
    const throttleTimeMs = quotas.active.produce ? quotas.produced(request, request.end - request.start) : 0
    const respond = (response: Response): void => {
      request.respond(encodeResponseFrame(api, apiVersion, correlationId, { ...response, throttleTimeMs }))
      const nowMicros = monotonicMicros()
      const failed = [response, ...(response.more ?? [])].find(({ errorCode }) => errorCode)
      recorder.responded(request, nowMicros, failed?.errorCode ?? ErrorCode.NONE, 0, 0, 0, 0, 0, 0, -1, -1)
      measures.responded(request.apiKey, nowMicros - request.receivedAtMicros)
      const isOfOneTopic = parts.every(({ topicId }) => topicId === call.topicId)
      const topic = failed === undefined && isOfOneTopic ? services.image().topicById(call.topicId)?.name : undefined
      if (topic !== undefined) measures.received(request, topic, request.end - request.start)
      measures.requested(request, topic ?? null, throttleTimeMs)
    }
    const codecs = new CodecTurns(services.codecs, request.connection)
    const start = (part: Call): Outcome => {
      const denied = access && importAccessError(access, request.connection, part.topicId)
      return denied ? rejected(denied, DENIED) : operation(services, part, request, codecs)
    }
    const parts = [call, ...(call.more ?? [])]
    const outcome =
      parts.length > IMPORT_PARTITIONS_MAX ? rejected(ErrorCode.INVALID_REQUEST, TOO_MANY) : joined(parts.map(start))
    services.runFork(
      Effect.catchCause(Effect.map(outcome, respond), (cause) =>
        Effect.map(logAssertion(cause), () => request.close(`an import request failed: ${Cause.pretty(cause)}`))
      )
    )
  }
})
