/** A reader's project. Its copy of the package has the page's ports as defaults, so commands and programs need no address. */
import { cpSync, globSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs"
import { delimiter, dirname, join } from "node:path"
import { environment, REPOSITORY } from "../install/InstallEnvironment.ts"
import { makeModuleFolder, NODE } from "../releases/Project.ts"
import { DEFAULT_PORTS, type PortMap, replacePorts } from "./PagePorts.ts"

export const PACKED = ["package.json", "packages/cli/bin", "packages/cli/dist", "deploy", "monitoring", "examples/src"]
const LIBRARIES = ["kafkajs", "@platformatic", "vitest", "effect", "@effect", "@types", ".bin/vitest", ".bin/tsc"]
/** Only catches hangs. */
export const LIMIT_MS: number = Number(process.env.MANUAL_LIMIT_SECONDS ?? 90) * 1_000

function install(modules: string, source: string, ports: PortMap): void {
  const copy = join(modules, "chronik-effect")
  for (const path of PACKED) cpSync(join(source, path), join(copy, path), { recursive: true })
  const defaults = new Map([...ports].filter(([port]) => DEFAULT_PORTS.includes(port)))
  for (const file of globSync(join(copy, "packages/cli/dist/**/*.{js,cjs}"))) {
    writeFileSync(file, replacePorts(readFileSync(file, "latin1"), defaults), "latin1")
  }
  mkdirSync(join(modules, ".bin"))
  symlinkSync(join(copy, "packages/cli/bin/chronik-effect.js"), join(modules, ".bin/chronik-effect"))
  for (const name of LIBRARIES) symlinkSync(join(REPOSITORY, "node_modules", name), join(modules, name))
  // The real npx would download a program that is missing.
  writeFileSync(join(modules, ".bin/npx"), '#!/bin/sh\nexec "$@"\n', { mode: 0o755 })
}

/** Makes Vitest's results and output independent of the host's speed. */
export function writeVitestConfig(project: string): void {
  const test = { testTimeout: LIMIT_MS, hookTimeout: LIMIT_MS, slowTestThreshold: LIMIT_MS, reporters: ["default"] }
  writeFileSync(join(project, "vite.config.mjs"), `export default ${JSON.stringify({ test })}`)
}

/** Creates the project, with a home and a temporary folder beside it, and returns the environment for its commands. */
export function makeProject(project: string, source: string, ports: PortMap): NodeJS.ProcessEnv {
  install(join(makeModuleFolder(project), "node_modules"), source, ports)
  writeVitestConfig(project)
  const folders = { HOME: join(dirname(project), "home"), TMPDIR: join(dirname(project), "tmp") }
  for (const folder of Object.values(folders)) mkdirSync(folder)
  const inherited = Object.entries(environment([join(project, "node_modules/.bin"), NODE].join(delimiter)))
  return {
    ...Object.fromEntries(inherited.filter(([name]) => /^(PATH$|(JAVA|PROGRAMS)_HOME$|AWS_|npm_config_)/.test(name))),
    ...folders,
    MANUAL_REPOSITORY: REPOSITORY,
    LANG: "C.UTF-8",
    TZ: "UTC",
    NO_COLOR: "1",
    // KafkaJS causes this warning. The pages about it use that client, and so do the guides of earlier releases.
    NODE_OPTIONS: "--disable-warning=TimeoutNegativeWarning"
  }
}
