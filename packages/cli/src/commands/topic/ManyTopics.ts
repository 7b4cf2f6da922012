/** Runs a command on several topics with shared requests. It stops at the first topic that fails. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { changeTogether, readUntilFailure } from "@chronik-effect/plans/engine/Together.ts"
import type { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, type Text, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import { explainUnknownTopic } from "../../connect/UnknownTopic.ts"

type Failure = ClientError | CliFailure

/** Returns the results up to the first topic that fails. The caller uses them, and then runs `ending`. */
export const readEach = Effect.fnUntraced(function* <A>(
  client: KafkaClient,
  names: ReadonlyArray<string>,
  read: (name: string, at: number) => Effect.Effect<A, Failure>
): Effect.fn.Return<{ readonly results: ReadonlyArray<A>; readonly ending: Effect.Effect<void, Failure> }> {
  const { results, failure } = yield* readUntilFailure(names.map(read))
  return {
    results,
    ending: failure ? explainUnknownTopic(client, [names[results.length]!], failure.error) : Effect.void
  }
})

export interface TopicStep {
  readonly name: string
  /** Whether the broker has said that it would accept the change. */
  readonly isAccepted: boolean
  /** Returns the text to print. */
  readonly change: Effect.Effect<Text, Failure>
}

/**
 * Sends neighboring changes together if the broker has accepted them in advance. Any other goes alone, so that its failure
 * stops the later ones. If an accepted change fails after all, the output still has the outcome of each one that was sent.
 */
export const changeEach = Effect.fnUntraced(function* (
  client: KafkaClient,
  steps: ReadonlyArray<TopicStep>
): Effect.fn.Return<void, Failure> {
  const runs: Array<Array<TopicStep>> = []
  for (const [at, step] of steps.entries()) {
    if (step.isAccepted && steps[at - 1]?.isAccepted) runs.at(-1)!.push(step)
    else runs.push([step])
  }
  for (const run of runs) {
    let ending: Effect.Effect<never, Failure> | undefined
    for (const [at, result] of (yield* changeTogether(run.map(({ change }) => change))).entries()) {
      if (result._tag === "Success") print(result.success)
      else if (ending === undefined) ending = explainUnknownTopic(client, [run[at]!.name], result.failure)
      else warn(result.failure.message)
    }
    if (ending !== undefined) return yield* ending
  }
})
