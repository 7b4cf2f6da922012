/** `JobQueue.topic`: a topic whose payloads are the JSON form of a schema. */
import { checkArgument, text } from "@chronik-effect/core/base/Arguments.ts"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import type * as Engine from "../api/Types.ts"
import type * as Plain from "../api/Types.ts"
import { attempt, QueueError } from "./Errors.ts"
import { streamOf } from "./JobStream.ts"
import { sendOptionsOf } from "./Options.ts"
import { inSendSpan } from "./Spans.ts"
import type { JobTopic, WorkerOptions } from "./Types.ts"
import { inFibers, type Source, startWorker } from "./Worker.ts"

/** The sender examines each validator's defaults once, so the topics of one schema share theirs. */
const validators: WeakMap<object, Plain.StandardSchema<unknown, unknown>> = new WeakMap()

/** The sender decodes a job only to store the defaults that its encoding omits. Whether it is valid is up to the worker. */
function validatorOf(schema: object, decode: Source<unknown>["decode"]): Plain.StandardSchema<unknown, unknown> {
  const validate = (payload: unknown) => {
    const decoded = Effect.runFork(decode(payload))
    const exit = decoded.pollUnsafe()
    decoded.interruptUnsafe()
    return { value: exit?._tag === "Success" ? exit.value : payload }
  }
  return validators.getOrInsert(schema, { "~standard": { validate } })
}

export function topicOf<A, I>(
  { queue, queueScope }: Pick<Source<A>, "queue" | "queueScope">,
  topic: string,
  schema: Schema.Codec<A, I>
): JobTopic<A> {
  checkArgument("topic()", "name", topic, text)
  const json = Schema.toCodecJson(schema)
  const encode = Schema.encodeEffect(json)
  const decode = Schema.decodeUnknownEffect(json)
  const source: Source<A> = { queue, queueScope, topic, decode }
  let sender: Engine.JobTopic<unknown> | undefined
  const send = Effect.fnUntraced(function* (payload: unknown, options: Plain.SendOptions) {
    const connected = yield* queue
    sender ??= connected.topic<unknown>(topic, validatorOf(schema, decode))
    return yield* attempt((signal) => sender!.send(payload, { ...options, signal }))
  })
  const invalid = (cause: Error) =>
    new QueueError("INVALID_PAYLOAD", `Cannot send to ${topic}: ${cause.message}`, cause)
  return {
    send: (value, options) =>
      inSendSpan(topic, (trace) =>
        Effect.flatMap(Effect.mapError(encode(value), invalid), (payload) => {
          const plain = sendOptionsOf(options)
          return send(payload, { ...plain, headers: { ...trace, ...plain.headers } })
        })
      ),
    work: <E, R, R1, R2, R3>(
      handler: (job: Engine.Job<A>) => Effect.Effect<unknown, E, R>,
      options: WorkerOptions<A, R1, R2, R3> = {}
    ) => startWorker<A, R | R1 | R2 | R3>(source, inFibers(handler), options),
    stream: <R1, R2, R3>(options: WorkerOptions<A, R1, R2, R3> = {}) => streamOf<A, R1 | R2 | R3>(source, options)
  }
}
