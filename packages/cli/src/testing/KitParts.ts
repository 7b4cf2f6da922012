/** Puts the parts of the kit together. */
import type { Harness } from "@chronik-effect/server/testing/Harness.ts"
import { makeFaults } from "./FaultBuilder.ts"
import type { Kit } from "./Kit.ts"
import { makeRequests } from "./Requests.ts"

export const makeKit = (harness: Harness): Kit => ({
  ...makeRequests(harness),
  faults: makeFaults(harness),
  brokers: harness.nodes.flatMap(({ running }) => running?.bootstrap ?? [])
})
