/**
 * Compiles and runs the programs in a release's manual against today's package. Their text is unchanged, except that the
 * default addresses become those of a broker that this file starts for each page.
 */
import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { once } from "node:events"
import { cpSync, writeFileSync } from "node:fs"
import { createRequire } from "node:module"
import { join } from "node:path"
import type * as Kit from "chronik-effect/testing"
import { environment, run } from "../install/InstallEnvironment.ts"
import { type Block, blocksOf, type Treatment } from "./Blocks.ts"
import { makeModuleFolder, NODE, TSC } from "./Project.ts"

/** Only catches hangs. */
const LIMIT_MS = 120_000
const SAMPLES = "test/install/projects"
const SUFFIXES: Partial<Record<Treatment["kind"], string>> = { vitest: ".test", jest: ".test", playwright: ".spec" }

/** The names that the manual's excerpts use without declaring them. */
const CONTEXT = `
import * as effectVitest from "@effect/vitest"
import * as kit from "chronik-effect/testing"
import * as kitEffect from "chronik-effect/testing/effect"
import * as effect from "effect"
import * as kafkajs from "kafkajs"
import * as vitest from "vitest"

const connect = async (brokers: Array<string>) => {
  const producer = new kafkajs.Kafka({ brokers, logLevel: 0, connectionTimeout: ${LIMIT_MS} }).producer()
  vitest.onTestFinished(() => producer.disconnect())
  await producer.connect()
  return producer
}
const order = async (brokers: string | Array<string>) =>
  (await connect([brokers].flat())).send({ topic: "orders", messages: [{ value: "book" }] })

const modules = { ...vitest, ...kit, ...kitEffect }
const names = { ...modules, it: effectVitest.it, Effect: effect.Effect, Kafka: kafkajs.Kafka, placeOrder: order }
Object.assign(globalThis, names)
declare global {
  const { afterAll, beforeAll, expect, it, onTestFinished, test }: typeof names
  const { startBroker, startCluster, TestBroker, Effect, Kafka, placeOrder }: typeof names
  const broker: kit.Broker, producer: kafkajs.Producer, startBillingService: (brokers: Array<string>) => Promise<void>
  type Kafka = kafkajs.Kafka
  const admin: kit.Broker["adminClient"]
}

export const excerpt = (name: string, load: () => Promise<unknown>) =>
  vitest.test(name, async () => {
    const services = { adminPort: 0, remoteControl: true, schemaRegistry: true }
    const broker = await kit.startBroker({ ...services, topics: ["orders"], waitTimeout: ${LIMIT_MS} })
    vitest.onTestFinished(broker.close)
    vitest.vi.stubEnv("BROKER_ADMIN", broker.admin)
    vitest.onTestFinished(() => void vitest.vi.unstubAllEnvs())
    Object.assign(globalThis, { broker, admin: broker.adminClient, producer: await connect(broker.brokers) })
    await load()
  })
`

const fileOf = ({ page, line, extension, treatment }: Block): string =>
  `${page.replace(/\.md$/, "").replaceAll("/", "-")}-${line}${SUFFIXES[treatment.kind] ?? ""}.${extension}`

const ofKind = (blocks: ReadonlyArray<Block>, kind: Treatment["kind"]): ReadonlyArray<Block> =>
  blocks.filter(({ treatment }) => treatment.kind === kind)

function write(folder: string, block: Block, text = block.text): void {
  assert(!/\b909\d\b/.test(text), `${fileOf(block)} names a default port, where another broker may listen.`)
  writeFileSync(join(folder, fileOf(block)), text)
}

async function runProgram(cwd: string, block: Block, { bootstrap, admin }: Kit.Broker): Promise<void> {
  write(cwd, block, block.text.replaceAll("127.0.0.1:9092", bootstrap).replaceAll("127.0.0.1:9094", admin!))
  const until = "until" in block.treatment ? block.treatment.until : undefined
  const env = { ...environment(NODE), CHRONIK_ADMIN: admin }
  const child = spawn(process.execPath, [fileOf(block)], { cwd, env, timeout: LIMIT_MS, killSignal: "SIGKILL" })
  let [stdout, stderr, isStopped] = ["", "", false]
  child.stdout.on("data", (text: Buffer) => {
    stdout += text
    if (until !== undefined && stdout.includes(until)) isStopped ||= child.kill("SIGTERM")
  })
  child.stderr.on("data", (text: Buffer) => {
    stderr += text
  })
  const [code, signal] = await once(child, "close")
  const passed = until === undefined ? code === 0 : isStopped && (code === 0 || signal === "SIGTERM")
  assert(passed, `${fileOf(block)} ended with ${code ?? signal}:\n${stdout}${stderr}`)
}

/** The programs of a page share a broker, because later ones read what earlier ones have written. */
async function runPrograms(cwd: string, blocks: ReadonlyArray<Block>): Promise<void> {
  const { startBroker }: typeof Kit = createRequire(join(cwd, "package.json"))("chronik-effect/testing")
  for (const programs of Map.groupBy(blocks, ({ page }) => page).values()) {
    const needsAcls = programs.some(({ text }) => text.includes("createAcls"))
    await using broker = await startBroker({
      adminPort: 0,
      config: needsAcls ? { "authorizer.class.name": "standard" } : {}
    })
    for (const block of programs) await runProgram(cwd, block, broker)
  }
}

function prepareVitest(cwd: string, blocks: ReadonlyArray<Block>): void {
  writeFileSync(join(cwd, "context.ts"), CONTEXT)
  const excerpts = ofKind(blocks, "excerpt")
    .map(fileOf)
    .map((file) => `excerpt("${file}", () => import("./${file.replace(/ts$/, "js")}"))`)
  if (excerpts.length > 0) {
    writeFileSync(join(cwd, "excerpts.test.ts"), ['import { excerpt } from "./context.js"', ...excerpts].join("\n"))
  }
  const test = {
    include: ["*.test.*"],
    setupFiles: ["context.ts"],
    globalSetup: ofKind(blocks, "setup").map(fileOf),
    testTimeout: LIMIT_MS,
    hookTimeout: LIMIT_MS,
    maxWorkers: 1,
    isolate: false
  }
  writeFileSync(join(cwd, "vitest.config.js"), `export default ${JSON.stringify({ test })}`)
}

function printCounts(blocks: ReadonlyArray<Block>): void {
  const labelOf = ({ treatment: how }: Block): string =>
    "reason" in how ? `${how.kind === "fragment" ? "fragment" : "only compiles"} (${how.reason})` : `runs (${how.kind})`
  console.log(`The manual has ${blocks.length} blocks of JavaScript or TypeScript.`)
  for (const [label, some] of Map.groupBy(blocks, labelOf)) {
    console.log(`${String(some.length).padStart(4)} ${label}: ${[...new Set(some.map(({ page }) => page))].join(", ")}`)
  }
}

export async function checkManual(checkout: string, project: string): Promise<void> {
  const blocks = blocksOf(checkout)
  const programs = [...ofKind(blocks, "node"), ...ofKind(blocks, "excerpt")]
  assert(programs.length > 0, `Found no programs in the manual of ${checkout}.`)
  printCounts(blocks)
  const cwd = makeModuleFolder(join(project, "manual"))
  // Jest has its own globals.
  const jest = join(project, "jest")
  cpSync(join(checkout, SAMPLES, "jest-esm/package.json"), join(jest, "package.json"))
  for (const block of blocks) {
    const { kind } = block.treatment
    if (kind !== "fragment" && kind !== "node") write(kind === "jest" ? jest : cwd, block)
  }
  prepareVitest(cwd, blocks)
  const hasPlaywright = ofKind(blocks, "playwright").length > 0
  if (hasPlaywright) cpSync(join(checkout, SAMPLES, "playwright/app.ts"), join(cwd, "app.ts"))

  const failures: Array<unknown> = []
  const keep = (error: unknown): unknown => failures.push(error)
  const runner = (folder: string, name: string, ...args: ReadonlyArray<string>): Promise<unknown> =>
    run(join(project, "node_modules/.bin", name), args, {
      cwd: folder,
      node: NODE,
      stderr: true,
      variables: { NO_COLOR: "1", ...(name === "jest" && { NODE_OPTIONS: "--experimental-vm-modules" }) }
    }).then((output) => console.log(`${name}: ${output.match(/\d+ passed/g)?.at(-1)}`), keep)
  await runPrograms(cwd, ofKind(blocks, "node")).catch(keep)
  await run(process.execPath, [TSC], { cwd }).catch(keep)
  if (blocks.some(({ treatment }) => ["vitest", "excerpt"].includes(treatment.kind))) await runner(cwd, "vitest", "run")
  if (ofKind(blocks, "jest").length > 0) await runner(jest, "jest", "--runInBand", `--testTimeout=${LIMIT_MS}`)
  if (hasPlaywright) await runner(cwd, "playwright", "test", ".spec.", `--timeout=${LIMIT_MS}`)
  if (failures.length > 0) throw new AggregateError(failures, "Programs in the release's manual no longer work.")
}
