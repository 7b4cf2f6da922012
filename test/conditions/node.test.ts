import { NODE_CONDITIONS } from "@chronik-effect/core/conditions/NodeConditions.ts"
import { Peers } from "@chronik-effect/server/peer/Peers.ts"
import { Context } from "effect"
import { expect, it } from "vitest"
import { Site } from "../support/Site.ts"
import { testCases } from "./Cases.ts"
import { NODE_CASES } from "./NodeCases.ts"

it("a cluster has none of these conditions while it starts, loses a node and gets it back", async () => {
  await using site = new Site()
  const seen = new Set<string>()
  const codes = async (): Promise<ReadonlyArray<string>> => {
    const found = (await site.node().admin.cluster()).conditions!.map(({ code }) => code)
    for (const code of found) seen.add(code)
    // The nodes share this process, so on a busy host the start of one can silence the others.
    return found.filter((code) => code !== "session-extended")
  }
  await site.startCluster()
  await expect.poll(codes).toEqual([])
  await site.stop(3)
  // The links to the stopped node must be down for as long as those of an unreachable node.
  const hasOutage = () => Context.getUnsafe(site.node().services, Peers).outages().length > 0
  await expect.poll(async () => (await codes()).includes("down") && hasOutage()).toBe(true)
  await codes()
  await site.start({ nodeId: 3 })
  await expect.poll(codes).toEqual([])
  expect([...seen].filter((code) => code in NODE_CONDITIONS)).toEqual([])
})

testCases(NODE_CASES)
