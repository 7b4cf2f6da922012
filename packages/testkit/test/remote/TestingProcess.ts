/** `serve` in its own process, on free ports, with calls to its admin port. */
import { BrokerProcess } from "../../../../test/support/BrokerProcess.ts"

export interface Served extends BrokerProcess {
  readonly admin: string
  /** Sends a JSON call to the admin port. */
  readonly post: (call: string, body?: object, headers?: Record<string, string>) => Promise<Reply>
}

export interface Reply {
  readonly status: number
  readonly body: Record<string, unknown>
}

export async function serve(...flags: ReadonlyArray<string>): Promise<Served> {
  const broker = await BrokerProcess.start({ args: ["--admin-port", "0", ...flags] })
  const admin = `127.0.0.1:${broker.report.admin?.port}`
  const post: Served["post"] = async (call, body = {}, headers = {}) => {
    const response = await fetch(`http://${admin}/api/${call}`, {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body: JSON.stringify(body)
    })
    return { status: response.status, body: (await response.json()) as Reply["body"] }
  }
  return Object.assign(broker, { admin, post })
}
