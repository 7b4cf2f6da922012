/**
 * Builds the admin clients into `dist/admin`, separately from the broker, so that their users do not load the broker.
 *
 * ```
 * index.js      the Effect client and the RPC group; imports the caller's effect
 * promises.js   the promise client in one file, with its own copy of effect
 * promises.cjs  the same client for `require`
 * command.cjs   the client of the command line
 * shared-*.cjs  what the last two have in common, including effect
 * ```
 */
import { join } from "node:path"
import type { InputOptions, Plugin, RenderedChunk } from "rolldown"
import { bundler, NODE_CHECK } from "./Bundler.ts"
import { realTime } from "./Timers.ts"

const SOURCE = join(import.meta.dirname, "../src/exports/admin")
const COMMAND_CLIENT = join(import.meta.dirname, "../../admin/src/NodeClient.ts")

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

export async function buildAdmin(out: string): Promise<void> {
  const effects = await bundler({ input: join(SOURCE, "index.ts"), external: [/^effect(\/|$)/] })
  await effects.write({ file: join(out, "index.js"), format: "esm", postBanner: NODE_CHECK, comments: false })
  await effects.close()
  const options = {
    plugins: [realTime, withoutUnusedImports],
    treeshake: { propertyReadSideEffects: false }
  } satisfies InputOptions
  // Only local variables are renamed, so stack traces stay readable.
  const minify = {
    compress: true,
    mangle: { toplevel: false, keepNames: true },
    codegen: { removeWhitespace: true, asciiOnly: true }
  }
  const input = { promises: join(SOURCE, "promises.ts"), command: COMMAND_CLIENT }
  const promises = await bundler({ ...options, input: input.promises })
  await promises.write({
    file: join(out, "promises.js"),
    format: "esm",
    postBanner: NODE_CHECK,
    minify,
    comments: false
  })
  await promises.close()
  const both = await bundler({ ...options, input, platform: "node" })
  const names = { entryFileNames: "[name].cjs", chunkFileNames: "shared-[hash].cjs" }
  const postBanner = ({ name }: RenderedChunk): string => (name === "promises" ? NODE_CHECK : "")
  await both.write({ dir: out, format: "cjs", ...names, postBanner, minify, comments: false })
  await both.close()
}
