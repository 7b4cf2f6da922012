/** A standalone node or a cluster of real processes, on copies of data directories that are a year old. */
import { execFile } from "node:child_process"
import { hash } from "node:crypto"
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, statSync } from "node:fs"
import { join, resolve } from "node:path"
import { promisify } from "node:util"
import { FORMATS } from "@chronik-effect/core/metadata/Formats.ts"
import { NODES, Nodes, type NodesOptions } from "../support/cluster/Nodes.ts"
import type { Age } from "./OldHistory.ts"
import type { OldLog } from "./OldLogs.ts"

const CACHE = resolve(import.meta.dirname, "../../.cache/old")
const BUILDER = join(import.meta.dirname, "buildOld.ts")
/** The abandoned producers expire after a day. */
const CACHED_MS_MAX = 12 * 3_600_000

/** Returns the directory that holds one data directory per node, and builds it if necessary. */
const cached = async (age: Age, count: number): Promise<string> => {
  const sources = ["buildOld.ts", "OldHistory.ts", "OldLogs.ts"].map((name) =>
    readFileSync(join(import.meta.dirname, name), "utf8")
  )
  const directory = join(CACHE, `${hash("sha1", JSON.stringify([age, FORMATS, sources])).slice(0, 12)}-${count}`)
  const builtMs = statSync(join(directory, "logs.json"), { throwIfNoEntry: false })?.mtimeMs ?? 0
  if (Date.now() - builtMs < CACHED_MS_MAX) return directory
  rmSync(directory, { recursive: true, force: true })
  mkdirSync(CACHE, { recursive: true })
  const draft = mkdtempSync(`${directory}-draft-`)
  try {
    if (count > 1) cpSync(await cached(age, 1), draft, { recursive: true })
    await promisify(execFile)(process.execPath, [BUILDER, draft, String(count), JSON.stringify(age)])
    // Another test file may have finished the same build first.
    if (!existsSync(directory)) renameSync(draft, directory)
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
  return directory
}

export interface OldNodes {
  /** The caller starts them, and disposes of them. */
  readonly nodes: Nodes
  readonly logs: ReadonlyArray<OldLog>
}

export const makeOldNodes = async (age: Age, options: Partial<NodesOptions> = {}): Promise<OldNodes> => {
  const directory = await cached(age, options.count ?? NODES)
  const nodes = await Nodes.make({ links: false, ...options })
  for (const [i, { dataDir }] of nodes.processes.entries()) {
    cpSync(join(directory, String(i + 1)), dataDir, { recursive: true })
  }
  return { nodes, logs: JSON.parse(readFileSync(join(directory, "logs.json"), "utf8")) }
}
