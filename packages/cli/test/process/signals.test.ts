/**
 * How the broker process responds to signals and to a closed terminal under a shell, systemd or a container, and what
 * it logs.
 */
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { connect } from "node:net"
import { afterEach, expect, it } from "vitest"
import { LAUNCHER } from "../../../../test/support/Launcher.ts"

const children: Array<ChildProcess> = []
afterEach(() => {
  for (const child of children.splice(0)) child.kill("SIGKILL")
})

class Serving {
  readonly child: ChildProcess
  readonly ended: Promise<number | null>
  stdout = ""
  stderr = ""

  constructor(format: string) {
    const args = [LAUNCHER, "serve", "--ephemeral", "--kafka-port", "0", "--log-format", format]
    this.child = spawn(process.execPath, args)
    children.push(this.child)
    this.ended = once(this.child, "close").then(([code]) => code)
    this.child.stdout!.on("data", (text) => (this.stdout += text))
    this.child.stderr!.on("data", (text) => (this.stderr += text))
  }

  /** Waits for a line of the stream that contains `part`. */
  async line(stream: "stdout" | "stderr", part: string): Promise<string> {
    while (true) {
      const line = this[stream].split("\n").find((one) => one.includes(part))
      if (line !== undefined && this[stream].endsWith("\n")) return line
      await once(this.child[stream]!, "data")
    }
  }
}

const accepts = (port: number): Promise<boolean> =>
  new Promise((settle) => {
    const socket = connect(port, "127.0.0.1", () => {
      socket.destroy()
      settle(true)
    })
    socket.on("error", () => settle(false))
  })

it("writes nothing but JSON, from the ready line to the stop, and exits with 0 on SIGTERM", async () => {
  const serving = new Serving("json")
  const ready = JSON.parse(await serving.line("stdout", '"ready"'))
  expect(ready).toMatchObject({ message: "ready", level: "INFO", timestamp: expect.stringMatching(/^\d{4}-.*Z$/) })
  serving.child.kill("SIGTERM")
  expect(await serving.ended).toBe(0)
  const lines = `${serving.stdout}${serving.stderr}`.trimEnd().split("\n")
  const messages = lines.map((line) => JSON.parse(line).message)
  expect(messages[0]).toBe("ready")
  expect(messages).toContain("stopping")
  expect(messages.at(-1)).toBe("stopped")
})

it("keeps running when its terminal closes, and stops on SIGTERM", async () => {
  const serving = new Serving("json")
  const { port } = JSON.parse(await serving.line("stdout", '"ready"'))
  serving.child.kill("SIGHUP")
  expect(await serving.line("stderr", "SIGHUP")).toContain(`SIGTERM to process ${serving.child.pid}`)
  // With no reader, every further write fails.
  serving.child.stdout!.destroy()
  serving.child.stderr!.destroy()
  serving.child.kill("SIGHUP")
  for (let i = 0; i < 3; i++) expect(await accepts(port)).toBe(true)
  serving.child.kill("SIGTERM")
  expect(await once(serving.child, "exit")).toEqual([0, null])
})

it.each(["SIGTERM", "SIGKILL"] as const)("exits with the shell in which npm runs it, on %s", async (signal) => {
  // `; true` keeps the shell from replacing itself with the broker.
  const command = `"$0" "$1" serve --ephemeral --kafka-port 0 --log-format json; true`
  const env = { ...process.env, npm_lifecycle_event: "npx" }
  const shell = spawn("sh", ["-c", command, process.execPath, LAUNCHER], { env })
  children.push(shell)
  // The broker holds the other end of the pipe, so this closes only when the broker has exited too.
  const closed = once(shell.stdout, "close")
  await once(shell.stdout, "data")
  shell.kill(signal)
  await closed
})
