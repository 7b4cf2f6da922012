import { syncBuiltinESMExports } from "node:module"

/** Makes this process report another number of cores. Call it before the first broker starts. */
export function reportCores(count: number): void {
  Object.assign(process.getBuiltinModule("node:os"), { availableParallelism: () => count })
  syncBuiltinESMExports()
}
