/** Admin handlers for the waiting jobs and the dead jobs of a share group. */
import { LIMIT_MAX, listJobs } from "@chronik-effect/client/jobs/JobList.ts"
import { redrive } from "@chronik-effect/client/jobs/Redrive.ts"
import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Effect } from "effect"
import type { InternalClient } from "./InternalClient.ts"

export const jobHandlers = (kafka: InternalClient) => ({
  Jobs: ({ group, limit, deadLetter }: Input<"Jobs">) =>
    limit !== undefined && (limit < 0 || limit > LIMIT_MAX)
      ? Effect.fail(new InvalidInput({ message: `"limit" must be from 0 to ${LIMIT_MAX}, but is ${limit}.` }))
      : kafka((client) => listJobs(client, group, { limit, deadLetter })),
  Redrive: ({ group, ...options }: Input<"Redrive">) => kafka((client) => redrive(client, group, options))
})
