/**
 * `ready`: for scripts that start a broker in the background. Every other command that talks to a cluster waits in the same way.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { brokerError } from "@chronik-effect/server/client/kafka/ClientError.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../args/Command.ts"
import { print } from "./Flags.ts"
import { bootstrapOf, withClient } from "./WithClient.ts"

export async function ready(parsed: Parsed): Promise<number> {
  await withClient(parsed, (client) =>
    client.atAny(() =>
      Effect.filterOrFail(
        client.metadata([]),
        ({ controllerId }) => controllerId >= 0,
        () => brokerError(ErrorCode.NOT_CONTROLLER, "Looking for a controller", "no broker that responds has one")
      )
    )
  )
  print(`A broker serves at ${bootstrapOf(parsed)}.`)
  return 0
}
