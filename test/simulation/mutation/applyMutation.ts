/** Applies a mutation to its files as they are loaded. Must be loaded first, with `node --import`. */
import { registerHooks } from "node:module"
import { pathToFileURL } from "node:url"
import { editsOf, MUTATION_VARIABLE, type Mutation, mutateFile, ROOT } from "./Mutation.ts"
import { markMutated } from "./mutated.ts"

const mutation = JSON.parse(process.env[MUTATION_VARIABLE] ?? "null") as Mutation | null
if (mutation === null) throw new Error(`${MUTATION_VARIABLE} holds no mutation`)
/** The edits by file URL. An entry is removed when its file has been loaded. */
const targets = Map.groupBy(editsOf(mutation), (edit) => pathToFileURL(ROOT + edit.file).href)

registerHooks({
  load: (url, context, nextLoad) => {
    const loaded = nextLoad(url, context)
    const edits = targets.get(url)
    if (edits === undefined) return loaded
    const { source } = loaded
    if (source === undefined || source === null) throw new Error(`${url} was loaded without its source`)
    const text = typeof source === "string" ? source : new TextDecoder().decode(source)
    const mutated = mutateFile(text, edits)
    if ("problem" in mutated) throw new Error(mutated.problem)
    targets.delete(url)
    if (targets.size === 0) markMutated()
    return { ...loaded, source: mutated.text }
  }
})
