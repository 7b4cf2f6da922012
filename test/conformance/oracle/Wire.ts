/**
 * Raw connections to a broker, which send and receive arbitrary bytes.
 *
 * A response is a frame without its length prefix, `"closed"` if the broker closed the connection instead, or
 * `"silent"` if it did neither before the deadline. After a timeout, the connection is unusable.
 */
import { once } from "node:events"
import { connect, type Socket } from "node:net"
import { FrameAssembler } from "@chronik-effect/client/connection/FrameAssembler.ts"

export type Response = Uint8Array | "closed" | "silent"

const FRAME_BYTES_MAX = 200 * 1024 * 1024
const RESPONSE_MS_MAX = 15_000

export class Wire {
  isClosed = false
  readonly #socket: Socket
  readonly #waiting: Array<(response: Response) => void> = []

  private constructor(socket: Socket) {
    this.#socket = socket
    socket.setNoDelay(true)
    const assembler = new FrameAssembler(FRAME_BYTES_MAX, (bytes, start, end) => {
      this.#waiting.shift()?.(bytes.slice(start, end))
    })
    socket.on("data", (chunk: Buffer) => assembler.push(chunk))
    // A close event follows every error.
    socket.on("error", () => {})
    socket.on("close", () => {
      this.isClosed = true
      for (const settle of this.#waiting.splice(0)) settle("closed")
    })
  }

  static async connect(host: string, port: number, localAddress?: string): Promise<Wire> {
    const socket = connect({ host, port, ...(localAddress === undefined ? {} : { localAddress }) })
    const connected = once(socket, "connect")
    const wire = new Wire(socket)
    await connected
    return wire
  }

  /** Sends a frame and waits for the next response. */
  ask(frame: Uint8Array): Promise<Response> {
    if (this.isClosed) return Promise.resolve("closed")
    const response = new Promise<Response>((resolve) => {
      const deadline = setTimeout(() => {
        resolve("silent")
        this.close()
      }, RESPONSE_MS_MAX)
      this.#waiting.push((given) => {
        clearTimeout(deadline)
        resolve(given)
      })
    })
    this.#socket.write(frame)
    return response
  }

  /** Sends a frame that gets no response. */
  send(frame: Uint8Array): void {
    if (!this.isClosed) this.#socket.write(frame)
  }

  close(): void {
    this.#socket.destroy()
  }
}

export interface SaslListener {
  readonly port: number
  /** Authenticates a new connection. `name` is the connection's name. */
  readonly enter: (name: string, wire: Wire) => Promise<void>
}

/**
 * One broker or cluster, with named connections that are opened on first use and reopened after the broker closes them.
 *
 * A connection goes to the first node, unless its name ends with a node id ("main@2"), or with one id for Kafka and one
 * for chronik-effect ("main@2/3"). It uses the default source address, unless its name starts with another loopback
 * address ("127.0.0.2 main").
 */
export class Side {
  readonly name: string
  readonly host: string
  /** One port per node. */
  readonly ports: ReadonlyArray<number>
  readonly #wires = new Map<string, Promise<Wire>>()
  /** If set, all connections go to this listener and authenticate first. */
  saslListener: SaslListener | undefined

  constructor(name: string, host: string, ports: ReadonlyArray<number>) {
    this.name = name
    this.host = host
    this.ports = ports
  }

  async wire(name: string): Promise<Wire> {
    const known = await this.#wires.get(name)
    if (known !== undefined && !known.isClosed) return known
    const { saslListener } = this
    const made = saslListener === undefined ? this.#connect(name) : this.#enter(name, saslListener)
    this.#wires.set(name, made)
    return made
  }

  /** All ports that a response may advertise. */
  get advertisedPorts(): ReadonlyArray<number> {
    return this.saslListener === undefined ? this.ports : [...this.ports, this.saslListener.port]
  }

  async #enter(name: string, { port, enter }: SaslListener): Promise<Wire> {
    const wire = await Wire.connect(this.host, port)
    await enter(name, wire)
    return wire
  }

  #connect(name: string): Promise<Wire> {
    const nodes = (name.split("@")[1] ?? "1").split("/")
    const node = Number(this.name === "ours" ? nodes.at(-1) : nodes[0])
    return Wire.connect(this.host, this.ports[node - 1]!, /^127[.\d]+(?= )/.exec(name)?.[0])
  }

  async drop(name: string): Promise<void> {
    const known = this.#wires.get(name)
    this.#wires.delete(name)
    if (known !== undefined) (await known).close()
  }

  async close(): Promise<void> {
    for (const name of [...this.#wires.keys()]) await this.drop(name)
  }
}
