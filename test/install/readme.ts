/**
 * Runs the code blocks of README.md verbatim and in order, in a fresh folder and home directory, and compares their outputs.
 *
 * A block that starts a broker keeps running in the background, as in the reader's first terminal, until another block starts
 * one. KafkaJS writes to each of these brokers, and reads from it.
 * The block that runs the project's tests is skipped, because CI runs the same commands. This file checks that it does.
 */
import { deepStrictEqual, doesNotMatch, match, ok } from "node:assert"
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { connect } from "node:net"
import { basename, dirname, join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { pathToFileURL } from "node:url"
import { stripVTControlCharacters } from "node:util"
import { type Command, type Step, stepsOf } from "../manual/Page.ts"
import { writeVitestConfig } from "../manual/Project.ts"
import { difference } from "../manual/Shape.ts"
import { kafkaAt, send, WAIT_MS } from "../platforms/Clients.ts"
import { environment, REPOSITORY, run } from "./InstallEnvironment.ts"

const SERVE = "npm ci && npx chronik-effect serve"
const CLUSTER = "npx chronik-effect cluster dev"
const TESTS = "npm ci && npm test"
/** The same commands in `.ci/run`: in the foreground, with nothing between them. */
const CI_TESTS = /^ *npm ci( --no-audit| --no-fund)*\n *npm test$/m
const PORT = 9092

type Block = Command | Extract<Step, { readonly kind: "file" }>

export const blocksOf = (page: string): ReadonlyArray<Block> =>
  stepsOf(page).map((step) => {
    const isBlock = step.kind === "file" || (step.kind === "command" && step.language === "sh")
    ok(isBlock, `README.md: cannot run ${JSON.stringify(step)}`)
    return step
  })

/** The README shows a part of a shell block's output, because npm and the block's other commands print too. */
async function compare({ line, output }: Command, printed: () => string, waitMs = 0): Promise<void> {
  if (output === undefined) return
  const shown = { ...output, text: `...\n${output.text}...` }
  const problem = (): string | undefined => difference(shown, stripVTControlCharacters(printed()))
  const endMs = performance.now() + waitMs
  while (problem() !== undefined && performance.now() < endMs) await pause(50)
  ok(problem() === undefined, `README.md:${line}: ${problem()}\n${printed()}`)
}

/** Passes a child's output on, and returns a function that reads what it has printed so far. */
function capture({ stdout, stderr }: ChildProcess): () => string {
  let printed = ""
  for (const stream of [stdout!, stderr!]) {
    stream.setEncoding("utf8").on("data", (text: string) => {
      printed += text
      process.stdout.write(text)
    })
  }
  return () => printed
}

const accepts = (): Promise<boolean> =>
  new Promise((settle) => {
    const socket = connect(PORT, "127.0.0.1", () => {
      socket.destroy()
      settle(true)
    })
    socket.once("error", () => settle(false))
  })

/** Writes a record, and reads it in a group. */
export async function useWithKafkaJs(bootstrap: string): Promise<void> {
  const kafka = kafkaAt(bootstrap.split(",")[0]!)
  await send(kafka, { greetings: "hello" })
  const consumer = kafka.consumer({ groupId: "readers", maxWaitTimeInMs: 100 })
  const first = Promise.withResolvers<string>()
  try {
    await consumer.connect()
    await consumer.subscribe({ topic: "greetings", fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => first.resolve(String(message.value)) })
    deepStrictEqual(await Promise.race([first.promise, pause(WAIT_MS, "no record", { ref: false })]), "hello")
  } finally {
    await consumer.disconnect()
  }
}

/**
 * Without these addresses in the lockfile, each installation reads the version history of every package. The versions and
 * checksums stay the same, and npm replaces the host with the configured registry.
 */
async function addDownloadAddresses(cwd: string): Promise<void> {
  const file = join(cwd, "package-lock.json")
  const lock: { packages: Record<string, Record<string, string>> } = JSON.parse(readFileSync(file, "utf8"))
  for (const [path, entry] of Object.entries(lock.packages)) {
    if (entry.integrity === undefined) continue
    const name = entry.name ?? path.split("node_modules/").at(-1)!
    entry.resolved ??= `https://registry.npmjs.org/${name}/-/${basename(name)}-${entry.version}.tgz`
  }
  writeFileSync(file, JSON.stringify(lock))
  const author = ["-c", "user.name=Test", "-c", "user.email=test@example.com"]
  await run("git", [...author, "commit", "--no-gpg-sign", "--all", "--message", "Add download addresses"], { cwd })
}

/** Clones the last commit to `chronik-effect` in a new home directory, where the README expects it, and returns the clone's path. */
export async function cloneRepository(folder: string): Promise<string> {
  const clone = join(folder, "home/chronik-effect")
  mkdirSync(dirname(clone))
  await run("git", ["clone", "--quiet", "--depth=1", pathToFileURL(REPOSITORY).href, clone], { cwd: folder })
  await addDownloadAddresses(clone)
  return clone
}

async function stop(broker: ChildProcess | undefined): Promise<void> {
  if (broker === undefined || broker.exitCode !== null || broker.signalCode !== null) return
  const ended = once(broker, "exit")
  // Ctrl-C in a terminal signals the whole process group.
  process.kill(-broker.pid!, "SIGINT")
  await ended
  while (await accepts()) await pause(50)
}

interface Options {
  /** The result of `cloneRepository`. */
  readonly clone: string
  /** The reader's own project. */
  readonly project: string
  /** The folder of the Node version to put first on the PATH. */
  readonly node: string
  /** Is called once KafkaJS has used the cluster, before the next block runs. */
  readonly whileClusterRuns: () => Promise<unknown>
}

/** Runs all blocks, and returns their count. */
export async function runReadme({ clone, project, node, whileClusterRuns }: Options): Promise<number> {
  if (await accepts())
    throw new Error(`Port ${PORT} is in use, and the README needs it: stop the program that listens on it.`)
  const cache = (await run("npm", ["config", "get", "cache"], { cwd: project })).trim()
  const env = { ...environment(node), HOME: dirname(clone), npm_config_cache: cache }
  const blocks = blocksOf(readFileSync(join(REPOSITORY, "README.md"), "utf8"))
  for (const required of [SERVE, TESTS, CLUSTER]) {
    ok(
      blocks.some(({ text }) => text.trim() === required),
      `README.md must have a block that contains only "${required}".`
    )
  }
  writeVitestConfig(project)
  let broker: ChildProcess | undefined
  // The README starts in the clone, and continues in the reader's project from the block that installs the package.
  let cwd = clone
  try {
    for (const block of blocks) {
      const script = block.text.trim()
      if (block.kind === "file") {
        writeFileSync(join(cwd, block.name), block.text)
      } else if (script === TESTS) {
        match(readFileSync(join(REPOSITORY, ".ci/run"), "utf8"), CI_TESTS)
      } else {
        const serves = script === SERVE || script === CLUSTER
        if (serves) await stop(broker)
        if (/^npm install /m.test(script)) cwd = project
        const child = spawn("bash", ["-ec", script], { cwd, env, stdio: ["ignore", "pipe", "pipe"], detached: true })
        const printed = capture(child)
        const ended = once(child, "close")
        if (serves) {
          broker = child
          while (child.exitCode === null && !(await accepts())) await pause(50)
        } else await ended
        if (child.exitCode !== (serves ? null : 0))
          throw new Error(`README.md: this block exited with ${child.exitCode}:\n${script}`)
        await compare(block, printed, serves ? WAIT_MS : 0)
        doesNotMatch(printed(), /^npm (warn|notice) /m, `README.md:${block.line}: npm must be quiet.`)
        if (serves) await useWithKafkaJs(`127.0.0.1:${PORT}`)
        if (script === CLUSTER) await whileClusterRuns()
      }
    }
    const isCurrent = 'require("./packages/cli/buildStamp.cjs").isCurrent()'
    match(await run("node", ["-p", isCurrent], { cwd: clone, node }), /true/, "The clone must run its bundle.")
    return blocks.length
  } finally {
    await stop(broker)
  }
}
