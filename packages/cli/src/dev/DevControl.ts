/**
 * The control socket through which `cluster dev kill 2` reaches the running `cluster dev` process. It is in the data
 * directory and carries one line in each direction.
 *
 * Any user with write access to the directory may send commands. Both sides change into the directory and use a
 * relative socket path, because an absolute path may exceed the system's length limit.
 */

import { existsSync, rmSync } from "node:fs"
import { connect, createServer, type Server } from "node:net"
import { join } from "node:path"
import type { DevAction } from "@chronik-effect/core/admin/DevRpcs.ts"

const SOCKET = "control.sock"
const COMMAND_CHARACTERS_MAX = 256

export type Action = DevAction
/** Duplicates the admin contract's list, because importing that list would load the RPC library. */
const ACTIONS: ReadonlyArray<Action> = ["kill", "pause", "resume", "restart", "cut", "mend"]

export interface DevCommand {
  readonly action: Action
  readonly node: number
}

export interface DevResult {
  readonly done: boolean
  readonly sentence: string
}

const commandOf = (line: string): DevCommand | undefined => {
  const [word, node] = line.trim().split(" ")
  const action = ACTIONS.find((known) => known === word)
  return action === undefined ? undefined : { action, node: Number(node) }
}

/** Listens on the control socket. Returns undefined if a cluster is already running in `directory`. */
export async function listenForCommands(
  directory: string,
  execute: (command: DevCommand) => Promise<DevResult>
): Promise<Server | undefined> {
  process.chdir(directory)
  if (existsSync(SOCKET)) {
    if ((await exchange("")) !== undefined) return undefined
    // A killed process left the socket behind.
    rmSync(SOCKET)
  }
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    let text = ""
    socket.setEncoding("utf8")
    // The client may disconnect at any time.
    socket.on("error", () => socket.destroy())
    socket.on("data", (chunk) => {
      text += chunk
      if (text.length > COMMAND_CHARACTERS_MAX) socket.destroy()
    })
    socket.on("end", () => {
      const command = commandOf(text)
      const response = command === undefined ? { done: false, sentence: "Unknown command." } : execute(command)
      Promise.resolve(response).then((found) => socket.end(JSON.stringify(found)))
    })
  })
  await new Promise<void>((listening, failed) => {
    server.once("error", failed)
    server.listen(SOCKET, listening)
  })
  return server
}

/** Sends a command. Returns undefined if no cluster is running in `directory`. */
export async function sendCommand(directory: string, command: DevCommand): Promise<DevResult | undefined> {
  if (!existsSync(join(directory, SOCKET))) return undefined
  process.chdir(directory)
  const text = await exchange(`${command.action} ${command.node}\n`)
  return text === undefined || text === "" ? undefined : (JSON.parse(text) as DevResult)
}

/** Returns the response, or undefined if no process is listening. */
const exchange = (text: string): Promise<string | undefined> =>
  new Promise((resolve) => {
    let response = ""
    const socket = connect(SOCKET, () => socket.end(text))
    socket.setEncoding("utf8")
    socket.on("data", (chunk) => {
      response += chunk
    })
    socket.on("end", () => resolve(response))
    socket.on("error", () => resolve(undefined))
  })
