/**
 * `ready`: waits for a broker, for scripts that start one in the background. Every other cluster command waits in the
 * same way.
 */

import { brokerError } from "@chronik-effect/client/connection/ClientError.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { print } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { bootstrapOf, withClient } from "../../connect/WithClient.ts"

export async function ready(parsed: Parsed): Promise<number> {
  await withClient(parsed, (client) =>
    client.retry(() =>
      Effect.filterOrFail(
        client.metadata([]),
        ({ controllerId }) => controllerId >= 0,
        () => brokerError(ErrorCode.NOT_CONTROLLER, "Looking for a controller", "no responding broker has one")
      )
    )
  )
  print(`A broker is ready at ${bootstrapOf(parsed)}.`)
  return 0
}
