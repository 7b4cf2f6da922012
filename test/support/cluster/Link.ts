/**
 * A TCP relay on loopback from one node to another, which a test can cut or slow down.
 *
 * Each node sends on its own connections, so a link has one direction: `1 → 2` may be cut while `2 → 1` works. Like a
 * pulled cable, a cut link closes nothing. Sent data waits, and a new connection is accepted but stays silent. When the
 * link heals, the waiting data arrives on the connections that both sides still hold.
 */
import { once } from "node:events"
import { connect, createServer, type Server, type Socket } from "node:net"

export class Link {
  readonly #server: Server
  readonly #target: number
  readonly #pairs = new Set<Pair>()
  #cut = false
  #delayMs = 0

  private constructor(target: number) {
    this.#target = target
    this.#server = createServer({ pauseOnConnect: true }, (socket) => this.#accept(socket))
  }

  /** Creates a link to a local port. */
  static async to(target: number): Promise<Link> {
    const link = new Link(target)
    link.#server.listen(0, "127.0.0.1")
    await once(link.#server, "listening")
    return link
  }

  get port(): number {
    const address = this.#server.address()
    if (address === null || typeof address === "string") throw new Error("a link without a port")
    return address.port
  }

  cut(): void {
    this.#cut = true
    for (const pair of this.#pairs) pair.hold()
  }

  /** Delays each chunk by `delayMs`, in both directions of a connection. */
  slow(delayMs: number): void {
    this.#delayMs = delayMs
  }

  heal(): void {
    this.#cut = false
    this.#delayMs = 0
    for (const pair of this.#pairs) pair.release()
  }

  close(): void {
    this.#server.close()
    for (const pair of this.#pairs) pair.destroy()
  }

  #accept(socket: Socket): void {
    const pair: Pair = new Pair(
      socket,
      this.#target,
      () => this.#delayMs,
      () => this.#pairs.delete(pair)
    )
    this.#pairs.add(pair)
    if (!this.#cut) pair.release()
  }
}

/** One connection through a link. */
class Pair {
  readonly #near: Socket
  readonly #target: number
  readonly #delayMs: () => number
  readonly #gone: () => void
  #far: Socket | undefined

  constructor(near: Socket, target: number, delayMs: () => number, gone: () => void) {
    this.#near = near
    this.#target = target
    this.#delayMs = delayMs
    this.#gone = gone
    near.setNoDelay(true)
    near.on("error", () => {}).once("close", () => this.destroy())
  }

  hold(): void {
    this.#near.pause()
    this.#far?.pause()
  }

  release(): void {
    if (this.#far === undefined) this.#far = this.#open()
    this.#near.resume()
    this.#far.resume()
  }

  destroy(): void {
    this.#near.destroy()
    this.#far?.destroy()
    this.#gone()
  }

  #open(): Socket {
    const far = connect(this.#target, "127.0.0.1")
    far.setNoDelay(true)
    far.on("error", () => {}).once("close", () => this.destroy())
    this.#carry(this.#near, far)
    this.#carry(far, this.#near)
    return far
  }

  /** Forwards data, and keeps its order even when the delay decreases. */
  #carry(from: Socket, to: Socket): void {
    let dueMs = 0
    let waiting = 0
    from.on("data", (bytes) => {
      const nowMs = performance.now()
      dueMs = Math.max(dueMs, nowMs + this.#delayMs())
      if (waiting === 0 && dueMs <= nowMs) {
        if (!to.write(bytes)) this.#drained(from, to)
        return
      }
      waiting++
      setTimeout(() => {
        waiting--
        if (!to.destroyed) to.write(bytes)
      }, dueMs - nowMs)
    })
  }

  /** Applies backpressure: a receiver that does not read slows its sender, as it would without a relay. */
  #drained(from: Socket, to: Socket): void {
    from.pause()
    to.once("drain", () => from.resume())
  }
}
