/** Stores the delayed jobs of one topic in its wait topic. The jobs that arrive during one round form the next. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { beforeFirstJob } from "@chronik-effect/client/jobs/KeptJobs.ts"
import { Owners } from "@chronik-effect/client/jobs/Owners.ts"
import { ensureWaitTopic, growLike, requireAccess, sameSize } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { ensureTopic } from "@chronik-effect/client/produce/BatchingProducer.ts"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Option from "effect/Option"
import * as Queue from "effect/Queue"
import type * as Scope from "effect/Scope"
import type { Delays } from "../mover/Delays.ts"
import { isCurable, Setup } from "../topics/Setup.ts"
import type { OnResult, PendingJob } from "./PendingJob.ts"

export interface SenderContext {
  readonly delays: Delays
  readonly scope: Scope.Scope
  /** Called when a wait topic is ready, so that the queue's workers find it at once. */
  readonly onWaitTopic: () => void
}

/** Returns the function that takes a job. */
export function delayedSends(
  { delays, scope, onWaitTopic }: SenderContext,
  topic: string,
  end: OnResult
): (job: PendingJob) => void {
  const { client, producer } = delays
  const name = waitTopicOf(topic)
  const ensured = Effect.flatMap(ensureTopic(client, topic), (found) => beforeFirstJob(client, found))
  const steps = [ensured, requireAccess(client, topic, "Write"), ensureWaitTopic(client, topic)]
  const setup = new Setup(Effect.map(Effect.all(steps), onWaitTopic), growLike(client, topic, name, sameSize), scope)
  const owners = new Owners(client, topic, name)
  const waiting = Effect.runSync(Queue.unbounded<PendingJob>())

  /** Fails if jobs remain in `round`, for which the topic must be created or must grow. */
  const store = (round: Array<PendingJob>, owner: string | undefined): Effect.Effect<unknown, ClientError> =>
    Effect.callback((resume) => {
      let open = round.length
      let outcome: Exit.Exit<unknown, ClientError> = Exit.void
      const onResult: OnResult = (job, result) => {
        if (Option.exists(Exit.findErrorOption(result), isCurable)) {
          round.push(job)
          outcome = result
        } else end(job, result)
        if (--open === 0) resume(outcome)
      }
      for (const job of round.splice(0)) producer.enqueue(name, Object.assign(job, { owner, onResult }))
    })

  const sendRound = Effect.flatMap(Queue.takeAll(waiting), (round) =>
    Effect.catchCause(
      setup.before(() => Effect.flatMap(owners.current, (owner) => store(round, owner))),
      (cause) =>
        Effect.sync(() => {
          for (const job of round) end(job, Exit.failCause(cause))
        })
    )
  )
  Fiber.runIn(Effect.runFork(Effect.forever(sendRound)), scope)
  delays.standIn(topic)
  return (job) => void Queue.offerUnsafe(waiting, job)
}
