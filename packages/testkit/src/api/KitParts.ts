/** Puts the parts of the kit together. */
import type { Harness } from "../harness/Harness.ts"
import { report } from "../operations/Report.ts"
import { kitCall } from "./Calls.ts"
import { makeClock } from "./ClockCalls.ts"
import { makeFaults } from "./FaultBuilder.ts"
import { groupOf } from "./Group.ts"
import type { Kit } from "./Kit.ts"
import { makeProduce } from "./Produce.ts"
import { makeRequests } from "./Requests.ts"
import { makeRegisterSchema } from "./Schemas.ts"
import { topicOf } from "./Topic.ts"

export const makeKit = (harness: Harness): Kit => ({
  clock: makeClock(harness),
  brokers: harness.nodes.flatMap(({ running }) => running?.bootstrap ?? []),
  ...makeRequests(harness),
  faults: makeFaults(harness),
  produce: makeProduce(harness),
  registerSchema: makeRegisterSchema(harness),
  topic: (name) => topicOf(harness, name),
  group: (id) => groupOf(harness, id),
  report: kitCall(harness, () => report(harness)),
  reset: kitCall(harness, () => harness.reset())
})
