/** Fakes whose parameters are inferred, and fakes that are declared with a type. */
import { AdminClient, type AdminRequests, Unavailable } from "chronik-effect/admin"
import type { Queue, SentJob } from "chronik-effect/queue"
import { JobQueue } from "chronik-effect/queue/effect"
import { Effect, Layer, Stream } from "effect"
import { Reports } from "./service.js"

export const recording = (sent: Array<unknown>) =>
  Layer.succeed(JobQueue, {
    topic: (topic) => ({
      send: (value) => Effect.sync(() => ({ topic, id: "1", partition: 0, offset: sent.push(value) })),
      work: () => Effect.succeed({ stop: () => Effect.void }),
      stream: () => Stream.empty
    }),
    redrive: () => Effect.die("unused"),
    discard: () => Effect.die("unused")
  })

export const sender: Pick<Queue, "send"> = {
  send: async (topic): Promise<SentJob> => ({ topic, id: "1", partition: 0, offset: 0 })
}

export const reportsInto = (texts: Array<string>) =>
  Layer.succeed(Reports, { add: (_, text) => Effect.sync(() => void texts.push(text)) })

export const unavailable = (requests: Array<AdminRequests["createTopic"]>) =>
  Layer.mock(AdminClient, {
    createTopic: (request: AdminRequests["createTopic"]) => {
      requests.push(request)
      return Effect.fail(new Unavailable({ message: "The cluster has no controller." }))
    }
  })
