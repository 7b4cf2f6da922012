/** An HTTP proxy that sends everything to one port on loopback, whatever host a request names. */
import { once } from "node:events"
import { createServer, type IncomingMessage, request } from "node:http"
import { type AddressInfo, connect } from "node:net"
import { pipeline } from "node:stream"

export interface ForwardProxy extends Disposable {
  /** With the user and the password that the proxy requires. */
  readonly url: string
  /** The method and the target of each request. */
  readonly requests: Array<string>
  /** If set, the proxy responds with this status. */
  status: number | undefined
}

export const startForwardProxy = async (origin: string): Promise<ForwardProxy> => {
  const target = { host: "127.0.0.1", port: Number(new URL(origin).port) }
  const statusFor = ({ method, url, headers }: IncomingMessage): number => {
    proxy.requests.push(`${method} ${url}`)
    return proxy.status ?? (headers["proxy-authorization"] === `Basic ${btoa("user:hunter2@")}` ? 200 : 407)
  }
  const server = createServer((incoming, response) => {
    const { method, headers, url = "" } = incoming
    const status = statusFor(incoming)
    if (status !== 200) return void response.writeHead(status).end("<html>")
    const outgoing = request({ ...target, method, headers, path: url.replace(/^http:\/\/[^/]+/, "") }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode!, reply.headers))
    )
    incoming.pipe(outgoing).on("error", () => response.destroy())
  })
  server.on("connect", (incoming, socket) => {
    const status = statusFor(incoming)
    socket.on("error", () => socket.destroy()).write(`HTTP/1.1 ${status} Status\r\n\r\n`)
    if (status === 200) pipeline(socket, connect(target), socket, () => socket.destroy())
    else socket.end()
  })
  await once(server.listen(0, "127.0.0.1"), "listening")
  const url = `http://user:hunter2%40@127.0.0.1:${(server.address() as AddressInfo).port}`
  const proxy: ForwardProxy = {
    url,
    requests: [],
    status: undefined,
    [Symbol.dispose]: () => server.close().closeAllConnections()
  }
  return proxy
}
