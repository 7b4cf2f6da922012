/**
 * Applies each mutation and checks that the simulator detects it. Fails if a mutation is not detected within its seeds, or if its
 * text no longer matches the source.
 *
 *   npm run simulate:mutations -- [--server] [--only name] [--part 1/8] [--processes 2]
 */
import { availableParallelism } from "node:os"
import { parseArgs } from "node:util"
import { inPart } from "../../ci/Part.ts"
import { DEFAULT_WORLD, SERVER_WORLD } from "../hunt/Jobs.ts"
import { isGood, renderResult, tryMutations } from "./Harness.ts"
import { SERVER_MUTATIONS } from "./mutations/server.ts"
import { MUTATIONS } from "./mutations.ts"

const { values } = parseArgs({
  options: {
    server: { type: "boolean", default: false },
    only: { type: "string" },
    part: { type: "string", default: "1/1" },
    processes: { type: "string", default: String(availableParallelism()) }
  }
})

const all = values.server ? SERVER_MUTATIONS : MUTATIONS
const chosen = all.filter(
  (mutation) => (values.only === undefined || mutation.name === values.only) && inPart(values.part)(mutation.name)
)
if (chosen.length === 0) {
  console.error("No mutation matches. --only takes the exact name of a mutation.")
  process.exit(2)
}

// The exit handler kills the child processes, and it does not run on a signal.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1))

const startedMs = performance.now()
const results = await tryMutations(
  values.server ? SERVER_WORLD : DEFAULT_WORLD,
  chosen,
  Number(values.processes),
  (result) => console.log(renderResult(result))
)
const bad = results.filter((result) => !isGood(result))
const seconds = (performance.now() - startedMs) / 1_000
console.log(`${results.length} mutations, ${bad.length} undetected or unsound, ${seconds.toFixed(1)} s`)
process.exitCode = bad.length > 0 ? 1 : 0
