/** Stores the delayed jobs of one topic in its wait topic. The jobs that arrive during one round form the next. */

import { needing } from "@chronik-effect/client/admin/Denials.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import type { KeptTopics } from "@chronik-effect/client/jobs/KeptJobs.ts"
import { Owners } from "@chronik-effect/client/jobs/Owners.ts"
import { withTaskAdvice } from "@chronik-effect/client/jobs/TaskAdvice.ts"
import { ensureWaitTopic, growLike, requireAccess, sameSize } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { ensureTopic } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { NextRound } from "@chronik-effect/client/produce/Withdrawals.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Latch from "effect/Latch"
import * as Option from "effect/Option"
import type * as Scope from "effect/Scope"
import type { Delays } from "../mover/Delays.ts"
import { isCurable, Setup } from "../topics/Setup.ts"
import type { OnResult, PendingJob } from "./PendingJob.ts"

export interface SenderContext {
  readonly delays: Delays
  readonly kept: KeptTopics
  readonly scope: Scope.Scope
  /** Called when a wait topic is ready, so that the queue's workers find it at once. */
  readonly onWaitTopic: () => void
}

/** Returns the function that takes a job. */
export function delayedSends(
  { delays, kept, scope, onWaitTopic }: SenderContext,
  topic: string,
  onEnd: OnResult
): (job: PendingJob) => void {
  const { client, producer } = delays
  const name = waitTopicOf(topic)
  const advise = (error: ClientError): ClientError =>
    withTaskAdvice({ principal: client.principal, task: "send", topics: [topic] }, error)
  const end: OnResult = (job, result) => onEnd(job, Exit.mapError(result, advise))
  const ensured = ensureTopic(client, topic, { jobs: true }).pipe(needing(client, onTopic("WRITE", topic)))
  const renewed = Effect.flatMap(ensured, (found) =>
    Effect.andThen(requireAccess(client, topic, "Write"), kept.renew(found))
  )
  const steps = [renewed, ensureWaitTopic(client, topic)]
  /** The jobs of the current round that the producer does not have. */
  let round: Array<PendingJob> = []
  const whileWanted = (work: Effect.Effect<unknown, ClientError>): Effect.Effect<unknown, ClientError> =>
    Effect.suspend(() => producer.withdrawals.whileWanted(round, work))
  const prepare = whileWanted(Effect.map(Effect.all(steps), onWaitTopic))
  const setup = new Setup(prepare, whileWanted(growLike(client, topic, name, sameSize)), scope)
  const owners = new Owners(client, topic, name)
  const waiting = new NextRound<PendingJob>((jobs) => jobs.filter((job) => !job.isWithdrawn))
  const arrived = Latch.makeUnsafe()

  /** Fails if jobs remain in `round`, for which the topic must be created or must grow. */
  const store = (owner: string | undefined): Effect.Effect<unknown, ClientError> =>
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

  // The question for the owner also shows whether the topic was created again.
  const keptOwner = Effect.tap(owners.current, whileWanted(kept.add({ name: topic })))
  // The jobs that are sent in one tick share a round.
  const sendRound = Effect.flatMap(Effect.andThen(arrived.await, Effect.yieldNow), () => {
    arrived.closeUnsafe()
    round = waiting.take()
    if (round.length === 0) return Effect.void
    return Effect.catchCause(
      setup.before(() => Effect.flatMap(keptOwner, store)),
      (cause) =>
        Effect.sync(() => {
          for (const job of round.splice(0)) end(job, Exit.failCause(cause))
        })
    )
  })
  Fiber.runIn(Effect.runFork(Effect.forever(sendRound)), scope)
  delays.standIn(topic)
  return (job) => {
    waiting.add(job)
    arrived.openUnsafe()
  }
}
