/** Admin handlers for `cluster dev`. They forward commands to the parent process that runs all nodes. */
import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"

const NO_DEV = 'Only the nodes of "chronik-effect cluster dev" accept this command.'

export const devHandlers = Effect.map(NodeConfig, ({ dev }) => ({
  DevNodes: () => (dev === undefined ? Effect.succeed(null) : Effect.promise(() => dev.nodes())),
  DevOrder: Effect.fnUntraced(function* (order: Input<"DevOrder">) {
    if (dev === undefined) return yield* new InvalidInput({ message: NO_DEV })
    const { done, sentence: message } = yield* Effect.promise(() => dev.execute(order))
    return done ? { sentence: message } : yield* new InvalidInput({ message })
  })
}))
