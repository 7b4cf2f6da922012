/**
 * Runs the code convention checks on the whole repository, and tests each check on a deliberate violation.
 */
import { readdirSync, readFileSync } from "node:fs"
import { describe, expect, it } from "vitest"
import { catchProblems } from "./catchChecks.ts"
import * as Checks from "./checks.ts"
import { fileCycleProblems, folderCycleProblems } from "./cycleChecks.ts"
import { inSource, PACKAGES } from "./Layers.ts"
import { listFiles, REPOSITORY, readSource, type Source, sourceOf } from "./Source.ts"
import * as Storage from "./storageChecks.ts"

const everything = listFiles("packages", "test").map(readSource)
const product = everything.filter(({ path }) => Checks.withinAny(path, PACKAGES.map(inSource)))
const paths = everything.map((source) => source.path)
const handlers = listFiles("packages/server/src/handlers")
const messages = listFiles("packages/core/src/protocol/messages")

const fixture = (path: string, text: string): ReadonlyArray<Source> => [sourceOf(path, text)]

describe("the repository", () => {
  it("respects its layers", () => expect(Checks.layerProblems(product)).toEqual([]))
  it("has no import cycles between folders", () => expect(folderCycleProblems(product)).toEqual([]))
  it("has no import cycles between files", () => expect(fileCycleProblems(product)).toEqual([]))
  it("has one folder per command", () => expect(Checks.commandProblems(product)).toEqual([]))
  it("has no public mutable fields in storage", () => expect(Storage.mutableFieldProblems(product)).toEqual([]))
  it("respects the order of the storage folders", () => expect(Storage.folderOrderProblems(product)).toEqual([]))
  it("loads the code for old formats on demand", () => expect(Storage.legacyProblems(product)).toEqual([]))
  it("hides no failed assertion", () => expect(catchProblems(product)).toEqual([]))
  it("keeps core pure", () => expect(Checks.purityProblems(product)).toEqual([]))
  it("imports Node in io folders and front ends only", () => expect(Checks.nodeProblems(product)).toEqual([]))
  it("gets time and randomness through ports", () => expect(Checks.runtimeProblems(product)).toEqual([]))
  it("stores no time from a private clock", () => expect(Checks.stampProblems(product)).toEqual([]))
  it("loads the broker on demand", () => expect(Checks.cliProblems(product)).toEqual([]))
  it("has no file that is too long", () => expect(Checks.sizeProblems(everything)).toEqual([]))
  it("has no function that is too long", () => expect(Checks.functionProblems(everything)).toEqual([]))
  it("names files after their content", () => expect(Checks.nameProblems(paths)).toEqual([]))
  it("names handlers after their messages", () => expect(Checks.handlerProblems(handlers, messages)).toEqual([]))
  it("has no unused exceptions", () => expect(Checks.staleExceptions(everything)).toEqual([]))
  it.each(PACKAGES.filter((name) => name !== "console"))("declares the packages that %s imports", (name) => {
    const { dependencies } = JSON.parse(readFileSync(`${REPOSITORY}/packages/${name}/package.json`, "utf8"))
    const imports = product.filter(({ path }) => Checks.within(path, inSource(name))).flatMap(Checks.importsOf)
    const used = new Set(imports.map(({ target }) => target.split("/")[1]).filter((other) => other !== name))
    expect(new Set(Object.keys(dependencies).flatMap((key) => key.split("@chronik-effect/")[1] ?? []))).toEqual(used)
  })
  it("is actually scanned", () => {
    expect(
      readdirSync(`${REPOSITORY}/packages`)
        .filter((name) => !name.startsWith("."))
        .sort()
    ).toEqual(PACKAGES.toSorted())
    expect(product.length).toBeGreaterThan(50)
    expect(product.flatMap((source) => source.imports).length).toBeGreaterThan(200)
  })
})

const LOW = "packages/core/src/record/X.ts"

describe("layers, on a deliberate violation", () => {
  it.each([
    ["a relative import", 'import { a } from "../metadata/A.ts"'],
    ["a type import", 'import type { A } from "../metadata/A.ts"'],
    ["a package specifier", 'import { a } from "@chronik-effect/core/metadata/A.ts"'],
    ["another package", 'import { a } from "@chronik-effect/server/io/A.ts"'],
    ["a re-export", 'export * from "../metadata/A.ts"'],
    ["a dynamic import", 'export const load = () => import("../metadata/A.ts")']
  ])("detects %s from a higher layer", (_name, text) => {
    expect(Checks.layerProblems(fixture(LOW, text))).toEqual([expect.stringContaining("(layer 2) imports")])
  })

  it("detects a computed import, a folder without a layer, and lets lower and own layers pass", () => {
    expect(Checks.layerProblems(fixture(LOW, "export const load = (name: string) => import(name)"))).toHaveLength(1)
    expect(Checks.layerProblems(fixture("packages/core/src/attic/X.ts", ""))).toHaveLength(1)
    expect(Checks.layerProblems(fixture(LOW, 'import { a } from "../attic/A.ts"'))).toHaveLength(1)
    const fine = 'import { a } from "../base/A.ts"\nimport { b } from "./B.ts"\nimport { c } from "../protocol/C.ts"'
    expect(Checks.layerProblems(fixture(LOW, fine))).toEqual([])
    expect(
      Checks.layerProblems(fixture(LOW, '// import { a } from "../metadata/A.ts"\nconst s = "import(x)"'))
    ).toEqual([])
  })

  /** Each import is written as `from>to`. */
  const importing = (imports: string, root = "cli") =>
    imports.split(" ").map((one) => {
      const [from, to] = one.split(">")
      return sourceOf(inSource(`${root}/${from}.ts`), `import type { A } from "@chronik-effect/${root}/${to}.ts"`)
    })

  it.each([
    ["two folders", "a/A>b/X b/B>a/X"],
    ["five folders", "a/A>b/X b/B>c/X c/C>d/X d/D>e/X e/E>a/X"],
    ["a folder and its subfolder", "a/A>a/b/X a/b/B>a/X"],
    ["two folders, through different subfolders", "a/one/A>b/one/X b/two/B>a/two/X"]
  ])("detects a cycle of %s", (_name, imports) => {
    expect(folderCycleProblems(importing(imports))).toEqual([expect.stringContaining("Import cycle")])
    expect(folderCycleProblems(importing(imports).slice(1))).toEqual([])
    expect(fileCycleProblems(importing(imports))).toEqual([])
  })

  it("detects an import from a higher layer of the command line", () => {
    expect(Checks.layerProblems(importing("settings/A>commands/topic/B"))).toEqual([
      expect.stringContaining("higher layer")
    ])
  })

  it("detects a command that imports another, and one without a definition", () => {
    const problemsOf = (imports: string) => Checks.commandProblems(importing(imports, "cli/commands"))
    expect(problemsOf("a/Definition>b/B")).toEqual([expect.stringContaining("belongs to another command")])
    expect(problemsOf("a/A>a/B")).toEqual([expect.stringContaining("no Definition.ts")])
    expect(problemsOf("a/Definition>a/B")).toEqual([])
  })
})

describe("storage, on a deliberate violation", () => {
  const stored = (path: string, text: string) => sourceOf(`packages/server/src/storage/${path}`, text)

  it.each([
    'import { a } from "./A.ts"',
    'import type { A } from "./A.ts"',
    'type C = import("./A.ts").A',
    'export * from "@chronik-effect/server/storage/log/A.ts"',
    'const load = () => import("./A.ts")'
  ])("detects a cycle that is closed by %s", (text) => {
    const chain = [stored("log/A.ts", 'import "./B.ts"\nimport "./C.ts"'), stored("log/B.ts", 'import "./C.ts"')]
    expect(fileCycleProblems([...chain, stored("log/C.ts", "")])).toEqual([])
    expect(fileCycleProblems([...chain, stored("log/C.ts", text)])).toEqual([
      expect.stringMatching(/A\.ts:1 imports .*B\.ts:1 imports .*C\.ts:1 imports .*A\.ts\./)
    ])
  })

  it.each([
    "size = 0",
    "public size: number | undefined",
    "protected size = 0",
    "static size = 0",
    "abstract size: number",
    "accessor size = 0",
    "size = () => 0",
    "set size(value: number) {}",
    "constructor(public size: number) {}"
  ])("detects the class member %s", (member) => {
    const text = `abstract class A { ${member} }`
    expect(Storage.mutableFieldProblems([stored("log/A.ts", text)])).toEqual([expect.stringContaining("assign size")])
    expect(Storage.mutableFieldProblems(fixture(LOW, text))).toEqual([])
  })

  it("lets readonly and private members, getters and methods pass", () => {
    const text = "class A { readonly a = 0; #b = 0; private c = 0; get d() { return 0 }; set #e(e) {}; f() {} }"
    expect(Storage.mutableFieldProblems([stored("log/A.ts", text)])).toEqual([])
  })

  it("detects an import from a later folder, and a file outside the listed folders", () => {
    const text = 'import type { A } from "../manifest/A.ts"'
    const problemsIn = (path: string) => Storage.folderOrderProblems([stored(path, text)])
    expect(problemsIn("wal/B.ts")).toEqual([expect.stringContaining("only earlier folders")])
    expect(problemsIn("attic/B.ts")).toEqual([expect.stringContaining("STORAGE_FOLDERS")])
    expect([...problemsIn("manifest/B.ts"), ...problemsIn("log/B.ts")]).toEqual([])
  })

  it("detects a static import of the code for old formats", () => {
    const problemsOf = (text: string) => Storage.legacyProblems(fixture("packages/server/src/Layers.ts", text))
    expect(problemsOf('import { a } from "./storage/legacy/A.ts"')).toHaveLength(1)
    expect(problemsOf('import { type A } from "./storage/legacy/A.ts"')).toHaveLength(1)
    expect(problemsOf('const load = () => import("./storage/legacy/A.ts")')).toEqual([])
    expect(Storage.legacyProblems([stored("legacy/B.ts", 'import { a } from "./A.ts"')])).toEqual([])
  })
})

describe("purity, on a deliberate violation", () => {
  it.each([
    'import { readFileSync } from "node:fs"',
    'import { readFileSync } from "fs"',
    'import { Effect } from "effect"',
    'import * as Layer from "effect/Layer"',
    'import { Data, Clock } from "effect"',
    "export const now = () => Date.now()",
    "export const now = () => new Date()",
    "export const dice = () => Math.random()",
    "export const wait = (f: () => void) => setTimeout(f, 1)",
    "export const env = process.env.HOME",
    "export const bytes = Buffer.alloc(1)"
  ])("detects %s", (text) => {
    expect(Checks.purityProblems(fixture(LOW, text)).length).toBeGreaterThan(0)
  })

  it("lets data modules pass, and RPC in the contract folders only", () => {
    expect(
      Checks.purityProblems(fixture(LOW, 'import { Data, Result } from "effect"\nimport * as O from "effect/Option"'))
    ).toEqual([])
    const rpc = 'import { Rpc } from "effect/rpc"'
    expect(Checks.purityProblems(fixture("packages/core/src/peer/X.ts", rpc))).toEqual([])
    expect(Checks.purityProblems(fixture(LOW, rpc)).length).toBeGreaterThan(0)
  })
})

describe("the other checks, on a deliberate violation", () => {
  it("detects Node outside of io", () => {
    for (const name of ["node:net", "fs", "@effect/platform-node/NodeRuntime"]) {
      const text = `import { x } from "${name}"`
      expect(Checks.nodeProblems(fixture("packages/server/src/storage/X.ts", text))).toHaveLength(1)
      expect(Checks.nodeProblems(fixture("packages/server/src/io/X.ts", text))).toEqual([])
    }
  })

  it("detects time and randomness that bypass the ports", () => {
    for (const text of ["setTimeout(f, 1)", "queueMicrotask(f)", "const now = Date.now()", "const x = Math.random()"]) {
      expect(Checks.runtimeProblems(fixture("packages/server/src/storage/X.ts", text))).not.toEqual([])
      expect(Checks.runtimeProblems(fixture("packages/server/src/io/X.ts", text))).toEqual([])
    }
  })

  it("detects a private clock", () => {
    const started = "const startedMs = clock.currentTimeMillisUnsafe()"
    expect(Checks.stampProblems(fixture("packages/server/src/coordinator/X.ts", started))).not.toEqual([])
    expect(Checks.stampProblems(fixture("packages/server/src/actor/X.ts", started))).toEqual([])
    expect(Checks.stampProblems(fixture("packages/queue/src/X.ts", "performance.timeOrigin"))).toHaveLength(1)
  })

  it("detects that the command line loads the broker", () => {
    const broker = 'import { startStandalone } from "@chronik-effect/server/Standalone.ts"'
    const storage = 'import { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"'
    expect(Checks.cliProblems(fixture("packages/cli/src/commands/topic/Topic.ts", broker))).toHaveLength(1)
    expect(Checks.cliProblems(fixture("packages/cli/src/commands/serve/Serve.ts", broker))).toHaveLength(1)
    expect(Checks.cliProblems(fixture("packages/cli/src/Cli.ts", storage))).toHaveLength(1)
    expect(Checks.cliProblems(fixture("packages/cli/src/exports/testing.ts", broker))).toEqual([])
  })

  it("detects long files and long functions, generators and methods among them", () => {
    const body = "\n".repeat(80)
    expect(Checks.sizeProblems(fixture(LOW, "\n".repeat(801)))).toHaveLength(1)
    expect(Checks.sizeProblems(fixture(LOW, "\n".repeat(800)))).toEqual([])
    for (const text of [
      `function f() {${body}}`,
      `const f = () => {${body}}`,
      `class A { m() {${body}} }`,
      `const e = Effect.gen(function* () {${body}})`
    ]) {
      expect(Checks.functionProblems(fixture(LOW, text))).toHaveLength(1)
    }
    expect(Checks.functionProblems(fixture(LOW, `function f() {${"\n".repeat(69)}}`))).toEqual([])
  })

  it("detects a meaningless name", () => {
    for (const name of ["fetchUtil", "StorageManager", "common", "io-helpers", "Wal.v2", "NewWal", "utils.test"]) {
      expect(Checks.nameProblems([`packages/core/src/base/${name}.ts`])).toHaveLength(1)
    }
    expect(Checks.nameProblems(["packages/core/src/base/Newton.ts", "x/Utility.ts", "x/Prefix.ts"])).toEqual([])
  })

  it("detects a handler that is not named after its messages", () => {
    const known = ["m/00_Produce.ts", "m/01_Fetch.ts"]
    expect(Checks.handlerProblems(["h/01_Fetch.ts", "h/Handler.ts"], known)).toEqual([])
    expect(Checks.handlerProblems(["h/01_Fetched.ts", "h/77_X.ts"], known)).toHaveLength(2)
  })
})

describe("exception handlers, on a deliberate violation", () => {
  it.each([
    "try { read() } catch { fallBack() }",
    "try { JSON.parse(read()) } catch (error) { throw new Invalid(error.message) }",
    "Effect.try({ try: read, catch: () => invalid })",
    "Result.try(() => read())",
    "Effect.catchCause(read, (cause) => Effect.logDebug(cause))",
    "read.pipe(Effect.catchDefect(() => Effect.void))",
    "read.pipe(Effect.ignoreCause)",
    "read().catch(() => -1)"
  ])("detects %s", (text) => {
    expect(catchProblems(fixture(LOW, text))).toEqual([expect.stringContaining("may hide a failed assertion")])
  })

  it.each([
    "try { read() } catch (error) { rethrowAssertion(error) }",
    "try { read() } catch (error) { if (!(error instanceof Invalid)) throw error }",
    "try { JSON.parse(text) } catch { fallBack() }",
    "Effect.catch(read, () => Effect.void)"
  ])("lets %s pass", (text) => expect(catchProblems(fixture(LOW, text))).toEqual([]))
})
