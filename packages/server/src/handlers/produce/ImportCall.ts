/** What ImportBatches and CheckImportBacklog share: the permissions, the produce quota and the measurements. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import type { CheckImportBacklogResponse } from "@chronik-effect/core/protocol/private/CheckImportBacklog.ts"
import type { ImportBatchesResponse } from "@chronik-effect/core/protocol/private/ImportBatches.ts"
import { Cause, Effect } from "effect"
import { logAssertion } from "../../actor/Assertions.ts"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import type { Request } from "../../network/RequestHandler.ts"
import { importAccessError } from "../access/RecordAccess.ts"
import type { HotHandler } from "../request/Handler.ts"
import { bodyOf } from "../request/RequestBody.ts"
import type { ProduceServices } from "./ProduceServices.ts"

type Response = Partially<ImportBatchesResponse>
export type Outcome = Effect.Effect<Response>

/** Runs in the socket's callback, and returns the rest of the work. */
export type ImportOperation<Call> = (services: ProduceServices, call: Call, request: Request) => Outcome

const DENIED = "Writing at chosen offsets needs Alter on the cluster and Write on the topic."

export const rejected = (errorCode: ErrorCode, errorMessage: string | null = null): Outcome =>
  Effect.succeed({ errorCode, errorMessage })

export const importHandler = <Call extends { readonly topicId: string }>(
  services: ProduceServices,
  api: Api<Call, CheckImportBacklogResponse | ImportBatchesResponse>,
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
      recorder.responded(request, nowMicros, response.errorCode ?? ErrorCode.NONE, 0, 0, 0, 0, 0, 0, -1, -1)
      measures.responded(request.apiKey, nowMicros - request.receivedAtMicros)
    }
    const denied = access && importAccessError(access, request.connection, call.topicId)
    const outcome = denied ? rejected(denied, DENIED) : operation(services, call, request)
    services.runFork(
      Effect.catchCause(Effect.map(outcome, respond), (cause) =>
        Effect.map(logAssertion(cause), () => request.close(`an import request failed: ${Cause.pretty(cause)}`))
      )
    )
  }
})
