/**
 * Puts the real commands into the simulation. They get its clock and network through `CommandEffect.ts`, and its buckets
 * through `CommandStores.ts`. This module must be loaded before the product's.
 */
import { registerHooks } from "node:module"

const STORES = new URL("./CommandStores.ts", import.meta.url).href
const EFFECT = new URL("./CommandEffect.ts", import.meta.url).href
const FRONT_END = /\/packages\/(cli\/src|platform\/src\/input)\//

registerHooks({
  resolve: (specifier, context, next) => {
    const { parentURL = "" } = context
    if (specifier === "effect/Effect" && FRONT_END.test(parentURL)) return next(EFFECT, context)
    const found = next(specifier, context)
    return found.url.endsWith("/transfer/src/objects/Open.ts") && parentURL !== STORES ? next(STORES, context) : found
  }
})
