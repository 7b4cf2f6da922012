/** The `api` filter of the trace calls. */
import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { Effect } from "effect"

/** Returns the key of an API name, ignoring case. */
export const keyOf = (api: string | undefined): Effect.Effect<number | undefined, InvalidInput> => {
  if (api === undefined) return Effect.succeed(undefined)
  const found = [...apis.values()].find(({ name }) => name.toLowerCase() === api.toLowerCase())
  if (found !== undefined) return Effect.succeed(found.key)
  const message = `Unknown API "${api}". Use one of Kafka's API names, such as Produce, Fetch or CreateTopics.`
  return Effect.fail(new InvalidInput({ message }))
}
