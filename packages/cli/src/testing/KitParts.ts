/** Puts the parts of the kit together. */
import type { Harness } from "@chronik-effect/server/testing/Harness.ts"
import { kitCall } from "./Calls.ts"
import { makeClock } from "./ClockCalls.ts"
import { makeFaults } from "./FaultBuilder.ts"
import type { Kit } from "./Kit.ts"
import { makeProduce } from "./Produce.ts"
import { makeRequests } from "./Requests.ts"
import { topicOf } from "./Topic.ts"

export const makeKit = (harness: Harness): Kit => ({
  clock: makeClock(harness),
  brokers: harness.nodes.flatMap(({ running }) => running?.bootstrap ?? []),
  ...makeRequests(harness),
  faults: makeFaults(harness),
  produce: makeProduce(harness),
  topic: (name) => topicOf(harness, name),
  reset: kitCall(harness, () => harness.reset())
})
