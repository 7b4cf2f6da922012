/** Puts the parts of the kit together. */
import type { Harness } from "@chronik-effect/server/testing/Harness.ts"
import { kitCall } from "./Calls.ts"
import type { Kit } from "./Kit.ts"
import { makeProduce } from "./Produce.ts"
import { topicOf } from "./Topic.ts"

export const makeKit = (harness: Harness): Kit => ({
  brokers: harness.nodes.flatMap(({ running }) => running?.bootstrap ?? []),
  reset: kitCall(harness, () => harness.reset()),
  produce: makeProduce(harness),
  topic: (name) => topicOf(harness, name)
})
