/** A connection to a coordinator that no other call can delay, for the heartbeats of a group's member. */
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import type { ClientError } from "./ClientError.ts"
import type { Connection } from "./Connection.ts"
import type { KafkaClient } from "./KafkaClient.ts"
import { inRole } from "./Silence.ts"

/** Returns a call that keeps a connection to the group's coordinator, and looks for another only after an error. */
export const atOwnConnection = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: string,
  call: (connection: Connection) => Effect.Effect<void, ClientError>
): Effect.fn.Return<Effect.Effect<void, ClientError>, never, Scope.Scope> {
  let scope = Scope.makeUnsafe()
  let own: Connection | undefined
  yield* Effect.addFinalizer((exit) => Scope.close(scope, exit))
  const afterLookup = client.at(
    toGroup(group),
    Effect.fnUntraced(function* ({ address }) {
      if (own?.isOpen !== true || own.address !== address) {
        yield* Scope.close(scope, Exit.void)
        scope = Scope.makeUnsafe()
        const colon = address.lastIndexOf(":")
        own = yield* Scope.provide(
          client.dedicated({ host: address.slice(0, colon), port: Number(address.slice(colon + 1)) }),
          scope
        )
      }
      yield* call(own)
    })
  )
  return Effect.suspend(() =>
    own?.isOpen === true
      ? Effect.catchIf(
          inRole({ _tag: "Coordinator", address: own.address, key: group, of: "group" }, call(own)),
          ({ retriable }) => retriable,
          () => afterLookup
        )
      : afterLookup
  )
})
