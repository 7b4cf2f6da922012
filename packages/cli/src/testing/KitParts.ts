/** Puts the parts of the kit together. */
import type { Harness } from "@chronik-effect/server/testing/Harness.ts"
import { makeFaults } from "./FaultBuilder.ts"
import type { Kit } from "./Kit.ts"
import { makeProduce } from "./Produce.ts"
import { makeRequests } from "./Requests.ts"
import { topicOf } from "./Topic.ts"

export const makeKit = (harness: Harness): Kit => ({
  brokers: harness.nodes.flatMap(({ running }) => running?.bootstrap ?? []),
  ...makeRequests(harness),
  faults: makeFaults(harness),
  produce: makeProduce(harness),
  topic: (name) => topicOf(harness, name)
})
