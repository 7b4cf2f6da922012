/**
 * Follows the Dockerfile from the packed package on, without a container engine. A clean folder stands in for the root of
 * both stages. It uses free ports and runs as the current user. `npm run test:image` builds and runs the real image.
 */
import { deepStrictEqual, match, rejects } from "node:assert"
import { execFile, spawn } from "node:child_process"
import { once } from "node:events"
import { cpSync, existsSync, readFileSync } from "node:fs"
import { basename, delimiter, dirname, join } from "node:path"
import { createInterface } from "node:readline"
import { promisify } from "node:util"
import { freePort } from "../support/Ports.ts"
import { environment, REPOSITORY } from "./InstallEnvironment.ts"

const execute = promisify(execFile)

/** Returns the arguments of each instruction with this name that follows `npm pack`. */
function instructions(name: string): ReadonlyArray<string> {
  const text = readFileSync(join(REPOSITORY, "Dockerfile"), "utf8").replaceAll("\\\n", " ")
  const lines = text.slice(text.indexOf("npm pack")).split("\n")
  return lines.filter((line) => line.startsWith(`${name} `)).map((line) => line.slice(name.length + 1))
}

/** An instruction's command in exec form. */
const commandOf = (name: string): [string, ...Array<string>] => JSON.parse(/\[.*\]$/.exec(instructions(name)[0]!)![0])

async function build(root: string, packed: string): Promise<NodeJS.ProcessEnv> {
  const [user] = instructions("USER")
  match(user!, /^[1-9]\d*:\d+$/, "a numeric user that is not root")
  cpSync(packed, join(root, "tmp", basename(packed)))
  const base = environment([join(root, "usr/local/bin"), dirname(process.execPath)].join(delimiter))
  for (const command of instructions("RUN")) {
    await execute("sh", ["-c", command.replaceAll(" /", ` ${root}/`)], { cwd: root, env: base })
  }
  for (const copy of instructions("COPY")) {
    const [from, to] = copy.split(" ").slice(-2)
    cpSync(join(root, from!), join(root, to!), { recursive: true, verbatimSymlinks: true })
    if (to === instructions("VOLUME")[0]) match(copy, new RegExp(`--chown=${user} `), "the user owns a new volume")
  }
  const variables = instructions("ENV").flatMap((line) => line.split(" ").map((pair) => pair.split("=")))
  return { PATH: base.PATH, ...Object.fromEntries(variables) }
}

export async function runImage(root: string, packed: string): Promise<void> {
  const image = await build(root, packed)
  const [volume] = instructions("VOLUME")
  const [program, ...args] = commandOf("ENTRYPOINT")
  const printed = await execute(program, ["config", "print", "--json", ...args.slice(1)], { cwd: root, env: image })
  deepStrictEqual(JSON.parse(printed.stdout)[0], { name: "data-dir", value: volume, from: "--kafka-env" })

  const bootstrap = `127.0.0.1:${await freePort()}`
  const env = {
    ...image,
    CHRONIK_ADMIN_PORT: String(await freePort()),
    KAFKA_LISTENERS: `PLAINTEXT://${bootstrap}`,
    KAFKA_LOG_DIRS: join(root, volume!)
  }
  const [probe, ...probeArgs] = commandOf("HEALTHCHECK")
  const checkHealth = () => execute(probe, probeArgs, { cwd: root, env })
  const broker = spawn(program, args, { cwd: root, env, stdio: ["ignore", "pipe", "inherit"] })
  const ended = once(broker, "exit")
  try {
    for await (const line of createInterface(broker.stdout)) if (JSON.parse(line).message === "ready") break
    await checkHealth()
    await execute(program, ["topic", "create", "orders", "-b", bootstrap], { cwd: root, env })
    deepStrictEqual(existsSync(join(root, volume!, "node.json")), true, "the data is on the volume")
  } finally {
    broker.kill("SIGTERM")
  }
  deepStrictEqual((await ended)[0], 0, "the exit code of a graceful shutdown")
  await rejects(checkHealth(), { code: 1 }, "a stopped broker is unhealthy")
}
