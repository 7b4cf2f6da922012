/** What must hold before a worker takes a job, so that it loses none. */

import { ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { keepUnfinished } from "@chronik-effect/client/jobs/KeptJobs.ts"
import { shareVersionOf } from "@chronik-effect/client/share/ShareMember.ts"
import { recover } from "@chronik-effect/client/share/ShareSession.ts"
import * as Effect from "effect/Effect"
import type { QueueError } from "../api/QueueError.ts"
import { configError } from "../api/Reports.ts"
import { type DeadLetterRequest, type DeadLetters, prepareDeadLetters } from "./DeadLetterSetup.ts"
import { DEFAULT_RULES, type GroupRules, prepareGroup } from "./GroupSetup.ts"

export interface Prepared {
  readonly deadLetters: DeadLetters
  readonly rules: GroupRules
}

export const prepareWorker = (request: DeadLetterRequest): Effect.Effect<Prepared, ClientError | QueueError> =>
  Effect.all({
    deadLetters: prepareDeadLetters(request),
    rules: request.configureGroup ? prepareGroup(request.client, request.group) : Effect.succeed(DEFAULT_RULES)
  })

const keepJobs = ({ client, topic, configureGroup }: DeadLetterRequest): Effect.Effect<unknown, ClientError> =>
  keepUnfinished(client, { name: topic, isOperators: !configureGroup })

export const requireKeptJobs = (request: DeadLetterRequest): Effect.Effect<unknown, ClientError | QueueError> =>
  Effect.mapError(keepJobs(request), (error) =>
    error.retriable ? error : configError("The worker cannot start", error)
  )

/**
 * Follows a job topic that was created again. A broker that was reset has also lost the group's configs, so this fails
 * until they are back. A missing retention is only reported, because the jobs are safer if the worker runs them.
 */
export const prepareAgain = (
  request: DeadLetterRequest,
  onError: (error: ClientError) => void
): Effect.Effect<unknown, ClientError> =>
  shareVersionOf(request.client).pipe(
    Effect.flatMap((shareVersion) => prepareWorker({ ...request, shareVersion })),
    Effect.mapError((error) => (error instanceof ClientError ? error : clientError("unsupported", error.message))),
    Effect.andThen(keepJobs(request).pipe(recover(onError)))
  )
