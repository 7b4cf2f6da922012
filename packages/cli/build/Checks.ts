/** Checks what the chunks of the bundle import, and what each entry loads at startup. */
import { builtinModules } from "node:module"
import type { OutputChunk } from "rolldown"

/** Optional native addons, loaded if they are installed. */
export const NATIVE_EXTRAS = ["msgpackr-extract"]

/** Returns a module id with forward slashes, which the patterns of the build expect on Windows too. */
export const posixId = (id: string): string => id.replaceAll("\\", "/")

/** Code that is loaded only on demand. A single static import would be enough to break that. */
const ON_DEMAND = {
  "effect/Schema": /\/effect\/dist\/Schema\.js$/,
  "effect's streams": /\/effect\/dist\/Stream\.js$/,
  "the cluster": /\/server\/src\/(Cluster\.ts$|peer\/PeerLink)/,
  "the admin server": /\/server\/src\/admin\/AdminServer\.ts$/,
  "the schema registry": /\/packages\/schemas\/src\/(?!records\/Fram)|\/server\/src\/registry\//,
  "AWS's credential provider": /\/AwsThreadSource\.ts$|\/node_modules\/@(aws-sdk|smithy)\//,
  "the test kit": /\/packages\/testkit\//
}

export function checkImports(chunks: ReadonlyArray<OutputChunk>): void {
  const own = new Set([...chunks.map((chunk) => chunk.fileName), "../admin/command.cjs"])
  for (const chunk of chunks) {
    if (/\bSchema_exports\b/.test(chunk.code))
      throw new Error(
        `${chunk.fileName} has all of Effect's Schema module, which is slow to load, because a source file uses it ` +
          'as an object. Import the names from "effect/Schema" instead of destructuring it.'
      )
    for (const name of [...chunk.imports, ...chunk.dynamicImports]) {
      const known =
        own.has(name) || name.startsWith("node:") || builtinModules.includes(name) || NATIVE_EXTRAS.includes(name)
      if (!known) throw new Error(`${chunk.fileName} still imports "${name}": the package would need a dependency.`)
    }
  }
}

/** Returns the modules of a chunk and of all chunks that it imports statically. */
function loadedBy(name: string, chunks: ReadonlyArray<OutputChunk>): ReadonlyArray<string> {
  const loaded = new Set(chunks.filter((chunk) => chunk.name === name))
  if (loaded.size === 0) throw new Error(`The bundle has no chunk named ${name}.`)
  for (const { imports } of loaded) {
    for (const chunk of chunks) if (imports.includes(chunk.fileName)) loaded.add(chunk)
  }
  return [...loaded].flatMap(({ moduleIds }) => moduleIds.map(posixId))
}

/** Every node needs the few exceptions, to check its settings and to report that it has no archive. */
const ARCHIVE =
  /\/src\/(archive|objects|import|restore)\/(?!(service\/Archive|Location|Names|Status)\.ts$)|\/node_modules\/aws4/

/** The schemas of the calls between nodes, which every cluster node has to decode. */
const PEER_SCHEMAS = /\/core\/src\/archive\/(Calls|Format|ClusterState)\.ts$/

/** A node without an archive may load any of these chunks. */
function checkArchive(chunks: ReadonlyArray<OutputChunk>): void {
  for (const name of ["line", "node", "embedded", "testing", "Cluster", "AdminServer"]) {
    const found = loadedBy(name, chunks).find((id) => ARCHIVE.test(id) && !PEER_SCHEMAS.test(id))
    if (found !== undefined)
      throw new Error(`The chunk "${name}" would load ${found} without --archive. Import its user dynamically.`)
  }
}

export function checkStart(chunks: ReadonlyArray<OutputChunk>): void {
  checkArchive(chunks)
  for (const name of ["line", "node", "embedded", "testing"]) {
    const modules = loadedBy(name, chunks)
    for (const [code, pattern] of Object.entries(ON_DEMAND)) {
      const found = modules.find((id) => pattern.test(id))
      if (found === undefined || (name === "testing" && code === "the test kit")) continue
      throw new Error(`The chunk "${name}" would load ${code} at startup (${found}). Import its user dynamically.`)
    }
  }
}
