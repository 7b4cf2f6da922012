/** `queue.topic`: a topic whose jobs have one type, and optionally a validator. */
import { checkArgument, text } from "@chronik-effect/core/base/Arguments.ts"
import { isChoice, RetryJob } from "../api/Errors.ts"
import { reasonOf } from "../api/Failures.ts"
import { abortable, STANDARD_SCHEMA, WORKER_CHECKS } from "../api/OptionChecks.ts"
import type { JobTopic, SendOptions, SentJob, StandardSchema, Work } from "../api/Types.ts"
import type { Prepare } from "./Sender.ts"
import { outputOf, preparerOf } from "./Validation.ts"

export type Send = (topic: string, value: unknown, options?: SendOptions, prepare?: Prepare) => Promise<SentJob>

async function validate<T>(schema: StandardSchema<unknown, T>, payload: unknown): Promise<T> {
  return outputOf(await schema["~standard"].validate(payload))
}

/** A validator that throws, as in an outage of its database, has not said that the payload is invalid. */
const withRetries = <T>(schema: StandardSchema<unknown, T>): StandardSchema<unknown, T> => ({
  "~standard": {
    validate: async (payload) => {
      try {
        return await schema["~standard"].validate(payload)
      } catch (cause) {
        throw isChoice(cause) ? cause : new RetryJob(reasonOf(cause), { cause })
      }
    }
  }
})

export function topicOf<T, Input>(
  send: Send,
  work: Work,
  name: string,
  schema?: StandardSchema<Input, T>
): JobTopic<T, Input> {
  checkArgument("topic()", "name", name, text)
  if (schema !== undefined) checkArgument("topic()", "schema", schema, STANDARD_SCHEMA)
  const prepare = preparerOf(name, schema)
  return {
    send: (value, options) => send(name, value, options, schema || ArrayBuffer.isView(value) ? prepare : undefined),
    work: async (handler, options = {}) => {
      checkArgument("work()", "options", options, abortable(WORKER_CHECKS))
      const retried = schema && withRetries(schema)
      return work<T>(name, handler, {
        ...options,
        parse: retried && ((payload: unknown) => validate(retried, payload))
      })
    }
  }
}
