/** Makes a bundle use `cli/process/RealTime.ts` instead of the global timers, clocks and `Math.random`, which tests replace. */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import type { Plugin } from "rolldown"
import { transformSync } from "rolldown/utils"

const REAL_TIME = "\0real-time"
const SOURCE = join(import.meta.dirname, "../src/process/RealTime.ts")
const TIMERS = ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "setImmediate", "clearImmediate"]

/** The export of `RealTime.ts` that replaces each global. */
const REPLACEMENTS: ReadonlyArray<readonly [global: string, exported: string]> = [
  ...[...TIMERS, "queueMicrotask"].map((name) => [name, name] as const),
  ["process.nextTick", "nextTick"],
  ["process.hrtime", "hrtime"],
  ["Date.now", "dateNow"],
  ["Math.random", "random"],
  ["performance.now", "performanceNow"]
]

/** How Effect's `Clock` reads `hrtime`. */
const OPTIONAL_HRTIME = "globalThis.process?.hrtime"

export const realTime: Plugin = {
  name: "real-time",
  options: (options) => {
    const inject = REPLACEMENTS.flatMap(([global, exported]) =>
      [global, `globalThis.${global}`].map((use) => [use, [REAL_TIME, exported]])
    )
    return { ...options, transform: { ...options.transform, inject: Object.fromEntries(inject) } }
  },
  resolveId: (id) => (id === REAL_TIME ? id : undefined),
  load: (id) => (id === REAL_TIME ? transformSync(SOURCE, readFileSync(SOURCE, "utf8")).code : undefined),
  transform: {
    filter: { id: /\/effect\/dist\/internal\/effect\.js$/ },
    handler: (code) => {
      if (!code.includes(OPTIONAL_HRTIME)) throw new Error(`Effect's Clock no longer reads ${OPTIONAL_HRTIME}.`)
      return code.replaceAll(OPTIONAL_HRTIME, "process.hrtime")
    }
  }
}
