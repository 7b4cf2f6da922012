/** A user's project with today's packed package, the test runners, and the oldest supported version of Effect. */
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { npmInstall, REPOSITORY } from "../install/InstallEnvironment.ts"
import { pack } from "../install/Pack.ts"

export const NODE = dirname(process.execPath)
export const TSC = join(REPOSITORY, "node_modules/typescript/bin/tsc")

export async function installProject(folder: string): Promise<string> {
  cpSync(join(REPOSITORY, "test/install/projects/package.json"), join(folder, "package.json"))
  await npmInstall(folder, NODE, await pack(folder))
  return folder
}

/** Installs a release's bundle. It gets a version of its own, because `tsc` takes two packages of one version for one. */
export function installRelease(checkout: string, project: string, name: string): void {
  const folder = join(project, "node_modules", name)
  const dist = join(checkout, "packages/cli/dist")
  cpSync(dist, join(folder, "packages/cli/dist"), { recursive: true })
  const manifest = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8"))
  writeFileSync(join(folder, "package.json"), JSON.stringify({ ...manifest, name, version: "0.0.0-released" }))
}

/** Creates a folder for ES modules that `tsc` checks strictly. `more` has further compiler options. */
export function makeModuleFolder(folder: string, more: object = {}): string {
  const compilerOptions = {
    strict: true,
    noEmit: true,
    ...more,
    skipLibCheck: true,
    module: "nodenext",
    target: "esnext",
    lib: ["esnext"],
    types: ["node"]
  }
  mkdirSync(folder)
  writeFileSync(join(folder, "package.json"), JSON.stringify({ type: "module" }))
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions }))
  return folder
}
