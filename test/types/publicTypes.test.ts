/** The built declarations of every entry point, as a user's compiler sees them. */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import { CALLS } from "chronik-effect/admin/promises"
import { API, type Diagnostic, type Project } from "typescript/sync"
import { afterAll, beforeAll, expect, it } from "vitest"
import { compile, copyProgram } from "../releases/Programs.ts"
import { makeModuleFolder } from "../releases/Project.ts"
import { LAUNCHER } from "../support/Launcher.ts"
import { REPOSITORY } from "../tidy/Source.ts"
import { ADMIN_CLIENTS, IMPORTS, INVALID, VALID } from "./Programs.ts"
import { declaredAnys, returnedAnys, unnameable } from "./TypeWalk.ts"

const PLANTED = `
import type { Missing } from "./missing.js"
type Parsed = ReturnType<typeof JSON.parse>
export interface Row { readonly direct: any; readonly strict: unknown }
export interface Options { readonly aliased: Parsed; readonly onRow: (row: Omit<Row, "strict">) => void }
export declare const load: (options: Options) => Promise<Row>
export declare const list: () => AsyncIterable<{ readonly lost: Missing; readonly rows: Array<any> }>
`

let folder: string
let api: API
let project: Project
let entries: ReadonlyArray<string>

const inFolder = (name: string): string => join(folder, "app", name)
const fileOf = (program: string): string => inFolder(`${program.replace(/\W+/g, "-")}.ts`)
const isPublished = (path: string): boolean => path.includes("/node_modules/chronik-effect/")
const textOf = ({ text, messageChain = [] }: Diagnostic): string => [text, ...messageChain.map(textOf)].join("\n")
const errorsIn = (file: string): ReadonlyArray<string> =>
  [...project.program.getSyntacticDiagnostics(file), ...project.program.getSemanticDiagnostics(file)].map(textOf)

/** Compiles a file by itself, because another file's imports would make more types nameable. */
const projectOf = (file: string): Project =>
  api.createProgram([file], api.parseConfigFile(inFolder("tsconfig.json")).options).getProject()

function declarationErrorsIn(file: string): ReadonlyArray<string> {
  const { program } = projectOf(file)
  return [...program.getSemanticDiagnostics(file), ...program.getDeclarationDiagnostics(file)].map(textOf)
}

/** Installs the bundle, and returns the declaration files of its entry points. */
function install(modules: string): ReadonlyArray<string> {
  const installed = join(modules, "chronik-effect")
  const manifest = readFileSync(join(REPOSITORY, "package.json"), "utf8")
  mkdirSync(installed, { recursive: true })
  writeFileSync(join(installed, "package.json"), manifest)
  cpSync(join(dirname(LAUNCHER), "../dist"), join(installed, "packages/cli/dist"), { recursive: true })
  for (const name of ["effect", "vitest", "kafkajs", "@effect", "@types"]) {
    symlinkSync(join(REPOSITORY, "node_modules", name), join(modules, name), "junction")
  }
  const types = JSON.stringify(JSON.parse(manifest).exports).match(/[^"]+\.d\.c?ts/g)!
  return types.map((path) => join(installed, path))
}

beforeAll(() => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), "chronik-public-types-")))
  entries = install(join(folder, "node_modules"))
  const cwd = makeModuleFolder(inFolder(""), { declaration: true })
  const programs = [...Object.entries(VALID), ...Object.entries(INVALID).map(([name, [text]]) => [name, text] as const)]
  for (const [name, text] of programs) writeFileSync(fileOf(name), IMPORTS + text)
  writeFileSync(inFolder("planted.d.ts"), PLANTED)
  api = new API({ cwd })
  const { options, fileNames } = api.parseConfigFile(inFolder("tsconfig.json"))
  project = api.createProgram([...entries, ...fileNames], options).getProject()
})

afterAll(() => {
  api.close()
  rmSync(folder, { recursive: true })
})

it("no published name has the type any", () => {
  expect(declaredAnys(project, isPublished)).toEqual([])
})

it("nothing that an entry point returns has the type any", () => {
  expect(returnedAnys(project, entries, isPublished)).toEqual([])
})

it("a program that imports one entry point can name every type that it reaches", () => {
  const missing = entries.flatMap((entry) => {
    const alone = projectOf(entry)
    const loaded = alone.program.getSourceFileNames().filter((file) => entries.includes(file))
    return unnameable(alone, { entry, loaded }, isPublished).map((line) => `${entry.split("/dist/")[1]}: ${line}`)
  })
  expect(missing).toEqual([])
})

it.each(Object.keys(ADMIN_CLIENTS))("a program with declarations can export every admin call of %s", (entry) => {
  const file = fileOf(`calls of ${entry}`)
  const calls = Object.keys(CALLS).map((name) => `export const { ${name} } = admin`)
  writeFileSync(file, [ADMIN_CLIENTS[entry], ...calls].join("\n"))
  expect(declarationErrorsIn(file)).toEqual([])
})

it("the walk finds a planted type that its entry point does not export", () => {
  const entry = inFolder("entry.d.ts")
  writeFileSync(entry, 'export { load, type Options } from "./planted.js"')
  const isPlanted = (path: string): boolean => path.endsWith("/planted.d.ts")
  expect(unnameable(projectOf(entry), { entry, loaded: [entry] }, isPlanted)).toEqual(["Row, in load()"])
})

it("both walks find a planted any", () => {
  const isPlanted = (path: string): boolean => path.endsWith("/planted.d.ts")
  expect(declaredAnys(project, isPlanted)).toEqual([
    "Options.aliased",
    "Parsed",
    "Row.direct",
    "list.lost",
    "list.rows"
  ])
  expect(returnedAnys(project, [inFolder("planted.d.ts")], isPlanted)).toEqual([
    "list().lost",
    "load().direct",
    "load(options).onRow(row).direct"
  ])
})

it("the whole program of the previous release compiles with declarations", () => {
  expect(compile(copyProgram(join(folder, "released")))).toBe("")
})

it.each(Object.keys(VALID))("the compiler accepts %s", (name) => {
  expect(errorsIn(fileOf(name))).toEqual([])
})

it.each(Object.entries(INVALID))("the compiler rejects %s", (name, [, message]) => {
  expect(errorsIn(fileOf(name))).toEqual([expect.stringContaining(message)])
})
