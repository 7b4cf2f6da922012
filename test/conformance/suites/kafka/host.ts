/**
 * Runs the nodes of one worker in one process, because starting a process for each node would take most of the suite's
 * time. The nodes get their settings as `serve` does, and have their own ports and data directories.
 *
 * Each connection to the port in the argument is one node. The adapter sends one line with the flags, separated by
 * tabs, and closes its side to stop the node. The host responds with `ready`, and with a reason if the node fails. It
 * closes the connection once the node has stopped.
 */
import { once } from "node:events"
import { createServer, type Socket } from "node:net"
import { createInterface } from "node:readline"
import { readWholeFile } from "@chronik-effect/platform/files/WholeFile.ts"
import { startCluster } from "@chronik-effect/server/Cluster.ts"
import type { RunningNode } from "@chronik-effect/server/config/StartReport.ts"
import { startStandalone } from "@chronik-effect/server/Standalone.ts"
import { resolveSettings } from "../../../../packages/cli/src/settings/Sources.ts"

const start = (words: ReadonlyArray<string>): Promise<RunningNode> => {
  const flags = new Map<string, Array<string>>([["log-level", ["warn"]]])
  for (let i = 0; i < words.length; i += 2) {
    const name = words[i]!.slice("--".length)
    flags.set(name, [...(flags.get(name) ?? []), words[i + 1]!])
  }
  const { values } = resolveSettings({ flags, env: {}, readFile: readWholeFile })
  return values.peers === undefined ? startStandalone(values) : startCluster(values)
}

const serve = async (socket: Socket): Promise<void> => {
  const say = (text: string): void => void socket.write(`${text.replaceAll("\n", " ")}\n`)
  const lines = createInterface({ input: socket })
  const stopRequested = once(lines, "close").then(() => undefined)
  try {
    const [line] = (await once(lines, "line")) as [string]
    const node = await start(line.split("\t"))
    say("ready")
    const failure = await Promise.race([stopRequested, node.failed])
    if (failure !== undefined) say(failure)
    await node.close()
  } catch (error) {
    say(String(error))
  }
  socket.end()
}

await once(createServer({ allowHalfOpen: true }, serve).listen(Number(process.argv[2]), "127.0.0.1"), "listening")
process.stdout.write("listening\n")
// The input closes even if the suite is killed.
process.stdin.on("close", () => process.exit()).resume()
