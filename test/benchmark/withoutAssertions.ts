/**
 * Removes the assertions, including their conditions, from the core modules as they load. Compare a run with and
 * without this hook to see what they cost.
 *
 *   node --import ./test/benchmark/withoutAssertions.ts test/benchmark/machines.ts
 */
import { registerHooks } from "node:module"

registerHooks({
  load: (url, context, nextLoad) => {
    const loaded = nextLoad(url, context)
    if (!url.includes("/packages/core/src/") || loaded.source === undefined) return loaded
    const source =
      typeof loaded.source === "string" ? loaded.source : new TextDecoder().decode(loaded.source as Uint8Array)
    // This matches statements only. After `false &&`, neither the condition nor the message is evaluated.
    return { ...loaded, source: source.replaceAll(/^(\s*)assert\(/gm, "$1false && assert(") }
  }
})
