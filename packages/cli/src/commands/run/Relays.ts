/**
 * Serves fixed ports on both loopback addresses, as Docker does. A listener binds only 127.0.0.1, but `localhost` may
 * resolve to ::1, where a client would find nothing, or another broker.
 */
import { once } from "node:events"
import { connect, createServer, type Server, type Socket } from "node:net"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"

/** For each port that clients use, the port that the broker has bound on 127.0.0.1. */
export type FixedPorts = ReadonlyMap<number, number>

const NO_IPV6 = ["EADDRNOTAVAIL", "EAFNOSUPPORT", "EPROTONOSUPPORT"]
const OPTIONS = { noDelay: true, allowHalfOpen: true }

export class Relays {
  readonly #servers: Array<Server> = []
  readonly #sockets = new Set<Socket>()

  async open(ports: FixedPorts): Promise<void> {
    for (const [port, target] of ports) {
      for (const host of port === target ? ["::1"] : ["127.0.0.1", "::1"]) {
        const server = createServer(OPTIONS, (client) => {
          const broker = connect({ ...OPTIONS, host: "127.0.0.1", port: target })
          this.#pipe(client, broker)
          this.#pipe(broker, client)
        })
        this.#servers.push(server)
        await once(server.listen(port, host), "listening").catch(({ code = "" }: NodeJS.ErrnoException) => {
          if (NO_IPV6.includes(code)) return
          const reason = code === "EADDRINUSE" ? "is in use by another process. Stop that process" : `failed: ${code}`
          throw new CliFailure(`Port ${port} on ${host} ${reason}.`)
        })
      }
    }
  }

  close(): void {
    for (const server of this.#servers) server.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  #pipe(from: Socket, to: Socket): void {
    this.#sockets.add(from)
    from.on("close", () => this.#sockets.delete(from))
    from.on("error", () => to.destroy())
    from.pipe(to)
  }
}
