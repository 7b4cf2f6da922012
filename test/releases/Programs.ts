/**
 * Compiles a whole program for the previous release, with `strict` and `declaration`. The folder `program` has a service, its
 * fakes and its tests, as a user of that release writes them. They never run. Change them only by an upgrade step of the changelog.
 */
import { spawnSync } from "node:child_process"
import { cpSync } from "node:fs"
import { join } from "node:path"
import { installRelease, makeModuleFolder, TSC } from "./Project.ts"

const WITH_DECLARATIONS = { noEmit: false, declaration: true, emitDeclarationOnly: true, rootDir: ".", outDir: "out" }

/** Copies the program into a new folder, which must be able to resolve its packages. */
export function copyProgram(folder: string): string {
  cpSync(join(import.meta.dirname, "program"), makeModuleFolder(folder, WITH_DECLARATIONS), { recursive: true })
  return folder
}

/** Returns the compiler's errors. */
export function compile(cwd: string): string {
  const { status, stdout, stderr } = spawnSync(process.execPath, [TSC], { cwd, encoding: "utf8" })
  return status === 0 ? "" : `${stdout}${stderr}` || "The compiler ended without a result."
}

/** The release itself must accept the program, so that a user can take the upgrade steps before the upgrade. */
export function checkProgram(checkout: string, project: string): void {
  const folders = {
    "the release": copyProgram(join(project, "program-on-release")),
    "today's package": copyProgram(join(project, "program"))
  }
  installRelease(checkout, folders["the release"], "chronik-effect")
  const errors = Object.entries(folders).flatMap(([name, folder]) => {
    const text = compile(folder)
    return text === "" ? [] : `With ${name}:\n${text}`
  })
  if (errors.length > 0) throw new Error(`The release's program does not compile.\n${errors.join("\n")}`)
  console.log("The release's program compiles with that release and with today's package.")
}
