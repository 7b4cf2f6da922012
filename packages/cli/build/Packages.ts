/** Finds the npm packages that a list of bundled modules belongs to. */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { posixId } from "./Checks.ts"

export interface Manifest {
  readonly name: string
  readonly version: string
  /** An SPDX expression. */
  readonly license?: string
}

export interface BundledPackage {
  readonly folder: string
  readonly manifest: Manifest
  /** The paths of its modules in the bundle. */
  readonly modules: ReadonlyArray<string>
}

export const readManifest = (folder: string): Manifest => JSON.parse(readFileSync(join(folder, "package.json"), "utf8"))

const folderOf = (moduleId: string): string | undefined =>
  /^([^\0]*\/node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(posixId(moduleId))?.[1]

export function packagesOf(moduleIds: Iterable<string>): ReadonlyArray<BundledPackage> {
  const byFolder = Map.groupBy([...moduleIds].sort(), folderOf)
  return [...byFolder].flatMap(([folder, modules]) =>
    folder ? { folder, manifest: readManifest(folder), modules } : []
  )
}
