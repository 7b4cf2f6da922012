/**
 * Builds the admin clients into `dist/admin`, separately from the broker, so that their users do not load the broker.
 *
 * ```
 * index.js                   the Effect client and the RPC group; imports the caller's effect
 * promises.js, promises.cjs  the promise client, with its own copy of effect
 * command.cjs                the client of the command line, with its own copy of effect
 * ```
 */
import { join } from "node:path"
import { type Plugin, rolldown } from "rolldown"
import { realTime } from "./buildTimers.ts"

const SOURCE = join(import.meta.dirname, "src/admin")

/** `NodeHttpClient` imports these modules on demand, for undici and WebSockets. The command line uses neither. */
const UNUSED_IMPORTS = /^\.\/(Undici|internal\/upgrade)\.js$/

const withoutUnusedImports: Plugin = {
  name: "without-unused-imports",
  resolveId: (id) => (UNUSED_IMPORTS.test(id) ? "\0unused" : undefined),
  load: (id) => (id === "\0unused" ? "export {}" : undefined)
}

/** Resolves the program's import of its admin client to `command.cjs`. All of its importers are in `dist/chunks`. */
export const separateClient: Plugin = {
  name: "separate-client",
  resolveId: (id) => (id.endsWith("/admin/NodeClient.ts") ? { id: "../admin/command.cjs", external: true } : undefined)
}

/** Returns the ids of the bundled modules, for the license notices. */
export async function buildAdmin(out: string): Promise<ReadonlyArray<string>> {
  const effects = await rolldown({ input: join(SOURCE, "index.ts"), external: [/^effect(\/|$)/], logLevel: "warn" })
  await effects.write({ file: join(out, "index.js"), format: "esm", comments: false })
  await effects.close()
  const promises = await rolldown({
    input: join(SOURCE, "promises.ts"),
    plugins: [realTime],
    treeshake: { propertyReadSideEffects: false },
    logLevel: "warn"
  })
  const minify = { compress: true, mangle: false, codegen: { removeWhitespace: true, asciiOnly: true } }
  await promises.write({ file: join(out, "promises.js"), format: "esm", minify, comments: false })
  const { output } = await promises.write({ file: join(out, "promises.cjs"), format: "cjs", minify, comments: false })
  await promises.close()
  const command = await rolldown({
    input: join(SOURCE, "NodeClient.ts"),
    platform: "node",
    plugins: [withoutUnusedImports],
    treeshake: { propertyReadSideEffects: false },
    logLevel: "warn"
  })
  const file = join(out, "command.cjs")
  const written = await command.write({ file, format: "cjs", codeSplitting: false, minify, comments: false })
  await command.close()
  return [...output[0].moduleIds, ...written.output[0].moduleIds]
}
