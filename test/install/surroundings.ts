/**
 * `node test/install/surroundings.ts [CHECK...]`: the package beside other tools. Real bundlers bundle it, real HTTP mocks
 * intercept its sockets, and the previous release runs in the same process. `surroundings.test.ts` is the short form.
 */
import { match } from "node:assert"
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import { checkoutOf } from "../releases/Checkout.ts"
import { RELEASE } from "../releases/Commits.ts"
import { npmInstall, run } from "./InstallEnvironment.ts"
import { pack } from "./Pack.ts"

const folder = mkdtempSync(join(tmpdir(), "chronik-surroundings-"))
const cwd = join(folder, "project")
const node = dirname(process.execPath)
const BUN = join(cwd, "node_modules/.bin/bun")

const tool = (line: string): Promise<string> =>
  run("sh", ["-c", `PATH="$PWD/node_modules/.bin:$PATH" ${line}`], { cwd, node })

/** A program that hangs with nothing left to wait for exits with 0, so it must also say that it is done. */
async function finishes(program: string, ...args: ReadonlyArray<string>): Promise<void> {
  match(await run(program, args, { cwd, node, variables: { DO_NOT_TRACK: "1" } }), /^done$/m)
}

/** Runs a bundle outside the project, where it finds no package. */
const bundled =
  (line: string, file: string, program = process.execPath) =>
  async (): Promise<void> => {
    await tool(line)
    await finishes(program, join(folder, "out", file))
    rmSync(join(folder, "out"), { recursive: true })
  }

async function besidePrevious(): Promise<void> {
  const checkout = await checkoutOf(RELEASE)
  for (const path of ["package.json", "packages/cli/dist"])
    cpSync(join(checkout, path), join(cwd, "node_modules/previous", path), { recursive: true })
  await finishes(process.execPath, "copies.mjs", "previous")
}

const ESBUILD = "esbuild main.mjs --bundle --platform=node --outdir=../out"
const ES_MODULE = "--format=esm --out-extension:.js=.mjs"
const VITE_CONFIG = `export default {
  ssr: { noExternal: true },
  build: { ssr: "main.mjs", outDir: "../out", rolldownOptions: { output: { entryFileNames: "main.mjs" } } }
}`

const CHECKS: Readonly<Record<string, () => Promise<void>>> = {
  unbundled: () => finishes(process.execPath, "main.mjs"),
  esbuild: bundled(`${ESBUILD} ${ES_MODULE}`, "main.mjs"),
  "esbuild-minified": bundled(`${ESBUILD} ${ES_MODULE} --minify --keep-names --splitting`, "main.mjs"),
  "esbuild-commonjs": bundled(`${ESBUILD} --format=cjs --out-extension:.js=.cjs`, "main.cjs"),
  vite: bundled("vite build", "main.mjs"),
  "bun-for-node": bundled("bun build main.mjs --target=node --minify --outfile=../out/main.mjs", "main.mjs"),
  bun: bundled("bun build main.mjs --target=bun --outfile=../out/main.mjs", "main.mjs", BUN),
  ...Object.fromEntries(
    ["nock14", "nock15", "msw2", "msw3", "undici"].map((mock) => [
      mock,
      () => finishes(process.execPath, "mocked.mjs", mock)
    ])
  ),
  previous: besidePrevious
}

try {
  const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(CHECKS)
  const unknown = names.find((name) => !Object.hasOwn(CHECKS, name))
  if (unknown !== undefined) throw new Error(`There is no check "${unknown}". Use: ${Object.keys(CHECKS).join(", ")}.`)
  mkdirSync(cwd)
  cpSync(join(import.meta.dirname, "surroundings"), cwd, { recursive: true })
  writeFileSync(join(cwd, "vite.config.mjs"), VITE_CONFIG)
  await npmInstall(cwd, node, await pack(folder))
  for (const name of names) {
    try {
      await CHECKS[name]!()
      console.log(`ok      ${name}`)
    } catch (error) {
      console.log(`FAILED  ${name}: ${(error as Error).message}`)
      process.exitCode = 1
    }
  }
} finally {
  rmSync(folder, { recursive: true, force: true })
}
