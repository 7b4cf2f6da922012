import { Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import { Effect } from "effect"

/** Returns the total number of restarts of the live fibers with this name. */
export const restartsOf = (name: string): Effect.Effect<number, never, Fibers> =>
  Effect.map(Fibers, ({ entries }) =>
    [...entries].reduce((sum, entry) => sum + (entry.options.name === name ? entry.restarts : 0), 0)
  )
