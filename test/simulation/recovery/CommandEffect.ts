/** Stands in for `effect/Effect` in the commands, and runs their programs in a simulated process. */
import { Cause, type Effect, Exit } from "effect"
import { shell } from "./Shell.ts"

export * from "effect/Effect"

export const runPromiseExit = async <A, E>(program: Effect.Effect<A, E>): Promise<Exit.Exit<A, E>> =>
  shell().runProgram(program)

export async function runPromise<A, E>(program: Effect.Effect<A, E>): Promise<A> {
  const exit = await runPromiseExit(program)
  if (Exit.isFailure(exit)) throw Cause.squash(exit.cause)
  return exit.value
}
