/**
 * A broker in the caller's process that behaves like `serve`. The Effect layers build on it. It loads nothing of
 * the test kit.
 */

import { lacksAdminKey } from "@chronik-effect/server/config/Protection.ts"
import { startStandalone } from "@chronik-effect/server/Standalone.ts"
import type { EmbeddedBroker } from "./broker/EmbeddedBroker.ts"
import { valuesOf } from "./broker/NodeValues.ts"
import type { EmbeddedOptions } from "./broker/Options.ts"
import { embeddedBrokerOf, explained } from "./broker/Started.ts"

export type { EmbeddedBroker, EmbeddedOptions }

/** Starts a broker. Rejects with an `Error` whose message says what is wrong and what to do. */
export async function startEmbedded(options: EmbeddedOptions = {}): Promise<EmbeddedBroker> {
  const values = { ...valuesOf(options), isEmbedded: true }
  const { admin, dataDir, durability } = values
  if (typeof admin !== "object" || !lacksAdminKey(values))
    return embeddedBrokerOf(await explained(startStandalone(values), values))
  const { generateKeys } = await import("./broker/GeneratedKeys.ts")
  const warn = (message: string): void => process.emitWarning(`chronik-effect: ${message}`)
  const generated = generateKeys(durability === "ephemeral" ? undefined : dataDir, warn)
  try {
    const node = await explained(startStandalone({ ...values, admin: { ...admin, generated } }), values)
    return embeddedBrokerOf({ ...node, close: () => node.close().finally(generated.remove) })
  } catch (error) {
    generated.remove()
    throw error
  }
}
