/** The `apply` option of a test broker or a test cluster. */

import { loadForStart, readForStart } from "@chronik-effect/plans/apply/Startup.ts"
import type { FileSource } from "@chronik-effect/plans/apply/StateFile.ts"
import * as Effect from "effect/Effect"
import type { Harness } from "../harness/Harness.ts"
import { withClient } from "../harness/KitClient.ts"
import { warn } from "./Warnings.ts"

/** Reads the file once, so that every reset returns to the same state. */
export function seedFrom(harness: Harness, source: FileSource): () => Promise<void> {
  const apply = loadForStart(readForStart(source), {
    nodesMax: harness.nodes.length,
    skipsAcls: !harness.nodes[0]?.values.broker.get("authorizer.class.name"),
    warn: (message) => warn("apply", message)
  })
  return () => Effect.runPromise(Effect.asVoid(withClient(harness, apply)))
}
