/** Puts the connections of a node's own Kafka clients into its supervision tree. */
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { Effect, Scope } from "effect"
import type { Observability } from "../observe/Observability.ts"
import { supervise } from "./Supervisor.ts"

export const superviseConnection = (
  connection: Connection
): Effect.Effect<unknown, never, Scope.Scope | Observability> => {
  // The node's own client reaches it in process, under a placeholder host in the `.invalid` domain.
  const broker = connection.address.includes(".invalid:") ? "this node" : connection.address
  return supervise(
    {
      name: `client connection to ${broker}`,
      part: "clients",
      waits: { deferred: "a request to send" },
      waitsFor: () => (connection.isWaiting ? `${broker} has not responded` : undefined),
      restart: "never"
    },
    connection.watch
  )
}
