/** A sync that has nothing to repair, while the probe of node 2 fails. */
import { PeerUnavailable } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { Effect, Semaphore } from "effect"
import { expect, it } from "vitest"
import { auditedSync, type SyncParts } from "../../../src/archive/proof/Sync.ts"
import { imageOf } from "../../progress/SurveyedNode.ts"

function sync(reason: PeerUnavailable["reason"]): Promise<void> {
  const journal = { timeline: {}, warnings: { all: [] }, lost: { entries: false }, findings: { repairable: [] } }
  const failure = Effect.fail(new PeerUnavailable({ reason, message: reason }))
  // The cast omits the store, which the audit of a journal without a head does not use.
  const parts = {
    nodeId: 1,
    metadata: { image: () => imageOf({}) },
    journal: () => journal,
    round: Effect.succeed(null),
    turn: Semaphore.makeUnsafe(1),
    call: (node: number) => (node === 2 ? failure : Effect.succeed({ problem: null }))
  }
  return Effect.runPromise(auditedSync(parts as unknown as SyncParts))
}

it.each(["unreachable", "silent", "lost"] as const)("fails if a node that is up is %s", async (reason) => {
  await expect(sync(reason)).rejects.toMatchObject({ reason: { _tag: "node-unchecked", node: 2 } })
})

it("skips a node that runs without --archive", async () => {
  await expect(sync("rejected")).resolves.toBeUndefined()
})
