/**
 * The control socket through which `cluster dev kill 2` reaches the running `cluster dev` process. It is in the data
 * directory and carries one line in each direction.
 *
 * Any user with write access to the directory may send commands. Both sides change into the directory and use a
 * relative socket path, because an absolute path may exceed the system's length limit.
 *
 * On Windows it is a named pipe, to which only its creator and administrators can write.
 */

import { existsSync, rmSync, statSync } from "node:fs"
import { connect, createServer, type Server } from "node:net"
import { join } from "node:path"
import type { DevAction } from "@chronik-effect/core/admin/DevRpcs.ts"

const SOCKET = "control.sock"
const IS_PIPE = process.platform === "win32"
/** The prefix of the action's word in a dry run. */
const DRY_RUN = "check-"
const COMMAND_CHARACTERS_MAX = 256

export type Action = DevAction
/** Duplicates the admin contract's list, because importing that list would load the RPC library. */
const ACTIONS: ReadonlyArray<Action> = ["kill", "pause", "resume", "restart", "cut", "mend"]

export interface DevCommand {
  readonly action: Action
  readonly node: number
  readonly isDryRun?: boolean
}

export interface DevResult {
  readonly done: boolean
  readonly sentence: string
}

/** Returns the socket's address for the current directory. */
function address(): string {
  if (!IS_PIPE) return SOCKET
  const { dev, ino } = statSync(".", { bigint: true })
  return `\\\\.\\pipe\\chronik-effect-control-${dev}-${ino}`
}

const commandOf = (line: string): DevCommand | undefined => {
  const [word, node] = line.trim().split(" ")
  const action = ACTIONS.find((known) => known === word || DRY_RUN + known === word)
  return action === undefined ? undefined : { action, node: Number(node), isDryRun: word !== action }
}

/** Listens on the control socket. Returns undefined if a cluster is already running in `directory`. */
export async function listenForCommands(
  directory: string,
  execute: (command: DevCommand) => Promise<DevResult>
): Promise<Server | undefined> {
  process.chdir(directory)
  if ((await exchange("\n")) !== undefined) return undefined
  // A killed process leaves its socket behind.
  rmSync(SOCKET, { force: true })
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    let text = ""
    socket.setEncoding("utf8")
    // The client may disconnect at any time.
    socket.on("error", () => socket.destroy())
    socket.on("data", (chunk) => {
      text += chunk
      if (text.length > COMMAND_CHARACTERS_MAX) socket.destroy()
      else if (IS_PIPE && text.endsWith("\n")) respond()
    })
    socket.on("end", IS_PIPE ? () => socket.destroy() : respond)
    function respond(): void {
      const command = commandOf(text)
      const response = command === undefined ? { done: false, sentence: "Unknown command." } : execute(command)
      Promise.resolve(response).then((found) => socket.end(JSON.stringify(found)))
    }
  })
  await new Promise<void>((listening, failed) => {
    server.once("error", failed)
    server.listen(address(), listening)
  })
  return server
}

/** Sends a command. Returns undefined if no cluster is running in `directory`. */
export async function sendCommand(directory: string, command: DevCommand): Promise<DevResult | undefined> {
  if (!existsSync(join(directory, IS_PIPE ? "." : SOCKET))) return undefined
  process.chdir(directory)
  const text = await exchange(`${command.isDryRun ? DRY_RUN : ""}${command.action} ${command.node}\n`)
  return text === undefined || text === "" ? undefined : (JSON.parse(text) as DevResult)
}

/** Returns the response, or undefined if no process is listening. */
const exchange = (text: string): Promise<string | undefined> =>
  new Promise((resolve) => {
    let response = ""
    // A named pipe cannot be half-closed.
    const socket = connect(address(), () => (IS_PIPE ? socket.write(text) : socket.end(text)))
    socket.setEncoding("utf8")
    socket.on("data", (chunk) => {
      response += chunk
    })
    socket.on("end", () => resolve(response))
    socket.on("error", () => resolve(undefined))
  })
