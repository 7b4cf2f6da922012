/** HTTP servers that stand in for what a client may find at an admin address. */
import { once } from "node:events"
import * as http from "node:http"
import type { AddressInfo } from "node:net"
import { onTestFinished } from "vitest"

/** Starts a server for the rest of the test, and returns its address. */
export async function serve(listener: http.RequestListener): Promise<string> {
  const server = http.createServer(listener).listen(0, "127.0.0.1")
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, "listening")
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Starts a server that answers each RPC request with the given exit. */
export const serveExit = (exit: object): Promise<string> =>
  serve((request, response) =>
    request.once("data", (body) => {
      const { id } = JSON.parse(String(body)) as { readonly id: unknown }
      response.end(`${JSON.stringify({ _tag: "Exit", requestId: id, exit })}\n`)
    })
  )
