/** Starts the fiber that times out a connection's requests. A node replaces the default, to supervise the fiber. */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import type { Connection } from "./Connection.ts"

export type StartWatch = (connection: Connection) => Effect.Effect<unknown, never, Scope.Scope>

export const ConnectionWatch: Context.Reference<StartWatch> = Context.Reference("chronik/client/ConnectionWatch", {
  defaultValue: (): StartWatch => (connection) =>
    Effect.forkScoped(Effect.tapDefect(connection.watch, Effect.logError), { startImmediately: true })
})
