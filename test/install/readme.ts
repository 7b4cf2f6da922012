/**
 * Runs the code blocks of README.md verbatim and in order, in a fresh folder and home directory, and compares their outputs.
 *
 * A block that ends by starting a broker keeps running in the background, as in the reader's first terminal, until another block starts
 * one. KafkaJS writes to each of these brokers, and reads from it.
 * The block that runs the project's tests is skipped, because CI runs the same commands. This file checks that it does.
 */
import { deepStrictEqual, match, ok } from "node:assert"
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { connect } from "node:net"
import { basename, join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { pathToFileURL } from "node:url"
import { stripVTControlCharacters } from "node:util"
import { type Command, stepsOf } from "../manual/Page.ts"
import { difference } from "../manual/Shape.ts"
import { kafkaAt, send, WAIT_MS } from "../platforms/Clients.ts"
import { environment, REPOSITORY, run } from "./InstallEnvironment.ts"

const TESTS = "npm ci && npm test"
/** The same commands in `.ci/run`: in the foreground, with nothing between them. */
const CI_TESTS = /^ *npm ci( --no-audit| --no-fund)*\n *npm test$/m
const PORT = 9092

const blocksOf = (page: string): ReadonlyArray<Command> =>
  stepsOf(page).flatMap((step) => {
    if (step.kind === "not run") return []
    ok(step.kind === "command" && step.language !== "ts", `README.md: cannot run ${JSON.stringify(step)}`)
    return [step]
  })

/** The README shows a part of a shell block's output, because npm and the block's other commands print too. */
async function compare({ line, language, output }: Command, printed: () => string, waitMs = 0): Promise<void> {
  if (output === undefined) return
  const shown = language === "sh" ? { ...output, text: `...\n${output.text}...` } : output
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

async function useWithKafkaJs(): Promise<void> {
  const kafka = kafkaAt(`127.0.0.1:${PORT}`)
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

/** Runs all blocks in `cwd`, with `node` first in the path, and returns their count. The package stays installed there. */
export async function runReadme(cwd: string, node: string): Promise<number> {
  if (await accepts())
    throw new Error(`Port ${PORT} is in use, and the README needs it: stop the program that listens on it.`)
  const home = join(cwd, "../home")
  const checkout = join(home, "chronik-effect")
  mkdirSync(home)
  await run("git", ["clone", "--quiet", "--depth=1", pathToFileURL(REPOSITORY).href, checkout], { cwd })
  await addDownloadAddresses(checkout)
  const cache = (await run("npm", ["config", "get", "cache"], { cwd })).trim()
  const env = { ...environment(node), HOME: home, npm_config_cache: cache }
  const blocks = blocksOf(readFileSync(join(REPOSITORY, "README.md"), "utf8"))
  ok(
    blocks.some(({ text }) => text.trim() === TESTS),
    `README.md must have a block that contains only "${TESTS}".`
  )
  let broker: ChildProcess | undefined
  // The README starts in the clone, and continues in the reader's project once it has installed the package.
  let place = checkout
  const stop = async () => {
    if (broker === undefined || broker.exitCode !== null || broker.signalCode !== null) return
    const ended = once(broker, "exit")
    // Ctrl-C in a terminal signals the whole process group.
    process.kill(-broker.pid!, "SIGINT")
    await ended
    while (await accepts()) await pause(50)
  }
  try {
    for (const block of blocks) {
      const { language, text } = block
      if (text.trim() === TESTS) {
        match(readFileSync(join(REPOSITORY, ".ci/run"), "utf8"), CI_TESTS)
      } else if (language === "js") {
        writeFileSync(join(cwd, "readme.mjs"), text)
        const printed = await run("node", ["readme.mjs"], { cwd, node })
        await compare(block, () => printed)
      } else {
        const serves = / (serve|cluster dev)$/.test(text.trim())
        if (serves) await stop()
        if (text.startsWith("npm install")) place = cwd
        const child = spawn("bash", ["-ec", text], {
          cwd: place,
          env,
          stdio: ["ignore", "pipe", "pipe"],
          detached: true
        })
        const printed = capture(child)
        const ended = once(child, "close")
        if (serves) {
          broker = child
          while (child.exitCode === null && !(await accepts())) await pause(50)
        } else await ended
        if (child.exitCode !== (serves ? null : 0))
          throw new Error(`README.md: this block exited with ${child.exitCode}:\n${text}`)
        await compare(block, printed, serves ? WAIT_MS : 0)
        if (serves) await useWithKafkaJs()
      }
    }
    const isCurrent = 'require("./packages/cli/buildStamp.cjs").isCurrent()'
    match(await run("node", ["-p", isCurrent], { cwd: checkout, node }), /true/, "The clone must run its bundle.")
    return blocks.length
  } finally {
    await stop()
  }
}
