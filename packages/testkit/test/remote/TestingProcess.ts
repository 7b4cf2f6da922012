/** `serve` in its own process, on free ports, with the line that it prints when it is ready. */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { createInterface } from "node:readline"
import type { StartReport } from "@chronik-effect/server/config/StartReport.ts"
import { LAUNCHER } from "../../../../test/support/Launcher.ts"

export const FREE_PORTS = ["--kafka-port", "0", "--admin-port", "0"]

export interface Served {
  readonly report: StartReport
  readonly bootstrap: string
  readonly admin: string
  readonly log: () => string
  /** Sends a JSON call to the admin port. */
  readonly post: (call: string, body?: object, headers?: Record<string, string>) => Promise<Reply>
  /** Sends a signal, and returns the exit code. */
  readonly stop: (signal?: NodeJS.Signals) => Promise<number | null>
}

export interface Reply {
  readonly status: number
  readonly body: Record<string, unknown>
}

export async function serve(...flags: ReadonlyArray<string>): Promise<Served> {
  const child = spawn(process.execPath, [LAUNCHER, "serve", ...FREE_PORTS, "--log-format", "json", ...flags])
  let log = ""
  child.stderr.on("data", (text: Buffer) => {
    log += text
  })
  const closed = once(child, "close")
  const { value: line } = await createInterface(child.stdout)[Symbol.asyncIterator]().next()
  if (line === undefined) throw new Error(`The broker exited with ${(await closed)[0]}:\n${log}`)
  const report: StartReport = JSON.parse(line)
  const admin = `127.0.0.1:${report.admin?.port}`
  return {
    report,
    bootstrap: `127.0.0.1:${report.port}`,
    admin,
    log: () => log,
    post: async (call, body = {}, headers = {}) => {
      const response = await fetch(`http://${admin}/api/${call}`, {
        method: "POST",
        headers: { "content-type": "application/json", ...headers },
        body: JSON.stringify(body)
      })
      return { status: response.status, body: (await response.json()) as Reply["body"] }
    },
    stop: async (signal = "SIGTERM") => {
      child.kill(signal)
      return (await closed)[0]
    }
  }
}
